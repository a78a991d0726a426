// The teacher's page of decisions. Coreto writes its HTML (web/projects/grading_views.py); this sends the clicks.

import { takeKey } from "./base/link.js";

const key = takeKey();
const notice = /** @type {HTMLElement} */ (document.querySelector(".notice"));
/** Decisions are sent one after the other, so that the last click counts. */
let sending = Promise.resolve();

/** @param {string} [text] */
function showNotice(text = "") {
  notice.textContent = text;
  notice.hidden = !text;
}

/** @param {string} path @param {object} [body] @returns {Promise<Response | null>} null after a notice */
async function fetchWithKey(path, body) {
  const headers = { "X-Coreto-Key": key, "Content-Type": "application/json" };
  const request = body ? { method: "POST", headers, body: JSON.stringify(body) } : { headers };
  const response = await fetch(path, request).catch(() => null);
  if (response?.ok) return response;
  showNotice(response?.status === 403 ? notice.dataset.refused : notice.dataset.gone);
  return null;
}

/** @param {string} name */
const partNamed = (name) => document.querySelector(`[data-part="${CSS.escape(name)}"]`);

/** @param {string} html an element with `data-part`, which takes the place of the one with the same name */
function replacePart(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  const newPart = /** @type {HTMLElement} */ (template.content.firstElementChild);
  const oldPart = partNamed(newPart.dataset.part ?? "");
  if (!oldPart) return;
  const focused = oldPart.contains(document.activeElement) ? document.activeElement : null;
  // The teacher may have gone on typing while the decision was on its way.
  if (focused instanceof HTMLInputElement) newPart.querySelector("input")?.setAttribute("value", focused.value);
  if (oldPart instanceof HTMLDetailsElement && newPart instanceof HTMLDetailsElement) newPart.open = oldPart.open;
  oldPart.replaceWith(newPart);
  const focusSelector = focused instanceof HTMLButtonElement ? `button[value="${focused.value}"]` : "input";
  const nextFocus = newPart.querySelector(focusSelector) ?? newPart.querySelector("input, a");
  if (focused && nextFocus instanceof HTMLElement) nextFocus.focus({ preventScroll: true });
}

/** @param {HTMLElement} row @param {string} result @param {boolean} isRedrawn */
function decide(row, result, isRedrawn) {
  const group = row.dataset.group;
  /** @param {string} rule */
  const remarkOn = (rule) => partNamed(`${group}/${rule}`)?.querySelector("input")?.value ?? "";
  const remarks = Object.fromEntries((row.dataset.rules ?? "").split(" ").map((rule) => [rule, remarkOn(rule)]));
  sending = sending.then(async () => {
    const answer = await (await fetchWithKey("decide", { group, result, remarks }))?.json();
    if (!answer) return;
    if (isRedrawn) answer.parts.forEach(replacePart);
    showNotice(answer.notice);
  });
}

/** A correction can change every verdict of its group, so the whole view is drawn again. @param {HTMLElement} button */
function correct(button) {
  const { group, row, meaning } = button.dataset;
  button.toggleAttribute("disabled", true);
  sending = sending.then(async () => {
    const answer = await (await fetchWithKey("correct", { group, row, meaning }))?.json();
    button.toggleAttribute("disabled", false);
    if (!answer) return;
    const oldCards = [...document.querySelectorAll("details")];
    await loadView();
    oldCards.forEach(restore);
    partNamed(`${group}/reading`)?.querySelector("summary")?.focus({ preventScroll: true });
    showNotice(answer.notice);
  });
}

/** Keeps a card open or closed, and its remark that is not saved yet. @param {HTMLDetailsElement} oldPart */
function restore(oldPart) {
  const newPart = partNamed(oldPart.dataset.part ?? "");
  newPart?.toggleAttribute("open", oldPart.open);
  newPart?.querySelector("input")?.setAttribute("value", oldPart.querySelector("input")?.value ?? "");
}

/** @param {string} name */
async function download(name) {
  await sending;
  const table = await (await fetchWithKey("table.csv"))?.blob();
  if (table) Object.assign(document.createElement("a"), { href: URL.createObjectURL(table), download: name }).click();
}

async function loadView() {
  const answer = await (await fetchWithKey(`view${location.search}`))?.json();
  if (!answer) return;
  replacePart(answer.html[0]);
  /** @type {HTMLElement} */ (document.querySelector("main")).innerHTML = answer.html[1];
  showNotice(answer.notice);
  const linkedCard = document.querySelector(`[data-rule="${CSS.escape(location.hash.slice(1))}"]`);
  if (linkedCard instanceof HTMLDetailsElement) {
    linkedCard.open = true;
    await Promise.allSettled([...document.images].map((image) => image.decode()));
    linkedCard.scrollIntoView();
  }
}

/** @param {Event} event @returns {HTMLElement | null} the row of the form in which it happened */
const rowOf = (event) => /** @type {HTMLElement} */ (event.target).closest("[data-rules]");

document.addEventListener("click", (event) => {
  const button = event.target;
  const row = rowOf(event);
  if (!(button instanceof HTMLButtonElement)) return;
  if (button.dataset.download) void download(button.dataset.download);
  else if (button.dataset.row) correct(button);
  else if (row) decide(row, button.value, true);
});
// A remark on something that is decided already is saved when the teacher leaves its field. That may be the
// beginning of a click, which would be lost if its button were drawn anew.
document.addEventListener("change", (event) => {
  const row = rowOf(event);
  const pressed = row?.querySelector('[aria-pressed="true"]');
  if (row && pressed instanceof HTMLButtonElement) decide(row, pressed.value, false);
});
// The browser may bring back a page from before a decision.
addEventListener("pageshow", (event) => event.persisted && void loadView());
void loadView();
