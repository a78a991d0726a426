// Runs in the page that page.py opens, with the Overview in English.

const WAIT_MS_MAX = 30_000;

/** The name of a server whose picture has this word. @param {string} word */
const serverWith = (word) =>
  [...document.querySelectorAll("[data-server] .server")]
    .find((server) => server.textContent.includes(word))
    ?.querySelector("b").textContent;

/** Kill the coordinator. Return the milliseconds until it is shown as down, and until its successor is shown. */
globalThis.timeElection = async () => {
  const victim = serverWith("coordinator");
  const began = performance.now();
  /** @param {() => boolean} isShown */
  const timeOf = async (isShown) => {
    while (!isShown() && performance.now() < began + WAIT_MS_MAX) await new Promise(requestAnimationFrame);
    return performance.now() - began;
  };
  document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "1", bubbles: true }));
  return Promise.all([
    timeOf(() => serverWith("down") === victim),
    timeOf(() => (serverWith("coordinator") ?? victim) !== victim),
  ]);
};
