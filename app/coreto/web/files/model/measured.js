// Lets a check of the cluster replace all that earlier events have implied, so that a missed event does no lasting harm.

import { SERVER, faultOf, keyOfFault, newRole, table } from "./state.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Role} Role */
/** @typedef {import("./types.js").Measurement} Measurement */
/** @typedef {import("./types.js").MeasuredRole} MeasuredRole */

/** @type {Record<string, Role["life"]>} */
const LIVES = { killed: "down", down: "down", paused: "paused" };
/** @type {Record<string, Role["contact"]>} */
const CONTACTS = { cut_off: "cut_off", unresponsive: "silent", unknown: "unknown" };
const STOPPED = { part: "", follows: "", timer: null, said: null, ahead: null };
const CHECK_GAP_SECONDS_MAX = 30; // there are no checks while no page is open

/** The log of a server that sends no reports: only its length is known. @param {Role} role @param {number} commit */
const logUpTo = ({ log }, commit) =>
  log && log.commit >= commit ? log : { entries: [], last: commit, durable: commit, commit, time: 0 };

/** @param {Role} role @param {MeasuredRole} measured @param {number} time 0 if unknown @returns {Role} */
function measuredRole(role, measured, time) {
  const { state, membership = "", part, epoch = 0, follows = "", rank, commit } = measured;
  const life = LIVES[state] ?? "up";
  const isUnreachable = state === "unknown" ? role.isUnreachable : Boolean(measured.is_unreachable);
  const isSame = life === role.life && isUnreachable === role.isUnreachable;
  const isProposing = part === "candidate" || part === "establishing"; // its status still has the former epoch
  return {
    ...role,
    ...(life === "down" && STOPPED),
    ...(part && {
      part,
      epoch: isProposing ? Math.max(epoch, role.epoch) : epoch,
      follows: part === "follower" ? follows : role.follows,
    }),
    life,
    since: isSame ? role.since : time,
    contact: CONTACTS[state] ?? "",
    isUnreachable,
    membership: membership || role.membership,
    hasLostDisk: Boolean(measured.has_lost_disk),
    rank: rank || role.rank,
    log: commit === undefined ? role.log : logUpTo(role, commit),
  };
}

/** A view is drawn only once something has happened to it. @param {State} state @param {Measurement} measured */
function measuredRoles(state, measured) {
  const knowsServers = Object.keys(measured.voters).length > 0;
  const others = Object.values(state.roles).filter(({ kind }) => kind !== SERVER || !knowsServers);
  const roles = table(Object.fromEntries(others.map((role) => [role.name, { ...role, contact: "" }])));
  const previous = measured.time - (state.measured?.time ?? 0) < CHECK_GAP_SECONDS_MAX ? state.measured : null;
  for (const [name, found] of Object.entries(measured.roles)) {
    const role = state.roles[name] ?? newRole(name);
    const isHidden = !state.roles[name] && ["view", "nats"].includes(role.kind) && found.state === "alive";
    const wasSeen = (previous?.roles[name]?.state ?? "unknown") !== "unknown"; // or the silence may be much older
    if (!isHidden) roles[name] = measuredRole(role, found, wasSeen || !found.is_unreachable ? measured.time : 0);
  }
  return /** @type {Record<string, Role>} */ (roles);
}

/** @param {State} state @param {Measurement} measured */
function measuredFaults(state, { faults, time }) {
  if (!faults) return state.faults;
  const keyed = faults.map((told) => {
    const key = keyOfFault(told.event);
    return [key, { ...faultOf(told), time: state.faults[key]?.time ?? time }];
  });
  return Object.fromEntries(keyed);
}

/** @param {State} state @param {Measurement} measured @returns {State} */
export function withCheck(state, measured) {
  const voters = Object.keys(measured.voters);
  return {
    ...state,
    roles: measuredRoles(state, measured),
    faults: measuredFaults(state, measured),
    voters: voters.length ? voters : state.voters,
    coordinator: measured.coordinator,
    epoch: measured.coordinator ? measured.epoch : Math.max(state.epoch, measured.epoch),
    measured,
    isCheckCurrent: true,
  };
}
