// Returns the controls that overlap each other, or that are cut off without a way to scroll to them.
() => {
  const SLACK = 1.5; // pixels
  const found = [];
  const nameOf = (control) => `"${control.textContent.trim() || control.ariaLabel}"`;

  /** The part of a control that its scrolling boxes show. */
  function visiblePart(control) {
    let { left, right, top, bottom } = control.getBoundingClientRect();
    for (let box = control.parentElement; box; box = box.parentElement) {
      const { overflowY } = getComputedStyle(box);
      if (overflowY === "visible" && box !== document.documentElement) continue;
      const limit =
        box === document.documentElement ? new DOMRect(0, 0, innerWidth, innerHeight) : box.getBoundingClientRect();
      const beyond = Math.max(limit.left - left, right - limit.right, limit.top - top, bottom - limit.bottom);
      // Long texts and lists scroll, and a message trims its buttons' touch areas. The picture and the card must fit.
      const mayScroll = box.matches(".lesson-text, .chat-messages, .chat-said, .transit");
      if (beyond > SLACK && !mayScroll)
        found.push(`${nameOf(control)} is ${Math.round(beyond)} px outside ${box.className}`);
      [left, right] = [Math.max(left, limit.left), Math.min(right, limit.right)];
      [top, bottom] = [Math.max(top, limit.top), Math.min(bottom, limit.bottom)];
      if (left >= right || top >= bottom) break;
    }
    return { left, right, top, bottom };
  }

  const controls = [...document.querySelectorAll("button, select, summary, input:not([type=range])")]
    .filter((control) => control.checkVisibility({ visibilityProperty: true }))
    .map((control) => ({ name: nameOf(control), ...visiblePart(control) }));
  controls.forEach((one, place) => {
    for (const other of controls.slice(0, place)) {
      const width = Math.min(one.right, other.right) - Math.max(one.left, other.left);
      const height = Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top);
      if (Math.min(width, height) > SLACK) found.push(`${one.name} covers ${other.name}`);
    }
  });
  return found;
};
