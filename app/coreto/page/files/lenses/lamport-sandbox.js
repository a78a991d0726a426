// The sandbox of the Lamport lens: three people, whose messages arrive only when somebody delivers them.

import { html } from "../base/view.js";
import { movesOf, undelivered } from "../model/happenings.js";
import { lamportTexts } from "../texts/lamport.js";
import { laneClass } from "./lamport-lanes.js";

export const PLAYERS = ["ana", "bia", "caio"];
const MOVES_MAX = 100;

/** @param {string[]} lines */
export const sandboxEvents = (lines) => movesOf(lines, lamportTexts().sandbox.types);

/** @param {{ lines: string[], set: (lines: string[]) => void }} props `lines`: the moves so far, as `movesOf` reads them */
export function SandboxControls({ lines, set }) {
  const words = lamportTexts().sandbox;
  const play = (/** @type {string} */ line) => () => set([...lines, line].slice(0, MOVES_MAX));
  /** @param {string} who */
  const buttons = (who) => html`<span class="row"><b class="tinted ${laneClass(PLAYERS, who)}">${who}</b>
    <button aria-label=${words.eventOf(who)} title=${words.event} onClick=${play(`event ${who}`)}>●</button>
    ${PLAYERS.filter((to) => to !== who).map(
      (to) => html`<button aria-label=${words.sendTo(who, to)} onClick=${play(`send ${who} ${to}`)}>→ ${to}</button>`,
    )}</span>`;
  return html`<div class="sandbox">${PLAYERS.map(buttons)}
    <span class="row transit">
      ${undelivered(sandboxEvents(lines)).map(
        ({ id, who, to, label }) =>
          html`<button key=${id} class="primary" onClick=${play(`deliver ${who} ${to} ${id}`)}>${words.deliver} ${label}: ${who} → ${to}</button>`,
      )}
      <button class="end" disabled=${!lines.length} onClick=${() => set(lines.slice(0, -1))}>${words.undo}</button></span>
  </div>`;
}
