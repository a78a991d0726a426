// Reads what the page says about the present: the verdict with its details, and each tab's headline and servers.
// The same function runs in Chromium and in page-viewer.js. It returns rows of [view, server, text].

async () => {
  const TABS = ["log", "election", "network", "overview"]; // the last one stays open
  const { app, page } = globalThis.coreto;
  const all = (selector) => [...document.querySelectorAll(selector)];
  const rowsOf = (view, selector) =>
    all(selector).map((one) => [view, one.closest("[data-server]")?.dataset.server ?? "", one.textContent]);

  async function show(changes) {
    Object.assign(page, changes);
    app.draw();
    await new Promise((resolve) => setTimeout(resolve)); // a tab measures itself, and is then drawn again
  }

  await show({ unfolded: "verdict" });
  const rows = [...rowsOf("condition", ".health > b"), ...rowsOf("verdict", ".verdict-details p")];
  for (const tab of TABS) {
    await show({ tab, unfolded: "" });
    const names = all("[data-server], .node.server").map(({ dataset }) => dataset.server ?? dataset.role);
    rows.push(...rowsOf(tab, ".tab-content h1"), ...rowsOf(`${tab} role`, "[data-server] .part"));
    if (names.length) rows.push([tab, "", `(draws ${names.join(", ")})`]);
  }
  return rows;
};
