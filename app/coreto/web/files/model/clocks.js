// A round of Berkeley's algorithm, as a table that can be checked by hand.

import { inOrder, servers, unknownServers } from "./cluster.js";

/** @typedef {import("./types.js").JournalEvent} JournalEvent */

/**
 * @typedef {object} Clock One clock in a round; all values are seconds.
 * @property {string} name
 * @property {number | null} offset ahead of the coordinator's clock; null without a usable answer
 * @property {number} halfTrip
 * @property {number} reading what it answered, in Unix seconds
 * @property {string} leftOut why the average ignores it, or ""
 * @property {number | null} correction what the coordinator sent, within the rounding
 */

/**
 * @typedef {object} Round
 * @property {number} number
 * @property {number} time
 * @property {string} coordinator
 * @property {number} ahead how far the coordinator's clock was ahead of its machine's
 * @property {number} tolerance within which clocks agreed; 0 if unknown
 * @property {Clock[]} clocks
 * @property {Clock[]} liars those that disagree with the majority
 * @property {number | null} average of the counted offsets; null if no majority agreed
 */

export const NARROW_SECONDS = 0.256; // SYNCHRONISED_TOLERANCE of core/clocks/average.py
const STEP_SECONDS = 0.128; // a larger correction is made at once
export const NOTABLE_SECONDS = 0.05;
const REMEMBERED_SECONDS = 300; // how long a notable round is shown instead of the quiet ones after it

/** Everything is rounded to milliseconds before it is used, so that the table adds up when it is checked by hand. @param {number} seconds */
const rounded = (seconds) => Math.round(seconds * 1000) / 1000;

/** @param {Clock[]} clocks */
const averageOf = (clocks) => rounded(clocks.reduce((sum, { offset }) => sum + (offset ?? 0), 0) / clocks.length);

/** @param {JournalEvent} event a `clock_round` @returns {Round} */
export function roundOf(event) {
  /** @type {{ name: string, offset: number | null, round_trip: number | null, adjustment: number | null, left_out?: string }[]} */
  const rows = event.clocks;
  const { reading } = event;
  const measured = rows.map(({ name, offset: exact = null, round_trip: trip, adjustment = null, left_out: leftOut = "" }) => {
    const [offset, halfTrip] = [exact === null ? null : rounded(exact), rounded((trip ?? 0) / 2)];
    return { name, offset, halfTrip, reading: rounded(reading) + (offset ?? 0) + halfTrip, leftOut, correction: adjustment };
  });
  const counted = measured.filter(({ leftOut }) => !leftOut);
  const average = event.agreed && counted.length ? averageOf(counted) : null;
  const clocks = measured
    .map((clock) => ({ ...clock, correction: clock.correction === null || average === null ? null : average - (clock.offset ?? 0) }))
    .sort((one, other) => inOrder(one.name, other.name));
  return {
    number: event.round,
    time: event.time,
    coordinator: event.name,
    ahead: reading - event.time,
    tolerance: event.tolerance ?? 0,
    clocks,
    liars: average !== null ? clocks.filter(({ leftOut }) => leftOut === "disagrees") : [],
    average,
  };
}

/** The same round if the liars had counted too. @param {Round} round @returns {Round} */
export function withLiars(round) {
  const counted = round.clocks.filter((clock) => !clock.leftOut || round.liars.includes(clock));
  const average = averageOf(counted);
  const clocks = round.clocks.map((clock) => ({ ...clock, leftOut: counted.includes(clock) ? "" : clock.leftOut, correction: clock.offset === null ? null : average - clock.offset }));
  return { ...round, clocks, liars: [], average };
}

/** @param {JournalEvent} event */
const largestCorrection = ({ clocks }) => Math.max(0, ...clocks.map((/** @type {{ adjustment: number | null }} */ { adjustment }) => Math.abs(adjustment ?? 0)));

/** When somebody last turned a clock, or 0. @param {import("./history.js").History} history @param {number} moment */
export const turnedAt = ({ spans }, moment) => spans.faults.findLast(({ told, since }) => told.event.fault === "skew" && since <= moment)?.since ?? 0;

/** @param {import("./types.js").Role} role */
export const isStopped = ({ life }) => life === "down" || life === "paused";

/** Whether no server has stopped or joined since a round. @param {JournalEvent} round @param {import("./types.js").Role[]} running */
function isAbout({ clocks, time }, running) {
  /** @type {{ name: string, offset?: number | null }[]} */
  const rows = clocks;
  const hasLostOne = rows.some(({ name, offset = null }) => offset !== null && !running.some((role) => role.name === name));
  const hasGainedOne = running.some(({ name, since }) => since > time && !rows.some((row) => row.name === name));
  return !hasLostOne && !hasGainedOne;
}

/**
 * The round to show at a moment: the latest one with a large correction, because a quiet one follows within seconds.
 * A round says nothing about a clock that was turned after it, or whose server was lost after it. Nor is it shown
 * beside the dials of other servers than its own.
 * @param {import("./history.js").History} history
 * @param {number} moment
 */
export function roundAt(history, moment) {
  const state = history.stateAt(moment);
  const running = servers(state).filter((role) => !isStopped(role));
  const since = Math.max(turnedAt(history, moment), ...unknownServers(state).map((role) => role.since));
  const rounds = history.rounds.filter((round) => round.time > since && (!running.length || isAbout(round, running)));
  const recent = rounds.filter(({ time }) => time <= moment && time > moment - REMEMBERED_SECONDS);
  const latest = rounds.findLast(({ time }) => time <= moment);
  const large = Math.max(NOTABLE_SECONDS, Math.max(...recent.map(largestCorrection)) / 2);
  return latest?.agreed ? (recent.findLast((round) => largestCorrection(round) > large) ?? latest) : latest;
}

/** The clocks that are far from their machine's time, while others are not. @param {{ name: string, ahead: number }[]} clocks */
export function strays(clocks) {
  const values = clocks.map(({ ahead }) => ahead);
  return Math.max(...values) - Math.min(...values) > STEP_SECONDS ? clocks.filter(({ ahead }) => Math.abs(ahead) > NOTABLE_SECONDS) : [];
}

/** How far all clocks are from their machine's time if they agree on a wrong time, or 0. @param {{ ahead: number }[]} clocks */
export function commonError(clocks) {
  const values = clocks.map(({ ahead }) => ahead);
  return values.length && Math.max(...values) - Math.min(...values) <= STEP_SECONDS && Math.abs(values[0]) > NARROW_SECONDS ? values[0] : 0;
}

/** An axis with round numbers that has 0 and all values. @param {number[]} values @param {number} most maximum intervals */
export function axisOf(values, most) {
  const [low, high] = [Math.min(-0.2, ...values), Math.max(0.2, ...values)];
  const rough = (high - low) / Math.max(1, most - 2);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  const [first, last] = [Math.floor(low / step), Math.ceil(high / step)];
  const ticks = Array.from({ length: last - first + 1 }, (_, place) => (first + place) * step);
  return { from: first * step, to: last * step, ticks, digits: Math.max(0, -Math.floor(Math.log10(step) + 1e-9)) };
}
