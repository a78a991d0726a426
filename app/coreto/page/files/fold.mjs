// The state of a cluster at one moment, calculated from its journal.
//
// Two pure functions calculate every state that the page shows, live, in the past and in an exported file:
// fold(state, told) returns the state after one state event, and pass(state, frame) the state after a frame's messages.
// The fields have the same names as in the events (docs/design/journal.md).

export const SERVER = "server";
export const STREAM = "stream";
const PLACES = ["broker", "proxy", "reference"];
const RATE_SECONDS = 1; // the period over which rates are measured
const BROKEN_MAX = 20; // maximum broken rules that are kept

export const nothing = Object.freeze({
  time: 0,
  roles: Object.freeze(Object.fromEntries(PLACES.map((name) => [name, role(name, name)]))),
  coordinator: "",
  epoch: 0,
  voters: null, // names; null if unknown: then all servers count as voters
  faults: {}, // by fault, source, target and kind: { fault, source, target, kind, words, cure, time }
  ways: {}, // by sender, receiver and kind: { source, target, kind, rate, lost, delay, seen: [[time, count, lost]] }
  hasStream: false, // whether the log is in a stream of NATS
  broken: [], // broken rules: { time, words }
  explained: null, // the last explanation by the tour or a scenario: { title, text, lines, verdict }
});

function role(name, kind) {
  return {
    name,
    kind,
    life: "up", // up, down, paused
    since: 0,
    part: "", // follower, candidate, establishing, coordinator
    epoch: 0,
    follows: "",
    rank: 0,
    clock: 0,
    applied: 0,
    offset: null, // seconds ahead of the coordinator's clock
  };
}

const KINDS = { broker: "broker", reference: "reference", view: "view", n1: "nats", n2: "nats", n3: "nats" };

function change(state, name, changes, kind = SERVER) {
  const before = state.roles[name] ?? role(name, kind);
  return { ...state, roles: { ...state.roles, [name]: { ...before, ...changes } } };
}

export const isServer = (state, name) => state.roles[name]?.kind === SERVER;

/** Compares names so that s2 comes before s10. */
export const inOrder = new Intl.Collator("en", { numeric: true }).compare;

export const servers = (state) =>
  Object.values(state.roles)
    .filter((one) => one.kind === SERVER)
    .sort((one, other) => inOrder(one.name, other.name));

/** The state after one state event; `told` is { event, words, cure }, as in the stream. */
export function fold(state, told) {
  const event = told.event;
  const handler = HANDLERS[event.event];
  const next = handler ? handler(state, event, told.words, told.cure) : state;
  const known = event.role === SERVER && event.lane && !next.roles[event.lane] ? change(next, event.lane, {}) : next;
  return { ...known, time: Math.max(known.time, event.time ?? 0) };
}

const HANDLERS = {
  server_listed: (state, event) => change(state, event.name, { rank: event.rank }),
  role_changed: partTaken,
  role_started: (state, event) => change(state, event.name, { life: "up", since: event.time }, KINDS[event.name]),
  role_ended: ended,
  halted: ended,
  fault_changed: faultChanged,
  members_changed: (state, event) => ({ ...state, voters: event.voters }),
  clock_round: clockRound,
  explained: (state, { title, text = "", lines = [], verdict = "" }) => ({ ...state, explained: { title, text, lines, verdict } }),
  violated: (state, event, words) => ({
    ...state,
    broken: [...state.broken, { time: event.time, words }].slice(-BROKEN_MAX),
  }),
};

function partTaken(state, event) {
  const { name, state: part, epoch, coordinator = "" } = event;
  const next = change(state, name, { part, epoch, follows: coordinator });
  if (part === "coordinator" && epoch >= state.epoch) return { ...next, coordinator: name, epoch };
  // If the coordinator steps down, there is none until the next one is established.
  return state.coordinator === name && part !== "coordinator" ? { ...next, coordinator: "" } : next;
}

function ended(state, event) {
  const next = change(state, event.name, { life: "down", since: event.time, part: "", follows: "" }, KINDS[event.name]);
  return state.coordinator === event.name ? { ...next, coordinator: "" } : next;
}

