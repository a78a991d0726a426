// The state of a cluster at one moment. Two pure functions compute every state that the page shows:
// `fold` returns the state after one event, and `pass` the state after the messages of a frame. On a live page, each check
// then replaces what they have implied (measured.js).

import { logAfter } from "./log-tail.js";
import { CLUSTER, TAP } from "./sources.js";
import { flowAfter } from "./traffic.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Role} Role */
/** @typedef {import("./types.js").JournalEvent} JournalEvent */
/** @typedef {{ event: JournalEvent, words?: import("./types.js").Words, cure?: string }} Item */

export const SERVER = "server";
export const STREAM = "stream";
const BROKEN_MAX = 20;
const BALLOTS_MAX = 8;
const LAST_REPORT_SECONDS = 1; // a server that stops sends its last report after it has left the broker
const SILENCE = { seconds: 6, frames: 10 }; // after both, a server is unreachable even if no broker says so
const CHANGES = ["fault_changed", "role_started", "role_ended", "halted", "members_changed", "role_changed", "server_lost"]; // after these, an earlier check is old
export const SERVICES = ["broker", "proxy", "reference"];
const KINDS = new Map([...SERVICES.map((name) => /** @type {const} */ ([name, name])), ["view", "view"], ["n1", "nats"], ["n2", "nats"], ["n3", "nats"]]);

/** Names come from journals, so a table of them must not inherit `constructor` and the like. @template T @param {...Record<string, T>} parts @returns {Record<string, T>} */
export const table = (...parts) => Object.assign(Object.create(null), ...parts);

/** @type {State} */
export const NOTHING = {
  roles: table(),
  coordinator: "",
  epoch: 0,
  voters: null,
  ballots: [],
  faults: {},
  ways: {},
  talked: [],
  hasStream: false,
  source: CLUSTER,
  broken: [],
  explained: null,
  measured: null,
  isCheckCurrent: false,
};

/** @param {string} name @returns {Role} */
export const newRole = (name) => ({
  name,
  kind: KINDS.get(name.replace(/^view-(text|json|dialect)$/, "view")) ?? SERVER,
  life: "up",
  since: 0,
  part: "",
  epoch: 0,
  follows: "",
  rank: 0,
  clock: 0,
  ahead: null,
  heard: 0,
  timer: null,
  log: null,
  said: null,
  host: "",
  reportsMessages: false,
  silence: null,
  isUnreachable: false,
  contact: "",
  membership: "",
  hasLostDisk: false,
  isGuess: false,
  isSocket: false,
});

/** @param {State} state @param {string} name @param {Partial<Role>} changes @returns {State} */
const change = (state, name, changes) => ({ ...state, roles: table(state.roles, { [name]: { ...(state.roles[name] ?? newRole(name)), ...changes } }) });

/** @param {State} state @param {Item} item @returns {State} */
export function fold(state, item) {
  const { event } = item;
  if (state.measured && !item.words && !state.roles[event.name]) return state; // a repeated report of a server that has left
  const isNew = state.source.hasFixedRoles && event.lane && !state.roles[event.lane] && [SERVER, ...SERVICES].includes(event.role);
  const known = isNew ? change(state, event.lane, { kind: event.role }) : state;
  const next = Object.hasOwn(HANDLERS, event.event) ? HANDLERS[event.event](known, event, item) : known;
  return CHANGES.includes(event.event) ? { ...next, isCheckCurrent: false } : next;
}

/** @param {State} state @param {JournalEvent} event */
const spoke = (state, event) => change(state, event.name, { said: event });

/** @type {Record<string, (state: State, event: JournalEvent, item: Item) => State>} */
const HANDLERS = {
  server_listed: (state, { name, rank }) => (rank ? change(state, name, { rank }) : state),
  server_lost: serverLost,
  suspected: (state, event) => change(state, event.name, { said: event, follows: "" }),
  call_started: spoke,
  call_ended: spoke,
  announced: (state, event) => change(state, event.name, { said: event, rank: event.rank }),
  promised: (state, event) => voted(change(state, event.name, { said: event, follows: "" }), event.candidate, event.epoch, "promised", isBlocked(state, event.name, event.candidate) ? [] : [event.name]),
  promise_refused: (state, event) => voted(spoke(state, event), event.candidate, event.epoch, "refused", [event.name]),
  role_changed: partTaken,
  // A view is drawn only once something has happened to it.
  role_started: (state, { name, time }) => !state.roles[name] && newRole(name).kind === "view" ? state : change(withoutPause(state, name), name, { life: "up", since: time, isUnreachable: false, silence: null, contact: "" }),
  role_ended: (state, { name, time, reason }) => (reason === "removed" ? without(state, name) : ended(state, name, time)),
  halted: (state, { name, time }) => ended(state, name, time),
  fault_changed: faultChanged,
  members_changed: (state, { voters }) => ({ ...state, voters }),
  log_changed: logChanged,
  timer_set: timerSet,
  explained: (state, { title, text = "", lines = [], verdict = "" }) => ({ ...state, explained: { title, text, lines, verdict } }),
  violated: (state, event, { words }) => (words ? { ...state, broken: [...state.broken, { event, words, cure: "" }].slice(-BROKEN_MAX) } : state),
  host_seen: hostSeen,
  capture_changed: (state) => ({ ...state, source: TAP }),
  coordinator_named: (state, event) => ({ ...spoke(state, event), coordinator: event.coordinator }),
};

