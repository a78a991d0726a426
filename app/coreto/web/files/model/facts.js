// Compares what a card claims (its `check` in teaching/lesson_cards.py) with what the cluster has reported.

import { claimants } from "./cast.js";
import { NARROW_SECONDS, turnedAt } from "./clocks.js";
import { downOrDoomed } from "./condition.js";
import { movesOf } from "./happenings.js";
import { inOrder, isCut, isPresent, majorityOf, servers, votersOf } from "./cluster.js";
import { count } from "./lamport.js";
import { entryAt, isSame } from "./log-tail.js";
import { isMessage } from "./log.js";
import { entryOfStored } from "./pinned.js";

/** @typedef {import("./history.js").History} History */
/** @typedef {{ kind: string, value: string, choice: number | null }} Fact */
/** @typedef {{ kind: string, names?: string[], text?: string }} Surprise What was seen instead of a fact. */

/**
 * @typedef {object} Evidence
 * @property {History} history
 * @property {number} began when the lesson, or the attempt at its challenge, began
 * @property {number} [at] the moment that is judged; the present without it
 * @property {string[]} [moves] those in the sandbox of the Lamport tab
 * @property {import("./pinned.js").Stored & { code: string }} [message] the lesson's latest one
 */

const UNCERTAIN = ["unknown", "no_contact", "silence"]; // codes of errors after which a message may be stored
const FINAL = [
  "stored",
  "refused",
  "waiting",
  "unwritten",
  "everywhere",
  "touched",
  "stopped",
  "running",
  "killed",
  "uncut",
];
const LATE_SECONDS = 0.5; // a death may be reported after the election that it caused
const APART_SECONDS = 6; // longer than the longest pause between two rounds of clocks
const SAME_TIME_SECONDS = 0.5;

/** @param {{ code: string } | undefined} message */
export function fateOf(message) {
  if (!message) return "unwritten";
  if (!message.code) return "stored";
  return UNCERTAIN.includes(message.code) ? "waiting" : "refused";
}

/** Whether waiting cannot change this surprise. @param {Surprise} surprise */
export const isFinal = ({ kind }) => FINAL.includes(kind);

/**
 * The first moment at which a write is committed and a majority has reported it on disk, and the voters that had it then.
 * @param {import("./writes.js").Write} write
 * @param {string[]} voters
 */
export function commitMoment(write, voters) {
  const disks = write.disks.filter(({ name }) => voters.includes(name));
  const moment = Math.max(write.committed, disks[majorityOf(voters.length) - 1]?.time ?? Infinity);
  return { moment, names: disks.filter(({ time }) => time <= moment).map(({ name }) => name) };
}

/** The seconds by which the clock of each running server has moved since a moment. @param {History} history @param {number} moment */
export function shiftsSince(history, moment, at = Infinity) {
  const before = history.stateAt(moment).roles;
  return servers(history.stateAt(at))
    .filter(isPresent)
    .map(({ name, ahead }) => ({ name, seconds: (ahead ?? 0) - (before[name]?.ahead ?? 0) }));
}

/** @param {string} value */
const namesIn = (value) => value.split(/[,\s]+/).filter((name) => name && name !== "none");

/** @typedef {(fact: Fact, evidence: Evidence) => Surprise | null} Judge */

/** @type {Judge} */
const judgeFate = ({ kind }, { message }) => (fateOf(message) === kind ? null : { kind: fateOf(message) });

/** @type {Judge} */
function judgeCopies({ kind, value }, { history, message, at = Infinity }) {
  if (!message?.index) return { kind: fateOf(message) };
  /** @param {string} name */
  const has = (name) => {
    const log = history.stateAt(at).roles[name]?.log;
    return Boolean(log && Math.min(log.durable, log.commit) >= message.index);
  };
  const names = namesIn(value).filter((name) => has(name) !== (kind === "has"));
  return names.length ? { kind: kind === "has" ? "lacks" : "has", names } : null;
}

