// Which servers share a machine, and the order in which the tabs draw them.

import { servers } from "./cluster.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Role} Role */

/** @param {State} state @param {string} name */
const isNonVoter = ({ voters, roles }, name) => roles[name]?.kind === "server" && voters?.includes(name) === false;

/**
 * Whether a server is somebody's own program. It gets no copy of the log, and only the reference has reported it.
 * @param {State} state
 * @param {string} name
 */
export function isExternal(state, name) {
  if (!isNonVoter(state, name)) return false;
  const { membership, log, timer, part, clock, host } = state.roles[name];
  return membership ? membership === "external" : !state.measured && !log && !timer && !part && !clock && !host;
}

/** Only a coordinator knows whether a listed server is a member. @param {State} state @param {string} name */
export const isUnclassified = (state, name) =>
  isNonVoter(state, name) && Boolean(state.measured) && !state.roles[name].membership && !state.roles[name].part;

/** Whether a server copies the log, but counts for no majority. @param {State} state @param {string} name */
export const isLearner = (state, name) =>
  isNonVoter(state, name) && !isExternal(state, name) && !isUnclassified(state, name);

/** The servers of each machine. Voters come first, and so do their machines. @param {State} state @returns {Role[][]} */
export function machinesOf(state) {
  const votersFirst = servers(state).sort(
    (first, second) => +isNonVoter(state, first.name) - +isNonVoter(state, second.name),
  );
  return [...new Set(votersFirst.map(({ host }) => host))].map((host) =>
    votersFirst.filter((role) => role.host === host),
  );
}

/** @param {State} state */
export const drawnServers = (state) => machinesOf(state).flat();

/** @param {State} state */
export const hasSeveralMachines = (state) => new Set(servers(state).flatMap(({ host }) => host || [])).size > 1;

/**
 * Whether a server is down, or somebody has pulled its cable. On a single machine, a silent server has only stalled.
 * @param {State} state
 * @param {string} name
 */
export function isGone(state, name) {
  const role = state.roles[name];
  return Boolean(role && (role.life === "down" || (role.isUnreachable && hasSeveralMachines(state))));
}
