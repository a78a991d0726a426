// The contents of the timeline: who coordinated, what was broken, and how many requests there were.

import { keyOfFault } from "./state.js";

/**
 * @typedef {object} Span
 * @property {string} key
 * @property {import("./types.js").Told} told the event that began it
 * @property {number} since
 * @property {number | null} until null while it lasts
 */

const SPANS_MAX = 2000;
const SECONDS_MAX = 7200;

export class Spans {
  constructor() {
    /** @type {Span[]} */
    this.epochs = [];
    /** @type {Span[]} */
    this.faults = [];
    /** When each server could not be reached. @type {Omit<Span, "told">[]} */
    this.absences = [];
    /** Requests in each second. @type {Map<number, number>} */
    this.counts = new Map();
  }

  /** @param {import("./types.js").Frame} frame */
  add(frame) {
    const second = Math.floor(frame.time);
    const requests = frame.ways.filter(([, target, kind]) => kind === "requests" || (kind === "read" && target === "broker"));
    const count = requests.reduce((sum, [, , , messages]) => sum + messages, 0);
    if (count) this.counts.set(second, (this.counts.get(second) ?? 0) + count);
    if (this.counts.size > SECONDS_MAX) this.counts.delete(Math.min(...this.counts.keys()));
    frame.told.forEach((told) => this.note(told));
  }

  /** @param {import("./types.js").Role[]} roles @param {number} time */
  noteAbsences(roles, time) {
    for (const { name, isUnreachable, since } of roles) {
      if (!isUnreachable) end(this.absences, name, time);
      else if (!this.absences.some(({ key, until }) => key === name && until === null)) this.absences.push({ key: name, since, until: null });
    }
    if (this.absences.length > SPANS_MAX) this.absences.shift();
  }

  /**
   * End what a check has not found, and begin what no event has reported.
   * @param {import("./types.js").State} state the state after the check
   * @param {import("./types.js").Measurement} check
   * @param {number} time
   */
  noteCheck(state, { coordinator, epoch, writes, faults }, time) {
    /** @param {Record<string, unknown>} event */
    const toldOf = (event) => ({ event: { event: "", ...event, time }, words: { en: "", pt: "" }, cure: "" });
    const current = this.epochs.at(-1);
    const isCurrent = current?.until === null && current.key === coordinator && current.told.event.epoch === epoch;
    if (current && !isCurrent && (coordinator || writes === "refused" || writes === "waiting")) current.until ??= time;
    if (coordinator && !isCurrent) begin(this.epochs, coordinator, toldOf({ name: coordinator, epoch }));
    /** @type {Map<string, import("./types.js").Told>} */
    const active = new Map((faults ?? []).map((told) => [keyOfFault(told.event), { ...told, event: { ...told.event, time } }]));
    for (const { name, life } of Object.values(state.roles)) if (life === "down") active.set(`life ${name}`, toldOf({ event: "role_ended", name }));
    for (const span of this.faults) if (span.until === null && !active.delete(span.key) && faults) span.until = time;
    for (const [key, told] of active) begin(this.faults, key, told);
  }

  /** @param {import("./types.js").Told} told */
  note(told) {
    const { event: kind, name, time, state, fault, on = true } = told.event;
    const isGone = kind === "role_ended" || kind === "halted";
    const leader = kind === "coordinator_named" ? told.event.coordinator : kind === "role_changed" && state === "coordinator" ? name : "";
    const current = this.epochs.at(-1);
    if (leader && !(current && current.key === leader && current.until === null && kind === "coordinator_named")) {
      if (current) current.until ??= time;
      begin(this.epochs, leader, told);
    } else if (isGone || kind === "role_changed") end(this.epochs, name, time);
    if (isGone || kind === "role_started") for (const key of [`life ${name}`, keyOfFault({ fault: "pause", target: name })]) end(this.faults, key, time);
    if (isGone && told.event.reason !== "removed") begin(this.faults, `life ${name}`, told);
    if (kind === "violated") this.faults.push({ key: "rule", told, since: time, until: time });
    if (kind !== "fault_changed" || fault === "kill" || fault === "restart") return;
    const key = keyOfFault(told.event);
    if (on) begin(this.faults, key, told);
    if (!told.cure) end(this.faults, key, time); // it ends, or it has no end of its own, such as a clock that was put ahead
  }
}

/** @param {Span[]} spans @param {string} key @param {import("./types.js").Told} told */
function begin(spans, key, told) {
  end(spans, key, told.event.time);
  spans.push({ key, told, since: told.event.time, until: null });
  if (spans.length > SPANS_MAX) spans.shift();
}

/** @param {Omit<Span, "told">[]} spans @param {string} key @param {number} time */
function end(spans, key, time) {
  const open = spans.findLast((span) => span.key === key && span.until === null);
  if (open) open.until = time;
}

/**
 * Cut a period into stretches in which neither the coordinator nor the latest fault changes. A coordinator that
 * cannot be reached is none.
 * @param {Spans} spans
 * @param {number} from
 * @param {number} to
 */
export function stretches({ epochs, faults, absences }, from, to) {
  const [reigns, troubles] = [epochs, faults].map((spans) => spans.filter(({ since, until }) => since <= to && (until ?? to) >= from));
  const times = [...reigns, ...troubles, ...absences].flatMap(({ since, until }) => [since, until ?? to]).filter((time) => time > from && time < to);
  const cuts = [...new Set([from, ...times, to])].sort((one, other) => one - other);
  /** @type {{ since: number, until: number, epoch?: Span, fault?: Span }[]} */
  const found = [];
  cuts.slice(1).forEach((until, place) => {
    const since = cuts[place];
    const covers = (/** @type {Omit<Span, "told">} */ span) => span.since <= since && (span.until ?? to) >= until;
    const epoch = reigns.findLast((span) => covers(span) && !absences.some((one) => one.key === span.key && covers(one)));
    const fault = troubles.findLast(covers);
    const last = found.at(-1);
    if (last && last.epoch === epoch && last.fault === fault) last.until = until;
    else found.push({ since, until, epoch, fault });
  });
  // A clock that was put ahead, or a violation of a rule, has no length.
  return { stretches: found, instants: troubles.filter(({ since, until }) => since === until) };
}
