// Questions about a state that need no judgement: its servers, its voters, and its cuts.

import { SERVER, isBlocked, keyOfFault } from "./state.js";

/** @typedef {import("./types.js").State} State */

/** Compares names so that s2 comes before s10. */
export const inOrder = new Intl.Collator("en", { numeric: true }).compare;

/** @param {State} state */
export const rolesOf = (state) => Object.values(state.roles).sort((one, other) => inOrder(one.name, other.name));

/** @param {State} state */
export const servers = (state) => rolesOf(state).filter((one) => one.kind === SERVER);

/** @param {State} state */
export const votersOf = (state) => [...(state.voters ?? servers(state).map((one) => one.name))].sort(inOrder);

/** @param {number} voters */
export const majorityOf = (voters) => Math.floor(voters / 2) + 1;

/** Two coordinators in a row may have the same number. @param {number} number @param {string} coordinator */
export const epochName = (number, coordinator) => `${number}.${coordinator}`;

/** The servers that cannot be reached. @param {State} state */
export const unknownServers = (state) => servers(state).filter(({ life }) => life === "unknown");

/** Whether a count of disks is only a lower limit. @param {State} state */
export const hasUnknownVoter = (state) => unknownServers(state).some(({ name }) => votersOf(state).includes(name));

/** Whether a role runs, and can be reached. @param {import("./types.js").Role} role */
export const isPresent = ({ life }) => life === "up";

/** @param {State} state @param {string} one @param {string} other */
export const isCut = (state, one, other) => isBlocked(state, one, other) || isBlocked(state, other, one);

/** @param {State} state @param {string} one @param {string} other */
export const isCutOneWay = (state, one, other) => isBlocked(state, one, other) !== isBlocked(state, other, one);

/** "s1 ↔ s2", or the one direction that is cut. @param {State} state @param {string} one @param {string} other */
export function cutName(state, one, other) {
  if (!isBlocked(state, one, other)) return `${other} → ${one}`;
  return `${one} ${isBlocked(state, other, one) ? "↔" : "→"} ${other}`;
}

/** Whether the same fault affects the opposite direction. @param {State} state @param {import("./types.js").Fault} fault */
export const isTwoWay = ({ faults }, fault) =>
  faults[keyOfFault({ ...fault, source: fault.target, target: fault.source })]?.amount === fault.amount;

/** The active faults; one that affects both directions between two roles is listed once. @param {State} state */
export const faultsInForce = (state) =>
  Object.values(state.faults).filter((fault) => fault.source < fault.target || !isTwoWay(state, fault));
