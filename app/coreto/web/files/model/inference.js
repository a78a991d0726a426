// Infers from events what a check of the cluster would find. Recordings, scenarios and scripts have no checks. A live
// page needs this only from an event until the check that the event starts.

import { inOrder, isCut, majorityOf, servers, votersOf } from "./cluster.js";
import { SERVICES, isBlocked } from "./state.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Summary} Summary */

/** Whether the last check has found two servers without contact. @param {State} state @param {string[]} ends */
function wereApart({ measured, roles }, ends) {
  if (!measured || ends.every((end) => roles[end].contact !== "cut_off")) return false;
  if (measured.coordinator) return ends.includes(measured.coordinator); // a cut-off server may reach any other
  return measured.reachable === null || !measured.sides.some((side) => ends.every((end) => side.includes(end)));
}

/** @param {State} state @param {string} name @param {string} other */
const reaches = (state, name, other) =>
  name === other || (!isCut(state, name, other) && !wereApart(state, [name, other]));

/**
 * The groups of servers that are linked among themselves, the one with most voters first. A learner joins no two groups.
 * @param {State} state
 * @param {string[]} names
 */
function sidesOf(state, names) {
  /** @type {string[][]} */
  let sides = [];
  const voters = votersOf(state);
  for (const name of names.filter((server) => voters.includes(server))) {
    const linked = sides.filter((side) => side.some((other) => reaches(state, name, other)));
    sides = [...sides.filter((side) => !linked.includes(side)), [...linked.flat(), name].sort(inOrder)];
  }
  sides.sort((first, second) => second.length - first.length);
  for (const name of names.filter((server) => !voters.includes(server))) {
    const own = sides.find((side) => side.some((other) => voters.includes(other) && reaches(state, name, other)));
    if (own) own.push(name);
    else sides.push([name]);
  }
  return sides;
}

/**
 * Servers relay no votes, so the group has the voters that one server reaches: the coordinator, if that still leads a
 * majority.
 * @param {State} state
 */
function contactsOf(state) {
  const voters = votersOf(state);
  const running = servers(state).filter(({ life, contact }) => life === "up" && contact !== "silent");
  const names = running.map(({ name }) => name);
  const counting = names.filter((name) => voters.includes(name) && !state.roles[name].hasLostDisk);
  const groupOf = (/** @type {string} */ name) => counting.filter((other) => reaches(state, name, other));
  const { coordinator } = state;
  if (counting.includes(coordinator) && groupOf(coordinator).length >= majorityOf(voters.length)) {
    const workingSide = names.filter((name) => reaches(state, coordinator, name));
    const others = names.filter((name) => !workingSide.includes(name));
    return { isLed: true, group: groupOf(coordinator), sides: [workingSide, ...sidesOf(state, others)] };
  }
  const [largest = []] = counting.map(groupOf).sort((first, second) => second.length - first.length);
  return { isLed: false, group: largest, sides: sidesOf(state, names) };
}

/**
 * A trouble that only a check can find lasts until the next check.
 * @param {State} state
 * @param {string[]} group
 * @param {boolean} isLed
 * @returns {Summary["writes"]}
 */
function writesOf(state, group, isLed) {
  const voters = votersOf(state);
  const unrecorded = state.measured ? [] : voters.filter((name) => !state.roles[name]); // in a journal of one machine
  if (group.length + unrecorded.length < majorityOf(voters.length)) return "refused";
  if (group.length < majorityOf(voters.length)) return "unknown";
  const { writes: checked = "stored", silent_roles: silentRoles = [] } = state.measured ?? {};
  if (checked === "slow") return checked;
  if (!isLed) return checked === "unknown" ? checked : "waiting";
  const { life = "up", contact = "" } = state.roles.broker ?? {};
  if (life !== "up" || contact || isCut(state, "clients", "broker")) return "unsent";
  if (group.every((name) => isCut(state, "broker", name))) return "unsent";
  if (isBlocked(state, "broker", state.coordinator) && !isBlocked(state, state.coordinator, "broker"))
    return "misrouted";
  return ["unsent", "misrouted"].includes(checked) && !silentRoles.includes("broker") ? checked : "stored";
}

/** Whether the coordinator's publications do not get through the proxy. @param {State} state */
export function losesPublications(state) {
  const { life = "up", contact = "" } = state.roles.proxy ?? {};
  if (life !== "up" || contact) return true;
  const { coordinator, measured } = state;
  return isBlocked(state, coordinator, "proxy") || Boolean(measured?.cut_from_proxy.includes(coordinator));
}

/** Whether something is wrong besides a missing voter. Without checks, any fault may be that. @param {State} state */
function hasFault({ measured, faults, roles }) {
  if (!measured) return Object.keys(faults).length > 0 || Object.values(roles).some(({ life }) => life !== "up");
  if (SERVICES.some((name) => roles[name] && (roles[name].life !== "up" || roles[name].contact))) return true;
  const { condition, cut_from_proxy: proxyCuts, cut_from_reference: referenceCuts, remarks } = measured;
  return condition === "degraded" && Boolean(proxyCuts.length || referenceCuts.length || remarks.en);
}

/** @param {State} state @returns {Summary} */
export function inferSummary(state) {
  const voters = votersOf(state);
  const majority = majorityOf(voters.length);
  const { isLed, group, sides } = contactsOf(state);
  const isParted = (/** @type {string} */ name) =>
    state.roles[name].contact === "cut_off" || voters.some((voter) => isCut(state, name, voter));
  const minorities = sides.filter((side) => side.filter((name) => voters.includes(name)).length < majority);
  const writes = writesOf(state, group, isLed);
  const isHealthy = !hasFault(state) && group.length === voters.length;
  /** @type {Record<string, Summary["condition"]>} */
  const conditions = { stored: isHealthy ? "healthy" : "degraded", slow: "degraded", waiting: "electing" };
  const isUncounted = state.measured ? writes === "refused" && state.measured.reachable === null : writes === "unknown";
  return {
    writes,
    condition: conditions[writes] ?? writes,
    group,
    contactCount: isUncounted ? null : group.length,
    sides,
    cutOff: sides.length > 1 ? minorities.flat().filter(isParted) : [],
    isSeenFromHere:
      writes === "refused" && voters.filter((name) => state.roles[name]?.life === "unknown").length >= majority,
  };
}
