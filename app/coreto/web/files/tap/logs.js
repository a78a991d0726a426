// The logs of some containers side by side, each beside its own messages, on one axis of time.

import { html, useLayoutEffect, useRef, useState } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { timeOfDay } from "../texts/catalogue.js";
import { tapTexts } from "../texts/tap.js";
import { LogLine } from "./panels.js";
import { hold, moment, open, sentenceOf, shownMessage, tap } from "./shown.js";
import { isMessage } from "./store.js";

/** @typedef {import("./store.js").Entry} Entry */
/** @typedef {import("../model/types.js").Told} Told */

const LANES_MAX = 4;
const LANES_AT_FIRST = 3;
const ROWS_MAX = 150;
const ACROSS = ["fault_changed", "role_ended", "role_started"];

function openLanes() {
  const roles = Object.values(page.state.roles).sort((one, other) => one.name.localeCompare(other.name));
  const servers = roles.filter(({ kind }) => kind === "server");
  return tap.lanes ?? (servers.length ? servers : roles).slice(0, LANES_AT_FIRST).map(({ name }) => name);
}

/** @param {string} name */
function toggle(name) {
  const lanes = openLanes();
  tap.lanes = lanes.includes(name) ? lanes.filter((other) => other !== name) : [...lanes, name].slice(-LANES_MAX);
  app.draw();
}

/** @param {string[]} lanes @param {string} search @param {boolean} hasMessages @returns {(Entry | Told)[]} */
function rowsOf(lanes, search, hasMessages) {
  const wanted = search.trim().toLowerCase();
  const entries = tap.store.last(moment(), ROWS_MAX, (entry) => {
    if (!isMessage(entry)) return lanes.includes(entry.name) && entry.text.toLowerCase().includes(wanted);
    const isInLane = hasMessages && (lanes.includes(entry.source) || lanes.includes(entry.target));
    return isInLane && (!wanted || `${entry.topic} ${entry.payload}`.toLowerCase().includes(wanted));
  });
  const since = entries.length < ROWS_MAX ? 0 : entries[0].time;
  const faults = app.player.toldUntil().filter(({ event }) => ACROSS.includes(event.event) && event.time >= since);
  return [...entries, ...faults.slice(-ROWS_MAX)].sort((one, other) => timeOf(one) - timeOf(other));
}

/** @param {Entry | Told} row */
const timeOf = (row) => ("event" in row ? row.event.time : row.time);

/** @param {{ entry: Entry, lane: string, isChosen: boolean }} props */
function Cell({ entry, lane, isChosen }) {
  if (!isMessage(entry)) return html`<td>${entry.name === lane && html`<${LogLine} text=${entry.text} />`}</td>`;
  if (entry.source !== lane && entry.target !== lane) return html`<td />`;
  const [arrow, other] = entry.source === lane ? ["→", entry.target] : ["←", entry.source];
  return html`<td><button aria-pressed=${isChosen} onClick=${() => open(entry)}>${arrow} ${other}: ${entry.topic ? `“${entry.topic}”` : entry.kind}</button></td>`;
}

export function Logs() {
  const texts = tapTexts();
  const [search, setSearch] = useState("");
  const [hasMessages, setHasMessages] = useState(true);
  const box = useRef(/** @type {Element | null} */ (null));
  const lanes = openLanes();
  const rows = rowsOf(lanes, search, hasMessages);
  const chosen = page.message && shownMessage();
  useLayoutEffect(() => void box.current?.scrollTo(0, box.current.scrollHeight), [rows.at(-1), rows.length]);
  return html`
    <div class="headline">
      <h1>${texts.logsTitle}</h1>
      <label class="row"><input type="checkbox" checked=${hasMessages} onChange=${() => setHasMessages(!hasMessages)} />${texts.withMessages}</label>
      <input type="search" class="tap-search" aria-label=${texts.search} placeholder=${texts.search} onInput=${(/** @type {any} */ event) => setSearch(event.target.value)} />
    </div>
    <div class="tap-names" role="group" aria-label=${texts.containers}>
      ${Object.keys(page.state.roles).sort().map((name) => html`<button key=${name} class="hue${lanes.indexOf(name)}" aria-pressed=${lanes.includes(name)} onClick=${() => toggle(name)}>${name}</button>`)}
    </div>
    <div class="card tap-log" ref=${box} tabindex="0" role="region" aria-label=${texts.logs} onWheel=${(/** @type {WheelEvent} */ event) => event.deltaY < 0 && hold()}>
      <table>
        <thead><tr><th>${texts.time}</th>${lanes.map((name, place) => html`<th class="tinted hue${place}">${name}</th>`)}</tr></thead>
        <tbody>
          ${rows.map((row) => html`<tr key=${row}>
            <td><time>${timeOfDay(timeOf(row), true)}</time></td>
            ${"event" in row
              ? html`<td class="tap-across" colspan=${lanes.length}>${sentenceOf(row)}</td>`
              : lanes.map((lane) => html`<${Cell} entry=${row} lane=${lane} isChosen=${row === chosen} />`)}
          </tr>`)}
        </tbody>
      </table>
      ${!rows.length && html`<p class="soft">${lanes.length ? texts.nothingHere : texts.chooseContainers}</p>`}
    </div>`;
}