/**
 * A server that has an injected fault, is silent for another reason. A broker that was paused finds every server silent,
 * so a live page leaves silence to its checks.
 * @param {State} state
 * @param {JournalEvent} event
 */
function serverLost(state, { name, reason, time }) {
  if (state.measured && reason === "silence") return state;
  const role = state.roles[name];
  const hasFault = Object.values(state.faults).some(({ source, target }) => target === name && (!source || source === "broker"));
  return reason !== "reconnected" && role?.life === "up" && !hasFault ? change(state, name, { isUnreachable: true, since: time }) : state;
}

/** @param {State} state @param {string} candidate @param {number} epoch @param {"promised" | "refused"} how @param {string[]} names @returns {State} */
function voted(state, candidate, epoch, how, names) {
  const known = state.ballots.find((one) => one.candidate === candidate && one.epoch === epoch);
  const before = known ?? { candidate, epoch, promised: [candidate], refused: [] };
  const ballot = { ...before, [how]: [...new Set([...before[how], ...names])] };
  return { ...state, ballots: known ? state.ballots.map((one) => (one === known ? ballot : one)) : [...state.ballots, ballot].slice(-BALLOTS_MAX) };
}

/** @param {State} state @param {JournalEvent} event @returns {State} */
function partTaken(state, event) {
  const { name, state: part, epoch, coordinator = "", backers = [] } = event;
  const next = change(state, name, { part, epoch, follows: coordinator, said: event, ...(coordinator && { contact: "" }) });
  if (part === "coordinator") return epoch >= state.epoch ? { ...next, coordinator: name, epoch } : next;
  const counted = part === "follower" ? next : voted(next, name, epoch, "promised", backers);
  return state.coordinator === name ? { ...counted, coordinator: "" } : counted;
}

/** A program that gets another name takes its lines along. @param {State} state @param {JournalEvent} event @returns {State} */
function hostSeen(state, { name, role, corrected, former, is_socket: isSocket = false }) {
  const next = change({ ...state, source: TAP }, name, { kind: role, isGuess: !corrected, isSocket });
  if (!former) return next;
  const renamed = (/** @type {string} */ other) => (other === former ? name : other);
  const talked = [...new Set(state.talked.map((pair) => pair.split("\n").map(renamed).sort().join("\n")))];
  return { ...without(next, former), talked, coordinator: renamed(state.coordinator) };
}

/** A server that was removed from a lab is not down: it is not drawn at all. @param {State} state @param {string} name @returns {State} */
function without(state, name) {
  const roles = table(state.roles);
  delete roles[name];
  return { ...state, roles };
}

/** @param {State} state @param {string} name @param {number} time @returns {State} */
function ended(state, name, time) {
  const next = change(withoutPause(state, name), name, { life: "down", since: time, part: "", follows: "", timer: null, said: null, ahead: null, isUnreachable: false, contact: "" });
  return state.coordinator === name ? { ...next, coordinator: "" } : next;
}

/** A new fault replaces the active one with the same key. @param {Record<string, any>} event */
export const keyOfFault = ({ fault, source = "", target, kind = "" }) => [fault, source, target, kind].join(" ");

/** Whether no message gets from one role to the other. @param {State} state @param {string} source @param {string} target */
export const isBlocked = ({ faults }, source, target) => `cut ${source} ${target} ` in faults || faults[`drop ${source} ${target} `]?.amount === 1;

/** @param {import("./types.js").Told} told @returns {import("./types.js").Fault} */
export const faultOf = ({ event: { fault, source = "", target, kind = "", amount = 0, time }, words, cure }) => ({ fault, source, target, kind, amount, words, cure, time });

/** @param {State} state @param {string} key @returns {State} */
const withoutFault = (state, key) => ({ ...state, faults: Object.fromEntries(Object.entries(state.faults).filter(([other]) => other !== key)) });

/** A pause ends with the run of its program, and no event says so. @param {State} state @param {string} name */
const withoutPause = (state, name) => withoutFault(state, keyOfFault({ fault: "pause", target: name }));

