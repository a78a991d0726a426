// An experiment as a sequence diagram: a column for each program, and time running downwards.

import { html, useLayoutEffect, useRef } from "../base/view.js";
import { socketTexts } from "../texts/sockets.js";

/** @typedef {import("./types.js").Trace} Trace */

const FAILURES = ["blocked", "unasked", "lost", "dropped", "killed"];

/** @param {{ row: import("./types.js").Row, names: string[], turn: number }} props `turn`: its place among the new rows */
function Line({ row: { kind, path, text }, names, turn }) {
  const label = socketTexts().rows[kind]?.(text, path[0]) ?? text;
  const columns = path.map((name) => names.indexOf(name));
  const hops = columns.slice(1).map((to, hop) => {
    const from = columns[hop];
    const style = { "--from": Math.min(from, to), "--span": Math.abs(to - from), "--hop": hop };
    const isLost = kind === "lost" && hop + 2 === columns.length;
    return html`<span class="wire-hop ${to < from ? "leftward" : ""} ${isLost ? "cut-short" : ""}" style=${style}>
      <span class="unseen">${path[hop]} → ${path[hop + 1]}: </span><b>${kind === "lost" && !isLost ? text : label}</b><i /></span>`;
  });
  const side = columns[0] === 0 ? "first" : columns[0] === names.length - 1 ? "last" : "";
  return html`<li class="${FAILURES.includes(kind) ? "failed" : ""} ${turn < 0 ? "" : "fresh"}" data-kind=${kind} style=${{ "--turn": turn }}>
    ${hops.length ? hops : html`<span class="wire-note ${side}" style=${{ "--from": columns[0] }}><b>${label}</b></span>`}</li>`;
}

/** What a program has in the end. @param {{ program: import("./types.js").Program }} props */
function Holding({ program: { name, seen } }) {
  const texts = socketTexts();
  const kind = Object.keys(texts.holdings).find((candidate) => seen[candidate]);
  if (!kind) return html`<li />`;
  return html`<li data-holder=${name}><span class="soft">${texts.holdings[kind]}</span>${" "}
    <b>${seen[kind]?.join(", ") || texts.nothing}</b></li>`;
}

/** @param {{ trace: Trace, known: number }} props `known`: how many moves need no animation */
export function Sequence({ trace: { programs, rows }, known }) {
  const texts = socketTexts();
  const names = programs.map(({ name }) => name);
  const oldRowCount = rows.filter(({ move }) => move < known).length;
  const list = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => void list.current?.scrollTo(0, list.current.scrollHeight), [rows.length]);
  return html`<div class="card wire" style=${{ "--lanes": names.length }}>
    <ol class="wire-programs">${programs.map(({ name, sockets }) => html`<li><b>${name === "reference" ? texts.reference : name}</b>${sockets && html`<code>${sockets}</code>`}</li>`)}</ol>
    <ol class="wire-rows" ref=${list} tabindex="0" aria-label=${texts.events}>
      ${rows.map((row, index) => html`<${Line} key=${index} row=${row} names=${names} turn=${index - oldRowCount} />`)}</ol>
    <ol class="wire-holdings" key=${rows.length} style=${{ "--turn": rows.length - oldRowCount }}>${programs.map((program) => html`<${Holding} program=${program} />`)}</ol>
  </div>`;
}
