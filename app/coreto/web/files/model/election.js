// An election as phases, promises and timers. Which events explain it is decided by Coreto (web/timeline/election_explanations.py).

import { isCut, majorityOf, unknownServers, votersOf } from "./cluster.js";
import { entryAt } from "./log-tail.js";

/** @typedef {import("./types.js").JournalEvent} JournalEvent */
/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Story} Story */
/** @typedef {import("./types.js").Told} Told */

export const SUSPICION = 1;
export const PRE_VOTE = 2;
export const PROMISE = 3;
export const FIRST_ENTRY = 4;
export const ANNOUNCEMENT = 5;
const CAUSE_SECONDS_MAX = 3; // longer than the timeout after which a silent coordinator is suspected
const VOTING_SECONDS_MAX = 10;

/** Why each running server is unfit to coordinate, the highest rank first. @param {State} state @param {Told[]} told */
export function handicapsOf({ roles }, told) {
  const changes = told.filter(({ event }) => ["fitness_changed", "role_ended", "role_started"].includes(event.event));
  const latest = new Map(changes.map((change) => [change.event.name, change]));
  const standing = [...latest.values()].filter(({ event }) => event.handicap && roles[event.name]?.life === "up");
  return standing.sort((one, other) => roles[other.event.name].rank - roles[one.event.name].rank);
}

/** The phase to which an event belongs; 0 for a cause, and −1 if it is no step of an election. @param {JournalEvent} event */
export function phaseOf({ event, state, step, coordinator, handicap, on = true }) {
  if (event === "role_changed") {
    if (state === "follower") return coordinator ? -1 : 0;
    return state === "coordinator" ? FIRST_ENTRY : PROMISE;
  }
  if (event === "handover_changed") return step === "asked" || step === "told" ? 0 : -1;
  if (event === "fitness_changed") return handicap ? 0 : -1;
  if (event === "fault_changed") return on ? 0 : -1;
  const phases = new Map([["role_ended", 0], ["halted", 0], ["suspected", SUSPICION], ["call_started", PRE_VOTE], ["call_ended", PRE_VOTE], ["promised", PROMISE], ["promise_refused", PROMISE], ["announced", ANNOUNCEMENT]]);
  return phases.get(event) ?? -1;
}

/**
 * Whether an election is over. A server that was paused or cut off answers the candidate long after the announcement;
 * once it follows the winner, that answer is history.
 * @param {State} state
 * @param {JournalEvent[]} events the steps so far
 */
export function isConcluded({ coordinator, roles }, events) {
  const announced = events.findLastIndex((event) => phaseOf(event) === ANNOUNCEMENT);
  return Boolean(coordinator) && announced >= 0 && events.slice(announced + 1).every(({ event, name }) => event === "fitness_changed" || roles[name]?.follows === coordinator);
}

/** The latest story that had begun by a moment, with its events. @param {import("./history.js").History} history @param {number} moment */
export function storyAt(history, moment) {
  const story = history.stories.findLast(({ times }) => times[0] <= moment);
  if (!story) return undefined;
  const times = new Set(story.times);
  const told = history.told.filter(({ event }) => times.has(event.time)).sort((one, other) => one.event.time - other.event.time);
  return { ...story, told };
}

/**
 * The mark of each phase. Only a phase with an event is done. A hand-over, or a start, needs no suspicion or pre-vote;
 * the later phases always happen, so one without an event is merely not known.
 * @param {JournalEvent[]} events those of one election
 * @param {number} now the phase that is shown; one more than the last if the election is over
 * @returns {("done" | "now" | "skipped" | "")[]}
 */
export function phaseMarks(events, now) {
  const seen = new Set(events.map(phaseOf));
  return [SUSPICION, PRE_VOTE, PROMISE, FIRST_ENTRY, ANNOUNCEMENT].map((phase) => {
    if (phase >= now) return phase === now ? "now" : "";
    if (seen.has(phase)) return "done";
    return phase < PROMISE && events.length ? "skipped" : "";
  });
}

/** The events of the election to which `last` belongs, up to it. @param {JournalEvent[]} events @param {JournalEvent} last */
export function electionUpTo(events, last) {
  const earlier = events.slice(0, events.indexOf(last) + 1);
  return earlier.slice(earlier.findLastIndex(({ state, name, epoch }) => state === "coordinator" && (name !== last.name || epoch !== last.epoch)) + 1);
}

/**
 * From the last cause of an election to its end; null if none of its steps is known. A story may begin much earlier,
 * such as with the restart of a server that takes over half a minute later.
 * @param {JournalEvent[]} events those of one story
 */
export function votingPeriod(events) {
  const firstStep = events.findIndex((event) => phaseOf(event) > 0);
  if (firstStep < 0) return null;
  const { time: start } = events.slice(0, firstStep).findLast((event) => phaseOf(event) === 0) ?? events[firstStep];
  const since = Math.max(start, events[firstStep].time - CAUSE_SECONDS_MAX);
  return [since, events.findLast(({ time }) => time < since + VOTING_SECONDS_MAX)?.time ?? since];
}

/** When the trouble began. A pulled cable leaves no event, so then it is when the coordinator was last heard. @param {Story & { told: Told[] }} story */
export function beginningOf({ times, told }) {
  const events = told.map(({ event }) => event);
  const isCauseKnown = ["fault_changed", "role_ended", "halted", "handover_changed"].includes(events[0]?.event);
  const suspicion = events.find(({ event }) => event === "suspected");
  return isCauseKnown || suspicion?.reason !== "silence" ? times[0] : Math.min(times[0], suspicion.time - (suspicion.seconds ?? 0));
}

