// The messages of the open conversation. Only a stretch of them is in the document; scrolling moves it.

import { personClass } from "../base/colours.js";
import { Icon } from "../base/icons.js";
import { html, useLayoutEffect, useRef } from "../base/view.js";
import { language, timeOfDay } from "../texts/catalogue.js";
import { chatTexts, sentenceOf } from "../texts/chat.js";
import { dayOf, partsOf, rowsOf } from "./rows.js";

/** @typedef {import("./talk.js").Talk} Talk */
/** @typedef {import("./types.js").Message} Message */

const END_PIXELS = 30; // this close to the end, the reader follows new messages
const AHEAD_PIXELS = 600; // this close to an edge of the stretch, the next page is read
const DAY_SECONDS = 86_400;

/** @param {number} time Unix seconds */
export function dayName(time) {
  const now = Date.now() / 1000;
  if (dayOf(time) === dayOf(now)) return chatTexts().today;
  if (dayOf(time) === dayOf(now - DAY_SECONDS)) return chatTexts().yesterday;
  return new Date(time * 1000).toLocaleDateString(language(), { day: "numeric", month: "long", year: "numeric" });
}

/** @param {{ user: string }} props */
export const Name = ({ user }) => html`<bdi class="chat-name tinted ${personClass(user)}">${user}</bdi>`;

/** @param {number} time */
export const minuteOf = (time) => timeOfDay(time).slice(0, 5);

/** @param {Talk} talk @param {{ user: string, text: string }} message */
function textOf(talk, { user, text }) {
  const parts = partsOf(text, talk.lobby.channels).map(({ text, address, channel }) => {
    if (address) return html`<a href=${address} target="_blank" rel="noopener noreferrer">${text}</a>`;
    return channel ? html`<button class="chat-link" onClick=${() => talk.open(channel)}>${text}</button>` : text;
  });
  return html`<bdi class="chat-text ${text.startsWith(`* ${user} `) ? "action" : ""}">${parts}</bdi>`;
}

/** @param {Talk} talk @param {Message} message @param {string} key */
function stored(talk, message, key) {
  const words = chatTexts();
  const { time, lamport, byClock } = talk.options;
  /** @param {"message" | "journey"} kind */
  const show = (kind) => () => talk.change({ sheet: { kind, message } });
  return html`<li key=${key} data-index=${message.index} class="chat-said ${message.mention ? "mention" : ""} ${message.index === talk.stretch.found ? "found" : ""}">
    <div class="row"><${Name} user=${message.user} />
      ${time && html`<time class="soft">${byClock ? timeOfDay(message.time) : minuteOf(message.time)}</time>`}
      ${(lamport || byClock) && html`<span class="chat-lamport">Lamport ${message.clock}</span>`}
      ${message.mention && html`<span class="warn">${words.forYou}</span>`}
      <button class="chat-plain chat-more end" aria-label=${words.aboutMessage} onClick=${show("message")}>⋯</button></div>
    <p>${textOf(talk, message)}${message.user === talk.user && html`<button class="chat-plain chat-stored ok" aria-label=${words.storedHelp} title=${words.storedHelp} onClick=${show("journey")}><${Icon} name="ok" /></button>`}</p>
  </li>`;
}

/** @param {Talk} talk @param {import("./types.js").Unsent} unsent */
function notShown(talk, unsent) {
  const words = chatTexts();
  const { state, failure = {} } = unsent;
  const discard = () => talk.outbox.drop((one) => one === unsent);
  const edit = () => {
    talk.drafts.set(talk.place, [talk.drafts.get(talk.place), unsent.text].filter(Boolean).join("\n"));
    discard();
  };
  return html`<li key=${unsent.id} class="chat-said chat-unsent ${state}">
    <div class="row"><${Name} user=${unsent.user} /><time class="soft">${minuteOf(unsent.time)}</time></div>
    <p>${textOf(talk, unsent)}${state === "waiting" && html`<span class="chat-state soft"><${Icon} name="wait" /> ${words.waiting}</span>`}
      ${state === "stored" && html`<span class="chat-state ok"><${Icon} name="ok" /></span>`}</p>
    ${state === "failed" && html`<p class="chat-why bad" role="alert"><${Icon} name="bad" /> <b>${["unknown", "no_contact"].includes(failure.code ?? "") ? words.perhapsNotSent : words.notSent}</b> ${sentenceOf(failure)}</p>
      <div class="row chat-wrap"><button class="chat-again" onClick=${() => talk.outbox.send(unsent)}>${words.again}</button>
        <button onClick=${edit}>${words.edit}</button><button onClick=${discard}>${words.discard}</button></div>`}
  </li>`;
}

