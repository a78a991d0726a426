// Whether the chat works, and who reaches whom. A live page has the answers from its latest check (`core/health`).

import { isCut, majorityOf, servers, votersOf } from "./cluster.js";
import { inferSummary } from "./inference.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Summary} Summary */

/** @type {WeakMap<State, Summary>} */
const summaries = new WeakMap();

/** The latest check, unless something has happened since. @param {State} state */
export const currentCheck = ({ measured, isCheckCurrent }) => (isCheckCurrent ? measured : null);

/** @param {State} state @param {import("./types.js").Measurement} check @returns {Summary} */
const measuredSummary = (state, check) => ({
  writes: check.writes,
  condition: check.condition,
  group: (check.sides[0] ?? []).filter((name) => Object.hasOwn(check.voters, name) && !check.rejoining.includes(name)),
  contactCount: check.reachable,
  sides: check.sides,
  cutOff: servers(state).flatMap(({ name, contact }) => (contact === "cut_off" ? [name] : [])),
  isSeenFromHere: check.silent_majority.length > 0,
});

/** @param {State} state */
export function summaryOf(state) {
  const check = currentCheck(state);
  const summary = summaries.get(state) ?? (check ? measuredSummary(state, check) : inferSummary(state));
  summaries.set(state, summary);
  return summary;
}

/** Whether no coordinator was ever seen, and no check has found a reason. @param {State} state */
export const isStarting = ({ epoch, measured }) =>
  !epoch && ["unknown", "waiting"].includes(measured?.writes ?? "unknown");

/** The number of voters, those that work together or could, and whether they are a majority. @param {State} state */
export function quorum(state) {
  const { group, contactCount, writes } = summaryOf(state);
  return { voters: votersOf(state).length, together: contactCount, group, enough: writes !== "refused" };
}

/** Whether a running server is kept from every majority. @param {State} state @param {string} name */
export const isCutOff = (state, name) => summaryOf(state).cutOff.includes(name);

/**
 * Whether injected cuts part the sides. A check only finds that a server lacks contact with the coordinator; behind a
 * firewall, it may still reach any other. A learner joins no two sides.
 * @param {State} state
 * @param {string[][]} sides
 */
function areParted(state, sides) {
  const votersIn = (/** @type {string[]} */ names) => names.filter((name) => votersOf(state).includes(name));
  return sides.every((side) => {
    const others = votersIn(sides.flat()).filter((name) => !side.includes(name));
    const members = votersIn(side).length ? votersIn(side) : side;
    return members.every((name) => others.every((other) => isCut(state, name, other)));
  });
}

/** The sides of a partition, each with the number of its voters; empty without an injected one. @param {State} state */
export function partitionOf(state) {
  const { sides, writes } = summaryOf(state);
  const voters = votersOf(state);
  return (sides.length > 1 && areParted(state, sides) ? sides : []).map((names, place) => {
    const voterCount = names.filter((name) => voters.includes(name)).length;
    return { names, voterCount, isMajority: !place && writes !== "refused" && voterCount >= majorityOf(voters.length) };
  });
}

/** The roles, without the tap's box for sockets of unknown programs. @param {State} state */
export const programsOf = (state) => Object.values(state.roles).filter(({ isSocket }) => !isSocket);

/**
 * The health pill: how many servers reach each other, or how many programs of a tapped system run. `all` is 0 if
 * there is no count.
 * @param {State} state
 * @returns {{ level: Summary["condition"] | "starting" | "over" | "violated", count: number, all: number }}
 */
export function health(state) {
  const roles = programsOf(state);
  const running = roles.filter(({ life }) => life === "up").length;
  const isWhole = running === roles.length && !Object.keys(state.faults).length;
  if (!state.source.hasParts) return { level: isWhole ? "healthy" : "degraded", count: running, all: roles.length };
  const { condition, contactCount } = summaryOf(state);
  const counts = { count: contactCount ?? 0, all: contactCount === null ? 0 : votersOf(state).length };
  if (state.broken.length) return { level: "violated", ...counts };
  if (state.explained?.verdict) return { level: "over", ...counts };
  return { level: isStarting(state) && isWhole ? "starting" : condition, ...counts };
}
