// Which servers share a machine, and the order in which the lenses draw them.

import { servers } from "./health.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Role} Role */

/** Whether a server copies the log, but counts for no majority. @param {State} state @param {string} name */
export const isLearner = ({ voters, roles }, name) =>
  roles[name]?.kind === "server" && voters?.includes(name) === false;

/** The servers of each machine. Voters come first, and so do their machines. @param {State} state @returns {Role[][]} */
export function machinesOf(state) {
  const votersFirst = servers(state).sort(
    (first, second) => +isLearner(state, first.name) - +isLearner(state, second.name),
  );
  return [...new Set(votersFirst.map(({ host }) => host))].map((host) =>
    votersFirst.filter((role) => role.host === host),
  );
}

/** @param {State} state */
export const drawnServers = (state) => machinesOf(state).flat();

/** @param {State} state */
export const hasSeveralMachines = (state) => new Set(servers(state).flatMap(({ host }) => host || [])).size > 1;
