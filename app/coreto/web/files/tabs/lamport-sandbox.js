// The sandbox of the Lamport tab: three people, whose messages arrive only when somebody delivers them.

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
  const texts = lamportTexts().sandbox;
  const play = (/** @type {string} */ line) => () => set([...lines, line].slice(0, MOVES_MAX));
  /** @param {string} player */
  const buttons = (player) => html`<span class="row"><b class="tinted ${laneClass(PLAYERS, player)}">${player}</b>
    <button aria-label=${texts.eventOf(player)} title=${texts.event} onClick=${play(`event ${player}`)}>●</button>
    ${PLAYERS.filter((receiver) => receiver !== player).map(
      (receiver) =>
        html`<button aria-label=${texts.sendTo(player, receiver)} onClick=${play(`send ${player} ${receiver}`)}>→ ${receiver}</button>`,
    )}</span>`;
  return html`<div class="sandbox">${PLAYERS.map(buttons)}
    <span class="row transit">
      ${undelivered(sandboxEvents(lines)).map(
        ({ id, who, to, label }) =>
          html`<button key=${id} class="primary" onClick=${play(`deliver ${who} ${to} ${id}`)}>${texts.deliver} ${label}: ${who} → ${to}</button>`,
      )}
      <button class="end" disabled=${!lines.length} onClick=${() => set(lines.slice(0, -1))}>${texts.undo}</button></span>
  </div>`;
}
