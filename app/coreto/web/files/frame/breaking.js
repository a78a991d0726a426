// Breaking the cluster: the row of fault keys, and the menu of a role.

import { html } from "../base/view.js";
import { faultKeys, roleActions } from "../model/faults.js";
import { frameTexts } from "../texts/frame.js";
import { app, change, page, runCommand } from "./app.js";
import { currentTab } from "./walk.js";

/** Whether this browser may break what it shows, at least after returning to the present. */
export const isTeacher = () => page.right === "teach" && page.isLive && !page.play && !page.isScript && !page.onlyWatches;

/** A fault key would then break a cluster that is out of sight. */
const isSandboxShown = () => Boolean(currentTab().isSandbox?.());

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
  if (isSandboxShown()) return false;
  const role = canBreak() && page.state.roles[page.selected];
  const action = [...(role ? roleActions(page.state, role) : []), ...faultKeys(page.state)].find((one) => one.key === key);
  if (!action || page.right !== "teach") return false;
  breakIt(action.lines);
  return true;
}

export function FaultKeys() {
  if (!isTeacher() || isSandboxShown()) return null;
  const words = frameTexts().faults.keys;
  return faultKeys(page.state).map(
    ({ key, name, lines }) => html`<button class="fault-key ${name}" title=${words[name]} disabled=${!canBreak() || !lines.length} onClick=${() => breakIt(lines)}><kbd>${key}</kbd><span>${words[name]}</span></button>`,
  );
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