function faultChanged(state, event, words, cure) {
  const { fault, source = "", target, kind = "", on = true, time } = event;
  if (fault === "restart" || (fault === "kill" && kind)) return state; // the start or the end of the role is reported separately
  if (fault === "kill") return ended(state, { name: target, time });
  let next = state;
  if (fault === "pause") next = change(next, target, { life: on ? "paused" : "up", since: time }, KINDS[target]);
  const key = [fault, source, target, kind].join(" ");
  const { [key]: _gone, ...faults } = next.faults;
  return { ...next, faults: cure ? { ...faults, [key]: { fault, source, target, kind, words, cure, time } } : faults };
}

function clockRound(state, event) {
  return event.clocks.reduce(
    (next, clock) => (isServer(next, clock.name) ? change(next, clock.name, { offset: clock.offset ?? null }) : next),
    state,
  );
}

/** The state after the messages of a frame: rates, clocks, positions in the log. */
export function pass(state, frame) {
  const roles = { ...state.roles };
  for (const [name, clock] of Object.entries(frame.clocks)) {
    if (roles[name]) roles[name] = { ...roles[name], clock: Math.max(roles[name].clock, clock) };
  }
  for (const [name, applied] of Object.entries(frame.applied)) {
    if (roles[name]) roles[name] = { ...roles[name], applied };
  }
  const hasStream = state.hasStream || frame.ways.some(([, target]) => target === STREAM);
  return { ...state, time: Math.max(state.time, frame.time), roles, hasStream, ways: flow(state.ways, frame) };
}

function flow(before, frame) {
  const ways = {};
  const since = frame.time - RATE_SECONDS;
  for (const key in before) {
    const way = before[key];
    const seen = way.seen[0][0] > since ? way.seen : way.seen.filter(([time]) => time > since);
    if (seen.length) ways[key] = seen === way.seen ? way : counted(way, seen);
  }
  for (const [source, target, kind, count, lost, , delay] of frame.ways) {
    const key = `${source}\n${target}\n${kind}`;
    const way = ways[key] ?? { source, target, kind, delay: before[key]?.delay ?? 0, seen: [] };
    if (count || lost) ways[key] = counted(way, [...way.seen, [frame.time, count, lost]]);
    if (delay && ways[key]) ways[key] = { ...ways[key], delay };
  }
  return ways;
}

/** A way with its rates during the last second. */
function counted({ source, target, kind, delay }, seen) {
  let [rate, lost] = [0, 0];
  for (const [, messages, missing] of seen) {
    rate += messages / RATE_SECONDS;
    lost += missing / RATE_SECONDS;
  }
  return { source, target, kind, rate, lost, delay, seen };
}

/** The groups of servers that can reach each other, as lists of names; a server that is down is in no group. */
export function groups(state) {
  const alive = servers(state).filter((one) => one.life === "up").map((one) => one.name);
  const apart = (one, other) => isCut(state, one, other);
  const found = [];
  for (const name of alive) {
    const mine = found.filter((group) => group.some((other) => !apart(name, other)));
    const joined = [name, ...mine.flat()];
    found.splice(0, found.length, ...found.filter((group) => !mine.includes(group)), joined);
  }
  return found.map((group) => group.sort());
}

/** Whether no messages get through between two roles, in one direction at least. */
const isCut = ({ faults }, one, other) => `cut ${one} ${other} ` in faults || `cut ${other} ${one} ` in faults;

/** The number of voters, how many of them can reach each other, and whether these are a majority. */
export function quorum(state) {
  const voters = state.voters ?? servers(state).map((one) => one.name);
  const together = Math.max(0, ...groups(state).map((group) => group.filter((name) => voters.includes(name)).length));
  return { voters: voters.length, together, enough: 2 * together > voters.length };
}

/** What happens to a message that is written now: `stored`, `waiting` for an election, `refused`, or `unsent`. */
export function fate(state) {
  const { together, enough } = quorum(state);
  if (!enough) return "refused";
  const isVoter = (name) => state.voters?.includes(name) ?? true;
  const majority = groups(state).find((group) => group.filter(isVoter).length === together);
  const isCutOff = isCut(state, "clients", "broker") || majority.every((name) => isCut(state, "broker", name));
  if (state.roles.broker.life !== "up" || isCutOff) return "unsent";
  return majority.includes(state.coordinator) ? "stored" : "waiting";
}

/** The active faults; one that affects both directions between two roles is listed only once. */
export function faultsInForce(state) {
  const all = Object.values(state.faults);
  return all.filter(
    (one) =>
      !one.source ||
      one.source < one.target ||
      !all.some((other) => other.fault === one.fault && other.source === one.target && other.target === one.source),
  );
}