/** @type {Judge} */
function judgeDisks({ value }, { history, message }) {
  if (!message?.index) return { kind: fateOf(message) };
  const write = history.writes.wayOf(entryOfStored(history, message));
  if (!write) return { kind: "unseen" };
  const { names } = commitMoment(write, votersOf(history.newest));
  return names.length === Number(value) ? null : { kind: "disks", names: names.sort(inOrder) };
}

/** @type {Judge} */
function judgeCoordinator({ value }, { history, at = Infinity }) {
  const names = claimants(history.stateAt(at));
  const allowed = namesIn(value);
  const isAsClaimed = value === "none" ? !names.length : names.length === 1 && allowed.includes(names[0]);
  return isAsClaimed ? null : { kind: "coordinator", names };
}

/** @type {Judge} */
function judgeCorrected({ value }, { history, began }) {
  const since = Math.max(began, turnedAt(history, history.last));
  /** @type {{ name: string, adjustment: number | null }[]} */
  const clocks = history.rounds.filter(({ time }) => time > since).flatMap((round) => round.clocks);
  if (!clocks.length) return { kind: "unseen" };
  const adjustedClocks = clocks.filter(({ adjustment }) => Math.abs(adjustment ?? 0) > NARROW_SECONDS);
  const names = [...new Set(adjustedClocks.map(({ name }) => name))].sort(inOrder);
  return names.join() === [...new Set(namesIn(value))].sort(inOrder).join() ? null : { kind: "corrected", names };
}

/** @type {Judge} */
function judgeAhead({ value }, { history, began, at }) {
  const wrongClock = shiftsSince(history, began, at).find(
    ({ seconds }) => Math.abs(seconds - parseFloat(value)) > SAME_TIME_SECONDS,
  );
  return wrongClock ? { kind: "ahead", names: [wrongClock.name], text: String(wrongClock.seconds) } : null;
}

/** One healthy disk is always the last by a millisecond, so a voter counts only if it has a fault. @type {Judge} */
function judgeMissing({ value }, { history, message }) {
  if (!message?.index) return { kind: fateOf(message) };
  const entry = entryOfStored(history, message);
  const moment = history.writes.wayOf(entry)?.committed ?? Infinity;
  const state = history.stateAt(moment);
  const faultyServers = [
    ...downOrDoomed(history, moment),
    ...Object.values(state.faults).flatMap(({ source, target }) => [source, target]),
  ];
  const votersWithoutEntry = votersOf(state).filter((name) => {
    const log = state.roles[name]?.log;
    if (!log) return true;
    return (
      faultyServers.includes(name) && (log.durable < entry.index || !isSame(entryAt(log, entry.index) ?? entry, entry))
    );
  });
  return votersWithoutEntry.length >= Number(value) ? null : { kind: "everywhere" };
}

/** The faults of single programs since the beginning; a server that halts on a full disk was not killed. @param {Evidence} evidence */
const roleFaultsIn = ({ history, began, at = Infinity }) =>
  history.told.flatMap(({ event: { event, time, name, fault, source, target, reason, on = true } }) => {
    if (time <= began || time > at) return [];
    if (event === "role_ended") return [{ time, name, fault: reason === "killed" ? "kill" : "halt" }];
    return event === "fault_changed" && on && !source ? [{ time, name: target, fault }] : [];
  });

/** @param {string} kind @param {string[]} names @returns {Surprise | null} */
const surpriseIfAny = (kind, names) => (names.length ? { kind, names: [...new Set(names)].sort(inOrder) } : null);

/** @type {Judge} */
function judgeKilled({ value }, evidence) {
  const deaths = roleFaultsIn(evidence).filter(({ fault }) => fault === "kill");
  const endedEpochs = evidence.history.spans.epochs.filter(({ key, since, until }) =>
    deaths.some(({ name, time }) => name === key && since <= time && time <= (until ?? time) + LATE_SECONDS),
  );
  return endedEpochs.length >= Number(value) ? null : { kind: "killed", text: String(endedEpochs.length) };
}