/** @param {Talk} talk @param {import("./types.js").Row} row */
function rowView(talk, row) {
  if (row.kind === "message") return stored(talk, row.message, row.key);
  if (row.kind === "unsent") return notShown(talk, row.unsent);
  return html`<li key=${row.key} class="chat-rule ${row.kind}">${row.kind === "day" ? dayName(row.time) : chatTexts().unread(row.count)}</li>`;
}

/** The first message that is in sight, and its distance from the top. @param {HTMLElement | null} list */
function anchorIn(list) {
  const all = /** @type {HTMLElement[]} */ ([...(list?.querySelectorAll("[data-index]") ?? [])]);
  const top = list?.scrollTop ?? 0;
  const first = all.find((one) => one.offsetTop + one.offsetHeight > top);
  return first && { element: first, distance: first.offsetTop - top };
}

/** Read more near an edge, and mark the end as read. @param {Talk} talk @param {HTMLElement} list */
function look(talk, list) {
  const { stretch } = talk;
  if (!list.clientHeight || document.hidden) return;
  if (stretch.hasOlder && list.scrollTop < AHEAD_PIXELS) talk.loadMore("older");
  else if (stretch.hasNewer && list.scrollHeight - list.scrollTop - list.clientHeight < AHEAD_PIXELS) talk.loadMore("newer");
  if (stretch.follows) talk.seeEnd();
}

/** @param {Talk} talk @param {HTMLElement} list @returns {boolean} whether the reader has reached or left the end */
function notePosition({ stretch }, list) {
  const followed = stretch.follows;
  stretch.follows = !stretch.hasNewer && list.scrollHeight - list.scrollTop - list.clientHeight < END_PIXELS;
  return followed !== stretch.follows;
}

/** @param {{ talk: Talk }} props */
export function Messages({ talk }) {
  const { stretch, user, ignored, readUntil, place } = talk;
  const words = chatTexts();
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  const own = useRef({ top: -1, shown: /** @type {object | null} */ (null) }); // the position that we set, and for which stretch
  const anchor = stretch.follows ? null : anchorIn(ref.current);
  useLayoutEffect(() => {
    const list = /** @type {HTMLElement} */ (ref.current);
    const isFirst = stretch.isLoaded && own.current.shown !== stretch;
    const line = /** @type {HTMLElement | null} */ (isFirst ? list.querySelector(".unread, .found") : null);
    if (isFirst) own.current.shown = stretch;
    if (line || stretch.follows) list.scrollTop = line ? line.offsetTop - END_PIXELS : list.scrollHeight;
    else if (anchor?.element.isConnected && Math.abs(anchor.element.offsetTop - anchor.distance - list.scrollTop) >= 1) list.scrollTop = anchor.element.offsetTop - anchor.distance;
    own.current.top = stretch.follows ? list.scrollTop : -1;
    if (line && notePosition(talk, list)) talk.change();
    look(talk, list);
  });
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => talk.change()); // a phone's keyboard takes half of the room
    observer.observe(/** @type {HTMLElement} */ (ref.current));
    return () => observer.disconnect();
  }, []);
  const onScroll = () => {
    const list = ref.current;
    if (!list?.clientHeight || list.scrollTop === own.current.top) return;
    own.current.top = -1;
    if (notePosition(talk, list)) talk.change();
    look(talk, list);
  };
  const rows = rowsOf(stretch, talk.unsent.filter((one) => one.place === place), { user, ignored, readUntil, byClock: talk.options.byClock });
  const waiting = talk.conversations.all.get(place)?.unread ?? 0;
  return html`<div class="chat-scroll">
    <div class="chat-messages" ref=${ref} onScroll=${onScroll} tabindex="0" role="log" aria-live=${stretch.follows && stretch.isLoaded ? "polite" : "off"} aria-label=${words.messages}>
      ${!rows.length && html`<p class="chat-empty soft">${stretch.isLoaded ? words.empty : words.loading}</p>`}
      <ol>${rows.map((row) => rowView(talk, row))}</ol>
    </div>
    ${!stretch.follows && html`<button class="primary chat-to-end" onClick=${() => talk.goToEnd()}>↓ ${waiting ? words.unread(waiting) : words.toEnd}</button>`}
  </div>`;
}