/**
 * The steps of a story: its cause, and one event of each phase. A story without a winner ends with the latest attempt.
 * @param {Story & { told: Told[] }} story
 */
export function stepsOf({ winner, epoch, told }) {
  const events = told.map(({ event }) => event).filter((event) => phaseOf(event) >= 0);
  const won = (/** @type {JournalEvent} */ event) => event.name === winner && event.epoch === epoch;
  const causes = events.slice(0, Math.max(0, events.findIndex((event) => phaseOf(event) > 0)) || events.length).filter((event) => phaseOf(event) === 0);
  const chosen = [
    causes.findLast((event) => event.event === causes[0].event),
    events.find((event) => phaseOf(event) === SUSPICION),
    events.findLast((event) => event.event === "call_ended" && (!winner || (event.name === winner && event.outcome === "runs"))),
    events.find((event) => won(event) && event.state === "establishing"),
    events.find((event) => won(event) && event.state === "coordinator"),
    events.find((event) => won(event) && event.event === "announced"),
  ];
  return chosen.flatMap((event) => (event ? [{ time: event.time, phase: phaseOf(event) }] : [])).sort((one, other) => one.time - other.time);
}

/** The promises that count now: those of the latest candidate that is still running, or of the coordinator. @param {State} state */
export function ballotOf(state) {
  const ballot = state.ballots.findLast(({ candidate, epoch }) => {
    const role = state.roles[candidate];
    return role?.life === "up" && role.epoch === epoch && role.part !== "follower" && role.part !== "";
  });
  if (!ballot) return undefined;
  const voters = votersOf(state);
  const promised = voters.filter((name) => ballot.promised.includes(name));
  const hasMajority = promised.length >= majorityOf(voters.length);
  // A coordinator may go on after the servers that elected it were lost; a short count would deny that it was elected.
  return hasMajority || state.roles[ballot.candidate].part === "candidate" || !unknownServers(state).length ? { ...ballot, voters, promised, hasMajority } : undefined;
}

/**
 * What passes between the server in the middle of an election and one other server: the name of a text, and its direction.
 * @param {State} state
 * @param {import("./types.js").Role} middle
 * @param {import("./types.js").Role} other
 * @param {JournalEvent | undefined} event the step that is shown; undefined while a coordinator is simply at work
 * @returns {{ says: "" | "cut" | "silent" | "heartbeat" | "asks" | "none" | "hears" | "request" | "promise" | "refusal" | "noop" | "stored" | "announce", to?: "middle" | "other" }}
 */
export function exchangeOf(state, middle, other, event) {
  if (isCut(state, middle.name, other.name)) return { says: "cut" };
  if (!event && (middle.contact || other.contact)) return { says: middle.life === "up" ? "silent" : "" };
  if (middle.life !== "up" || other.life !== "up") return { says: middle.life === "up" ? "silent" : "" };
  const phase = event ? phaseOf(event) : 0;
  const ballot = ballotOf(state);
  if (!event || phase < PRE_VOTE) return state.coordinator === middle.name && other.follows === middle.name ? { says: "heartbeat", to: "other" } : { says: "" };
  if (phase === PRE_VOTE) {
    const [asked, to] = event.name === middle.name ? [other, /** @type {const} */ ("middle")] : [middle, /** @type {const} */ ("other")];
    if (event.name !== middle.name && event.name !== other.name) return { says: "" };
    if (event.event === "call_started") return { says: "asks", to: to === "middle" ? "other" : "middle" };
    if (event.denied?.includes(asked.name)) return { says: "hears", to };
    return event.answered?.includes(asked.name) ? { says: "none", to } : { says: "silent" };
  }
  if (ballot?.candidate !== middle.name) return { says: "" };
  if (phase === ANNOUNCEMENT) return { says: "announce", to: "other" };
  if (phase === FIRST_ENTRY) {
    const entry = other.log && other.log.durable >= event.index ? entryAt(other.log, event.index) : undefined;
    return entry?.epoch === event.epoch ? { says: "stored", to: "middle" } : { says: "noop", to: "other" };
  }
  if (ballot.refused.includes(other.name)) return { says: "refusal", to: "middle" };
  return ballot.promised.includes(other.name) ? { says: "promise", to: "middle" } : { says: "request", to: "other" };
}

/** What a server waits for at a moment, and the seconds left of how many. @param {import("./types.js").Role} role @param {number} moment */
export function timerOf({ timer, heard, life, part, said }, moment) {
  if (!timer?.kind || life !== "up" || part === "establishing") return undefined;
  const since = timer.kind === "heartbeat" ? Math.max(timer.time, heard) : timer.time;
  if (timer.kind === "heartbeat" && said?.event === "suspected" && said.time > since) return undefined; // it waits no longer
  return { kind: timer.kind, seconds: timer.seconds, left: Math.min(timer.seconds, Math.max(0, since + timer.seconds - moment)) };
}

/** The latest announcement of each running container of a tapped system. @param {State} state */
export const announcements = (state) =>
  Object.values(state.roles).flatMap(({ said, life }) => (said?.event === "coordinator_named" && life !== "down" ? [said] : []));
