// The sandbox of the Lamport lens: three people, whose messages arrive only when somebody delivers them.

import { html } from "../base/view.js";
import { undelivered } from "../model/happenings.js";
import { lamportTexts } from "../texts/lamport.js";
import { laneClass } from "./lamport-lanes.js";

/** @typedef {import("../model/lamport.js").Happening & { to?: string }} Move */

export const PLAYERS = ["ana", "bia", "caio"];
const MOVES_MAX = 100;

/** @type {Move[]} */
export const moves = [];

/** @param {{ changed: () => void }} props */
export function SandboxControls({ changed }) {
  const words = lamportTexts().sandbox;
  /** @param {Pick<Move, "who" | "type" | "label"> & Partial<Move>} move */
  const play = (move) => () => {
    const id = String(moves.length);
    if (moves.length < MOVES_MAX) moves.push({ id, message: id, stamp: 0, ...move });
    changed();
  };
  const undo = () => {
    moves.pop();
    changed();
  };
  const label = `m${moves.filter(({ type }) => type === "send").length + 1}`;
  return html`<div class="sandbox">
    ${PLAYERS.map((who) => html`<span class="row"><b class="tinted ${laneClass(PLAYERS, who)}">${who}</b>
      <button aria-label="${words.eventOf(who)}" title=${words.event} onClick=${play({ who, type: "local", label: words.types })}>●</button>
      ${PLAYERS.filter((to) => to !== who).map((to) => html`<button aria-label=${words.sendTo(who, to)} onClick=${play({ who, to, type: "send", label })}>→ ${to}</button>`)}</span>`)}
    <span class="row transit">
      ${/** @type {Move[]} */ (undelivered(moves)).map(({ id, who, to = "", label: name }) => html`<button key=${id} class="primary" onClick=${play({ who: to, type: "receive", message: id, label: name })}>
        ${words.deliver} ${name}: ${who} → ${to}</button>`)}
      <button class="end" disabled=${!moves.length} onClick=${undo}>${words.undo}</button></span>
  </div>`;
}
