// Breaking the cluster: the row of fault keys, the active faults, and the menu of a role.

import { html } from "../base/view.js";
import { faultKeys, roleActions } from "../model/faults.js";
import { cutName, faultsInForce, isTwoWay } from "../model/cluster.js";
import { language } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { app, change, page, runCommand } from "./app.js";
import { unknownSentences } from "./roles.js";

/** Whether this browser may break what it shows, at least after returning to the present. */
export const isTeacher = () => page.right === "teach" && page.isLive && !page.play && !page.isScript;

export const canBreak = () => isTeacher() && app.player.live;

/** @param {string[]} lines commands of the prompt */
export async function breakIt(lines) {
  const words = frameTexts().faults;
  if (!canBreak()) return change({ notice: isTeacher() ? words.notInThePast : words.notHere });
  change({ selected: "", notice: "" });
  let error = "";
  for (const line of lines) error = (await runCommand(line)).error ?? error;
  return change({ notice: error });
}

/** Handle a fault key, or a key of the open menu; return whether it was one. @param {string} key */
export function breakByKey(key) {
  const role = canBreak() && page.state.roles[page.selected];
  const action = [...(role ? roleActions(page.state, role) : []), ...faultKeys(page.state)].find((one) => one.key === key);
  if (!action || page.right !== "teach") return false;
  breakIt(action.lines);
  return true;
}

export function FaultKeys() {
  if (!isTeacher()) return null;
  const words = frameTexts().faults.keys;
  return faultKeys(page.state).map(
    ({ key, name, lines }) => html`<button class="fault-key" disabled=${!canBreak() || !lines.length} onClick=${() => breakIt(lines)}><kbd>${key}</kbd>${words[name]}</button>`,
  );
}

/** The active faults, each a button that ends it, the servers that cannot be reached, and the latest violation of a rule. */
export function ActiveFaults() {
  const words = frameTexts().faults;
  const faults = faultsInForce(page.state);
  const broken = page.state.broken.at(-1);
  const unknown = unknownSentences().map((text) => html`<span class="fault unknown">? ${text}</span>`);
  if (page.isScript || (!faults.length && !broken && !unknown.length)) return null;
  /** A partition is many cuts, so each has a short label. @param {import("../model/types.js").Fault} fault */
  const labelOf = (fault) => {
    if (fault.fault === "cut" && !fault.kind) return words.cut(cutName(page.state, fault.source, fault.target));
    const oneWay = fault.words[language()];
    return isTwoWay(page.state, fault) ? words.twoWay(oneWay) : oneWay;
  };
  /** @param {import("../model/types.js").Fault} fault */
  const chip = (fault) =>
    canBreak()
      ? html`<button class="fault" title=${words.end} onClick=${() => breakIt([fault.cure])}>${labelOf(fault)} ✕</button>`
      : html`<span class="fault">${labelOf(fault)}</span>`;
  return html`<div class="active-faults row" role="group" aria-label=${words.active} tabindex="0">
    ${broken && html`<b class="notice bad violation" role="alert">✕ ${broken.words[language()]}</b>`}${unknown}${faults.map(chip)}
  </div>`;
}

/** Select a role, or let go of it. @param {string} name */
export const toggleRole = (name) => change({ selected: page.selected === name ? "" : name, message: null });

/** What can be done to the selected role. */
export function RoleMenu() {
  const role = page.state.roles[page.selected];
  if (!role || !canBreak()) return null;
  const words = frameTexts().faults.menu;
  return html`<div class="card role-menu row" role="group" aria-label=${role.name}><h2>${role.name}</h2>
    ${roleActions(page.state, role).map(({ key, name, lines }) => html`<button onClick=${() => breakIt(lines)}><kbd>${key.toUpperCase()}</kbd>${words[name]}</button>`)}
    <button onClick=${() => toggleRole(role.name)}><kbd>Esc</kbd>${frameTexts().close}</button>
  </div>`;
}
