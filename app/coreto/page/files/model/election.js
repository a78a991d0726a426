// An election as phases, promises and timers. Which events explain it is decided by Coreto (page/stories.py).

import { majorityOf, votersOf } from "./health.js";

/** @typedef {import("./types.js").JournalEvent} JournalEvent */
/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Story} Story */
/** @typedef {import("./types.js").Told} Told */

export const SUSPICION = 1;
export const PRE_VOTE = 2;
export const PROMISE = 3;
export const FIRST_ENTRY = 4;
export const ANNOUNCEMENT = 5;

/** The phase to which an event belongs; 0 for a cause, and −1 if it is no step of an election. @param {JournalEvent} event */
export function phaseOf({ event, state, step, coordinator, on = true }) {
  if (event === "role_changed") {
    if (state === "follower") return coordinator ? -1 : 0;
    return state === "coordinator" ? FIRST_ENTRY : PROMISE;
  }
  if (event === "handover_changed") return step === "asked" || step === "told" ? 0 : -1;
  if (event === "fault_changed") return on ? 0 : -1;
  const phases = new Map([["role_ended", 0], ["halted", 0], ["suspected", SUSPICION], ["call_started", PRE_VOTE], ["call_ended", PRE_VOTE], ["promised", PROMISE], ["promise_refused", PROMISE], ["announced", ANNOUNCEMENT]]);
  return phases.get(event) ?? -1;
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
  return { ...ballot, voters, promised, hasMajority: promised.length >= majorityOf(voters.length) };
}

/** What a server waits for at a moment, and the seconds left of how many. @param {import("./types.js").Role} role @param {number} moment */
export function timerOf({ timer, heard, life, part }, moment) {
  if (!timer?.kind || life !== "up" || part === "establishing") return undefined;
  const since = timer.kind === "heartbeat" ? Math.max(timer.time, heard) : timer.time;
  return { kind: timer.kind, seconds: timer.seconds, left: Math.min(timer.seconds, Math.max(0, since + timer.seconds - moment)) };
}

/** The latest announcement of each running container of a tapped system. @param {State} state */
export const announcements = (state) =>
  Object.values(state.roles).flatMap(({ said, life }) => (said?.event === "coordinator_named" && life !== "down" ? [said] : []));
