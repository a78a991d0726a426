// Returns the texts on the page that cannot be read whole: cut off by a box, or written over another text.
// A text that ends in an ellipsis is shortened on purpose, and one in an element of `scrolling` can be scrolled to.
(scrolling) => {
  const SLACK = 1.5; // pixels
  const found = [];
  const lines = [];
  const root = document.querySelector("dialog[open]") ?? document.body;
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  const name = (element) => `${element.localName}.${element.getAttribute("class") ?? ""}`.trim();

  /** A line without its leading. In a picture, fonts of 1 px are scaled up, and their rounded heights with them. */
  function lettersIn({ left, right, top, bottom, height }, element) {
    if (!element.getStartPositionOfChar) return { left, right, top: top + height / 5, bottom: bottom - height / 5 };
    const matrix = element.getScreenCTM();
    const base = element.getStartPositionOfChar(0).matrixTransform(matrix).y;
    const size = parseFloat(getComputedStyle(element).fontSize) * matrix.d;
    return { left, right, top: base - 0.75 * size, bottom: base + 0.15 * size };
  }

  /** The part of a line that is visible, or null; reports the box that cuts it. */
  function visible(line, element, text) {
    let { left, right, top, bottom } = line;
    let isExcused = false;
    for (let box = element; box && box !== document.body; box = box.parentElement) {
      const style = getComputedStyle(box);
      if (style.clipPath === "inset(50%)") return null; // only for screen readers
      const isFrame = box.matches("button, td, th, .card, .entry") && !element.closest("svg");
      if (style.overflow === "visible" && !isFrame) continue;
      const limit = box.getBoundingClientRect();
      isExcused ||= style.textOverflow === "ellipsis" || box.matches(scrolling);
      const beyond = Math.max(limit.left - left, right - limit.right, limit.top - top, bottom - limit.bottom);
      if (beyond > SLACK && !isExcused) return void found.push(`"${text}" is ${Math.round(beyond)} px outside ${name(box)}`);
      if (style.overflow === "visible") continue;
      [left, right, top, bottom] = [Math.max(left, limit.left), Math.min(right, limit.right), Math.max(top, limit.top), Math.min(bottom, limit.bottom)];
      if (left >= right || top >= bottom) return null;
    }
    if (left < -SLACK || right > document.documentElement.clientWidth + SLACK) found.push(`"${text}" is outside the window`);
    return { left, right, top, bottom, text };
  }

  while (walker.nextNode()) {
    const { data, parentElement: element } = walker.currentNode;
    if (!data.trim() || element.closest("option, .floating") || !element.checkVisibility({ visibilityProperty: true })) continue;
    const range = document.createRange();
    range.setStart(walker.currentNode, data.length - data.trimStart().length);
    range.setEnd(walker.currentNode, data.trimEnd().length);
    for (const box of range.getClientRects()) {
      const line = visible(lettersIn(box, element), element, data.trim());
      if (line) lines.push({ ...line, node: walker.currentNode });
    }
  }
  const overlap = (one, other) => Math.min(Math.min(one.right, other.right) - Math.max(one.left, other.left), Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top));
  lines.forEach((one, place) => lines.slice(0, place).forEach((other) => one.node !== other.node && overlap(one, other) > SLACK && found.push(`"${one.text}" covers "${other.text}"`)));
  return [...new Set(found)];
};
