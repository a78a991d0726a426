// How the tabs name a role.

import { html } from "../base/view.js";
import { isPresent, unknownServers } from "../model/cluster.js";
import { isCutOff } from "../model/health.js";
import { hasSeveralMachines, isExternal, isLearner, isUnclassified } from "../model/machines.js";
import { timeOfDay } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { page } from "./app.js";

/** @typedef {import("../model/types.js").Role} Role */

/** @param {Role} role */
export const wearsRoof = (role) => isPresent(role) && role.part === "coordinator";

const SIGNS = { down: "✕", paused: "‖", unknown: "?" };

/** Whether the latest check found a voter unfit to coordinate. @param {string} name */
const isUnfit = (name) => Boolean(page.state.measured?.roles[name]?.unfit_cause);

/** "follower", "✕ down" … A learner is always called one; the sign says what has happened to it. @param {Role} role */
export function partOf({ name, life, part, contact, hasLostDisk }) {
  const { parts } = frameTexts();
  if (isExternal(page.state, name)) return parts.external;
  const learner = isLearner(page.state, name) && parts.learner;
  if (life !== "up") return `${SIGNS[life]} ${learner || parts[life]}`;
  if (isCutOff(page.state, name)) return `✂ ${learner || parts.cutOff}`;
  if (contact === "silent") return `${SIGNS.unknown} ${learner || parts.unknown}`;
  if (learner) return learner;
  if (hasLostDisk) return parts.blank;
  if (contact === "unknown" || isUnclassified(page.state, name)) return parts.unsure;
  if (isUnfit(name) && (part === "follower" || part === "coordinator")) return `▲ ${parts.unfit}`;
  return Object.hasOwn(parts, part) ? parts[part] : part;
}

/** The class for the text of `partOf`. @param {Role} role */
export const partLook = (role) => (role.life !== "up" || role.contact === "silent" || isCutOff(page.state, role.name) ? "part bad strong" : isUnfit(role.name) ? "part warn strong" : role.part === "follower" || !role.part ? "part soft" : "part strong");

/** The classes of a server's picture. @param {Role} role */
export const lookOf = ({ name, life }) => (isLearner(page.state, name) || isExternal(page.state, name) ? `${life} learner` : life);

/** "since 12:00:03" for a server that cannot be reached, or "". @param {Role} role */
export const unknownSince = ({ life, since }) => (life === "unknown" && since ? frameTexts().since(timeOfDay(since)) : "");

/** "lab-03: not answering since 12:00:03", for each server that cannot be reached. */
export const unknownSentences = () => unknownServers(page.state).map(({ name, since }) => (since ? frameTexts().unknown(name, timeOfDay(since)) : `${name}: ${frameTexts().parts.unknown}`));

/** The machine of a server, if there are several. @param {{ role: Role }} props */
export const Host = ({ role: { host } }) =>
  host && hasSeveralMachines(page.state) && html`<span class="host soft" title=${frameTexts().machine(host)}>${host}</span>`;