/** @param {State} state @param {JournalEvent} event @param {Item} item @returns {State} */
function faultChanged(state, event, { words, cure }) {
  const { fault, source = "", target, kind = "", on = true, time } = event;
  if (fault === "restart" && state.measured) return change(ended(state, target, time), target, kind ? { hasLostDisk: true } : {});
  if (fault === "restart" || (fault === "kill" && kind)) return state; // the start or the end of the role is reported separately
  if (fault === "kill") return ended(state, target, time);
  let next = withoutFault(fault === "pause" ? change(state, target, { life: on ? "paused" : "up", since: time }) : state, keyOfFault(event));
  for (const name of on ? [] : [source, target]) if (next.roles[name]?.contact) next = change(next, name, { contact: "" });
  return cure && words ? { ...next, faults: { ...next.faults, [keyOfFault(event)]: faultOf({ event, words, cure }) } } : next;
}

/** Reports are repeated for browsers that came late, so one may be older than the state. @param {State} state @param {JournalEvent} event */
function logChanged(state, event) {
  const before = state.roles[event.name]?.log ?? null;
  if (before && event.time < before.time) return state;
  const next = change(state, event.name, { log: logAfter(before, event) });
  const isCurrent = event.voters && (!state.voters || event.name === state.coordinator);
  return isCurrent ? { ...next, voters: event.voters } : next;
}

/** @param {State} state @param {JournalEvent} event */
function timerSet(state, { name, timer = "", seconds = 0, time, rank = 0, host = "" }) {
  const role = state.roles[name];
  if (role && time < Math.max(role.timer?.time ?? 0, role.life === "down" ? role.since : 0)) return state;
  return change(state, name, { timer: { kind: timer, seconds, time }, rank: rank || (role?.rank ?? 0), host });
}

/** Whether a frame has a report that a server sent after the broker lost it. @param {Role} role @param {import("./types.js").Frame} frame */
function isBack({ name, since }, { clocks = {}, told, time }) {
  const isLostHere = told.some(({ event }) => event.event === "server_lost" && event.name === name);
  return Object.hasOwn(clocks, name) && !isLostHere && time > since + LAST_REPORT_SECONDS;
}

/**
 * Notice a pulled cable that the broker does not report: it may be down itself, or a fault may have cut that link before.
 * A running server reports its heartbeats several times a second, and also those that an injected fault swallows.
 * @param {Role} role
 * @param {import("./types.js").Frame} frame
 * @returns {Role}
 */
function afterSilence(role, { clocks = {}, ways, time }) {
  if (!role.reportsMessages) return ways.some(([source]) => source === role.name) ? { ...role, reportsMessages: true } : role;
  if (role.life !== "up" || role.isUnreachable || Object.hasOwn(clocks, role.name)) return role.silence ? { ...role, silence: null } : role;
  if (!ways.length) return role;
  const { since = time, frames = 0 } = role.silence ?? {};
  const isLost = frames >= SILENCE.frames && time - since >= SILENCE.seconds;
  return isLost ? { ...role, isUnreachable: true, since, silence: null } : { ...role, silence: { since, frames: frames + 1 } };
}

/** Without checks, only its reports show whether a server can be reached. @param {Record<string, Role>} roles @param {import("./types.js").Frame} frame */
function noticeSilences(roles, frame) {
  for (const role of Object.values(roles)) if (role.isUnreachable && isBack(role, frame)) roles[role.name] = { ...role, isUnreachable: false };
  const placed = Object.values(roles).filter(({ host }) => host);
  if (placed.some(({ host }) => host !== placed[0].host)) for (const { name } of placed) roles[name] = afterSilence(roles[name], frame);
}

/** @param {State} state @param {import("./types.js").Frame} frame @returns {State} */
export function pass(state, frame) {
  const roles = table(state.roles);
  for (const name of state.source.hasFixedRoles ? SERVICES : []) {
    if (!roles[name] && frame.ways.some(([source, target]) => source === name || target === name)) roles[name] = newRole(name);
  }
  for (const [field, values] of Object.entries({ clock: frame.clocks, heard: frame.heard, ahead: frame.ahead })) {
    for (const [name, value] of Object.entries(values ?? {})) if (roles[name]) roles[name] = { ...roles[name], [field]: value };
  }
  if (!state.measured) noticeSilences(roles, frame);
  const hasStream = state.hasStream || frame.ways.some(([, target]) => target === STREAM);
  const pairs = !state.source.hasFixedRoles ? frame.ways.filter(([source, target]) => source !== target).map(([source, target]) => [source, target].sort().join("\n")) : [];
  const talked = pairs.every((pair) => state.talked.includes(pair)) ? state.talked : [...new Set([...state.talked, ...pairs])];
  return { ...state, roles, hasStream, talked, ways: flowAfter(state.ways, frame) };
}
