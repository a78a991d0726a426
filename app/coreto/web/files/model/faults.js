// The commands behind the fault keys, and behind the menu of a role.

import { isPresent, rolesOf, servers } from "./cluster.js";
import { SERVER } from "./state.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Role} Role */

/** @param {State} state */
const followers = (state) => servers(state).filter((one) => one.name !== state.coordinator && isPresent(one)).map((one) => one.name);

/** @param {State} state @param {string} name */
const others = (state, name) => rolesOf(state).filter(({ kind, isUnreachable }) => state.source.canCut(kind) && !isUnreachable).map((one) => one.name).filter((other) => other !== name);

/** @param {State} state @param {string} name */
const isolate = (state, name) => (others(state, name).length ? [`/partition ${name} | ${others(state, name).join(",")}`] : []);

/** The commands that repair everything. @param {State} state */
function cures(state) {
  const back = rolesOf(state).flatMap(({ name, life }) => (life === "down" ? [`/restart ${name}`] : life === "paused" ? [`/resume ${name}`] : []));
  const local = Object.values(state.faults).filter((one) => !one.source && one.fault !== "pause");
  return ["/heal", ...back, ...local.map((one) => one.cure)];
}

/**
 * The fault keys. A key without commands does nothing now.
 * @param {State} state
 * @returns {{ key: string, name: "kill" | "split" | "lie" | "lossy" | "heal", lines: string[] }[]}
 */
export function faultKeys(state) {
  const leader = state.roles[state.coordinator] ? state.coordinator : "";
  const liar = followers(state).at(-1) ?? leader;
  /** @type {ReturnType<typeof faultKeys>} */
  const keys = [
    { key: "1", name: "kill", lines: leader ? [`/kill ${leader}`] : [] },
    { key: "2", name: "split", lines: leader ? isolate(state, leader) : [] },
    { key: "3", name: "lie", lines: liar ? [`/skew ${liar} +5s`] : [] },
    { key: "4", name: "lossy", lines: leader ? followers(state).map((name) => `/drop ${leader} ${name} 30%`) : [] },
    { key: "0", name: "heal", lines: cures(state) },
  ];
  return keys.filter(({ name }) => state.source.faults.includes(name));
}

/**
 * What can be done to one role now.
 * @param {State} state
 * @param {Role} role
 * @returns {{ key: string, name: "kill" | "restart" | "pause" | "resume" | "cut" | "clock" | "disk", lines: string[] }[]}
 */
export function roleActions(state, { name, life, kind }) {
  const isRunningServer = life === "up" && kind === SERVER;
  /** @type {ReturnType<typeof roleActions>} */
  const actions = [
    { key: "k", name: "kill", lines: life === "down" ? [] : [`/kill ${name}`] },
    { key: "r", name: "restart", lines: life === "down" ? [`/restart ${name}`] : [] },
    { key: "p", name: "pause", lines: life === "up" ? [`/pause ${name}`] : [] },
    { key: "g", name: "resume", lines: life === "paused" ? [`/resume ${name}`] : [] },
    { key: "c", name: "cut", lines: life === "up" && state.source.canCut(kind) ? isolate(state, name) : [] },
    { key: "t", name: "clock", lines: isRunningServer ? [`/skew ${name} +5s`] : [] },
    { key: "d", name: "disk", lines: isRunningServer ? [`/slow-disk ${name} 200ms`] : [] },
  ];
  return actions.filter((action) => action.lines.length && state.source.faults.includes(action.name));
}