/** @type {Judge} */
function judgeUntouched({ value }, evidence) {
  const faultyServers = roleFaultsIn(evidence).map(({ name }) => name);
  return surpriseIfAny(
    "touched",
    faultyServers.filter((name) => namesIn(value).includes(name)),
  );
}

/** @type {Judge} */
function judgeAlive(_fact, evidence) {
  const stops = roleFaultsIn(evidence).filter(({ fault }) => fault === "kill" || fault === "pause");
  return surpriseIfAny(
    "stopped",
    stops.map(({ name }) => name),
  );
}

/** @type {Judge} */
const judgeDown = ({ value }, { history, at = Infinity }) =>
  surpriseIfAny(
    "running",
    namesIn(value).filter((name) => history.stateAt(at).roles[name]?.life !== "down"),
  );

/** A paused server keeps its belief. @type {Judge} */
function judgeBelievers({ value }, { history, at = Infinity }) {
  const believers = servers(history.stateAt(at)).filter(({ part }) => part === "coordinator");
  return believers.length >= Number(value) ? null : { kind: "believers", names: believers.map(({ name }) => name) };
}

/** @type {Judge} */
function judgeVector({ value }, { moves = [] }) {
  const expectedVector = value.split(",").map(Number).join();
  const events = count(movesOf(moves, ""), "vector", ["ana", "bia", "caio"]);
  return events.some(({ vector }) => vector.join() === expectedVector)
    ? null
    : { kind: "vector", text: expectedVector };
}

/** @type {Judge} */
function judgeAuthor({ value }, { history, began }) {
  const stored = history.writes.all.filter(({ added, committed }) => added > began && committed < Infinity);
  return stored.some(({ entry }) => isMessage(entry) && entry.user === value) ? null : { kind: "author", text: value };
}

/** @type {Judge} */
function judgeCut(_fact, { history, at = Infinity }) {
  const state = history.stateAt(at);
  const voters = votersOf(state);
  return voters.some((voter) => voters.some((otherVoter) => isCut(state, voter, otherVoter)))
    ? null
    : { kind: "uncut" };
}

/** Clocks that were just turned always differ, so they must stay apart for longer than a round takes. @type {Judge} */
function judgeApart({ value }, { history, at = Infinity }) {
  const spreads = Array.from({ length: APART_SECONDS + 1 }, (_nothing, secondsAgo) => {
    const running = servers(history.stateAt(Math.min(at, history.last) - secondsAgo)).filter(isPresent);
    const clocks = running.map(({ ahead }) => ahead ?? 0);
    return Math.max(...clocks) - Math.min(...clocks);
  });
  return Math.min(...spreads) > parseFloat(value) - SAME_TIME_SECONDS ? null : { kind: "together" };
}

/** @type {Record<string, Judge>} */
const JUDGES = {
  stored: judgeFate,
  refused: judgeFate,
  waiting: judgeFate,
  has: judgeCopies,
  lacks: judgeCopies,
  disks: judgeDisks,
  coordinator: judgeCoordinator,
  corrected: judgeCorrected,
  ahead: judgeAhead,
  missing: judgeMissing,
  killed: judgeKilled,
  untouched: judgeUntouched,
  alive: judgeAlive,
  down: judgeDown,
  believers: judgeBelievers,
  vector: judgeVector,
  author: judgeAuthor,
  cut: judgeCut,
  apart: judgeApart,
};

/** What speaks against a card's answer now; one surprise of each kind. @param {{ facts: Fact[], answer: number | null }} card @param {Evidence} evidence */
export function surprisesOf({ facts, answer }, evidence) {
  const claimedFacts = facts.filter(({ choice }) => choice === null || choice === answer);
  const surprises = claimedFacts.flatMap((fact) => JUDGES[fact.kind](fact, evidence) ?? []);
  return [...new Map(surprises.map((surprise) => [surprise.kind, surprise])).values()];
}
