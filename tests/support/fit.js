// Returns what keeps the page from fitting a projector: scrolling, a hidden server, a second row, or small letters.
() => {
  const SLACK = 1.5; // pixels
  const { page } = globalThis.coreto;
  const all = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility());
  const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
  const found = [];

  for (const box of all("html, header, main, footer, .active-faults, .floor, .round, .log-card")) {
    const beyond = Math.max(box.scrollHeight - box.clientHeight, box.scrollWidth - box.clientWidth);
    if (beyond > SLACK) found.push(`${box.className || box.localName} is ${beyond} px too small`);
  }
  if (document.querySelector("header").offsetHeight > 3.4 * rem) found.push("the header has more than one row");

  const tab = document.querySelector("main").getBoundingClientRect();
  const drawn = all("main :is(.machine, .voter, .log-grid tr)[data-server], main [data-role]");
  const boxes = drawn.map((one) => [one.dataset.server ?? one.dataset.role, one.getBoundingClientRect()]);
  for (const { name, kind } of Object.values(page.state.roles)) {
    const isExpected =
      kind === "server" && !["clocks", "lamport"].includes(page.tab) && !all(".why, .rivals, .links").length;
    if (isExpected && !boxes.some(([other]) => other === name)) found.push(`${name} is not drawn`);
  }
  const overlap = (one, other) =>
    Math.min(
      Math.min(one.right, other.right) - Math.max(one.left, other.left),
      Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top),
    );
  boxes.forEach(([name, box], place) => {
    const beyond = Math.max(tab.top - box.top, box.bottom - tab.bottom, tab.left - box.left, box.right - tab.right);
    if (beyond > SLACK) found.push(`${name} is out of sight`);
    for (const [other, its] of boxes.slice(0, place))
      if (overlap(box, its) > SLACK) found.push(`${name} covers ${other}`);
  });

  const least = page.isLarge ? 24 : 18;
  for (const element of all(".frame *")) {
    if (![...element.childNodes].some((node) => node.data?.trim())) continue;
    const { a = 1, b = 0 } = element.getScreenCTM?.() ?? {};
    const size = parseFloat(getComputedStyle(element).fontSize) * Math.hypot(a, b);
    if (size < least - 0.2) found.push(`"${element.textContent}" has letters of ${size.toFixed(1)} px`);
  }
  return found;
};
