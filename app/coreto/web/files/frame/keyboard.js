// The keys of the page.

import { app, change, goLive, page, showTab } from "./app.js";
import { breakByKey } from "./breaking.js";
import { toggleLarge } from "./header.js";
import { keyHandlers } from "./registry.js";
import { stepByEvent, togglePlaying } from "./timeline.js";
import { currentTab, nextStep, offeredTabs, previousStep } from "./walk.js";

const forward = () => (page.walk ? nextStep() : stepByEvent(1));
const backward = () => (page.walk ? previousStep() : stepByEvent(-1));

/** Page Up and Page Down are what a presenter's remote control sends. @type {Record<string, () => unknown>} */
const KEYS = {
  " ": () => nextStep() || togglePlaying(),
  pagedown: nextStep,
  pageup: previousStep,
  arrowright: forward,
  arrowleft: backward,
  end: () => page.isLive && goLive(),
  escape: () => change({ selected: "", message: null, notice: "", unfolded: "" }),
  f: toggleLarge,
  s: () => showTab("stage"),
  l: () => showTab("lanes"),
  m: () => showTab("links"),
  p: () => showTab("plots"),
};

/** Whether the focused element needs this key itself. @param {Element} target @param {string} key */
function belongsTo(target, key) {
  if (target.matches("input[type=range]")) return key.startsWith("arrow");
  if (target.matches("select")) return ["arrowup", "arrowdown", "enter", "escape"].includes(key);
  if (target.matches(".chat-composer textarea, input:not([type=checkbox])")) return !key.startsWith("page");
  if (target.matches("textarea, [contenteditable]")) return true;
  const scrolls = target !== document.body && target.scrollHeight > target.clientHeight + 1 && getComputedStyle(target).overflowY === "auto";
  if (scrolls && (key === "arrowup" || key === "arrowdown")) return true;
  if (target.matches("a")) return key === "enter";
  return (key === "enter" || key === " ") && target.matches("button, summary, input");
}

/** @param {string} key @returns {boolean} whether the key did something */
function press(key) {
  const { focusEditor } = currentTab();
  if (focusEditor && ([...key].length === 1 || key === "dead")) {
    if (page.isTabFromCard && keyHandlers.some((handler) => handler(key))) return true;
    focusEditor();
    return false; // the browser then types the key there
  }
  if (keyHandlers.some((handler) => handler(key)) || breakByKey(key)) return true;
  const tab = offeredTabs().find((one) => one.key === key);
  if (tab) showTab(tab.name);
  else KEYS[key]?.();
  return Boolean(tab ?? KEYS[key]);
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const target = /** @type {HTMLElement} */ (event.target);
  const key = (event.key ?? "").toLowerCase(); // a form that is filled in automatically sends no key
  if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return;
  if (document.querySelector("dialog[open]")) return; // it has the keys, even after its focused button has disappeared
  if (belongsTo(target, key)) {
    if (key === "escape") target.blur();
    return;
  }
  if ((key === "enter" || key === " ") && target.matches("[role=button]")) target.dispatchEvent(new MouseEvent("click", { bubbles: true }));
  else if (!press(key)) return;
  event.preventDefault();
  app.draw();
}

/** After a click with the mouse, Space must go to the next step, and not press that button again. @param {MouseEvent} event */
function onClick(event) {
  const clicked = /** @type {Element} */ (event.target).closest("button, summary, [role=button], input[type=checkbox]");
  if (event.detail && clicked && clicked === document.activeElement) /** @type {HTMLElement} */ (clicked).blur();
  if (page.unfolded && !event.composedPath().some((box) => box instanceof Element && box.matches(".unfolds"))) change({ unfolded: "" });
}

export function listenToKeys() {
  document.addEventListener("keydown", onKey);
  document.addEventListener("click", onClick);
}
