// All frames that a page has received, and the state at any moment among them.
//
// A state is kept every few seconds; any other is computed from the last one before it.

import { summaryOf } from "./health.js";
import { known } from "./known.js";
import { withCheck } from "./measured.js";
import { Spans } from "./spans.js";
import { NOTHING, fold, pass } from "./state.js";
import { Writes } from "./writes.js";

/** @typedef {import("./types.js").Frame} Frame */
/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Told} Told */
/** @typedef {{ number: number, time: number, told: Told[], text: string, bytes: number }} Packed */

const KEEP_EVERY = 50; // frames between two states that are kept: five seconds
const FRAMES_MAX = 40_000; // over an hour of a busy cluster; the oldest are forgotten
export const LIVE_BYTES_MAX = 64e6; // of the packed frames of a running cluster
const FRAME_BYTES = 1500; // a frame's fixed cost, including its share of the kept states
const OBJECT_FACTOR = 4; // objects take this many times the memory of their JSON
const FRAMES_OPEN = 600; // older frames are kept as text, which needs a quarter of the memory
const LATE_FRAMES = 3; // an event may be reported this many frames after its time
const BOOKMARK_SECONDS = { before: 30, after: 5 }; // the frames around a bookmark, such as a card's whole election
const DELIVERIES_MAX = 20_000;
const REFUSALS_MAX = 500;
const STORIES_MAX = 500;

/** @param {Frame | Packed} frame @returns {Packed} */
function packed(frame) {
  const { number, time, told, ...rest } = frame;
  if ("text" in frame) return frame;
  const text = JSON.stringify(rest);
  const bytesPerCharacter = /[\u0100-\uffff]/.test(text) ? 2 : 1;
  const bytes = FRAME_BYTES + bytesPerCharacter * text.length + OBJECT_FACTOR * JSON.stringify(told).length;
  return { number, time, told, text, bytes };
}

/** @param {Frame | Packed} frame @returns {Frame} */
const opened = (frame) => ("text" in frame ? { ...frame, ...JSON.parse(frame.text) } : frame);

/** The events of a frame, in the order of time. @param {Frame} frame @returns {import("./state.js").Item[]} */
const itemsOf = ({ told, reports = [] }) => [...told, ...reports.map((event) => ({ event }))].sort((one, other) => one.event.time - other.event.time);

/** @param {State} state @param {Frame} frame */
function after(state, frame) {
  const next = pass(itemsOf(frame).reduce(fold, state), frame);
  return frame.measured ? withCheck(next, frame.measured) : next;
}

export class History {
  /** The state after the last frame, with the last reports of unreachable servers. @type {State} */
  #reported;
  #packedBytes = 0;

  /** @param {Told[]} standing the state events from before the first frame that still hold */
  constructor(standing = []) {
    /** @type {(Frame | Packed)[]} */
    this.frames = [];
    /** The state events of all frames. @type {Told[]} */
    this.told = [];
    this.#reported = standing.reduce(fold, NOTHING);
    /** The state before every 50th frame. @type {State[]} */
    this.kept = [];
    /** @type {import("./types.js").Story[]} */
    this.stories = [];
    /** @type {import("./types.js").Delivery[]} */
    this.deliveries = [];
    /** The `clock_round` events. @type {import("./types.js").JournalEvent[]} */
    this.rounds = [];
    /** When a chat message was refused for lack of a majority. @type {number[]} */
    this.refusals = [];
    /** When the chat worked again after a refusal. @type {number[]} */
    this.recoveries = [];
    /** The log index of the latest public message that each user's browser was sent. @type {Map<string, number>} */
    this.delivered = new Map();
    this.writes = new Writes();
    this.spans = new Spans();
    this.cursor = { place: -1, state: NOTHING };
    standing.forEach((told) => this.spans.note(told));
  }

  /** The state after the last frame. */
  get newest() {
    return known(this.#reported);
  }

  get first() {
    const [frame] = this.frames;
    return frame ? Math.min(frame.time, frame.told[0]?.event.time ?? Infinity) : 0;
  }

  get last() {
    return this.frames.at(-1)?.time ?? 0;
  }

  /**
   * Store a frame; return false if it is already known.
   * @param {Frame} frame
   * @param {number} bytesMax
   * @param {number[]} bookmarks moments to forget last: a busy class fills the memory while the teacher talks about one
   */
  add(frame, bytesMax = Infinity, bookmarks = []) {
    if (frame.number <= (this.frames.at(-1)?.number ?? 0)) return false;
    const closing = this.frames.length - FRAMES_OPEN;
    if (closing >= 0) this.#pack(closing);
    if (this.frames.length % KEEP_EVERY === 0) this.kept.push(this.#reported);
    this.frames.push(frame);
    this.told.push(...frame.told);
    this.#reported = after(this.#reported, frame);
    this.spans.add(frame);
    if (frame.measured) this.spans.noteCheck(this.#reported, frame.measured, frame.time);
    this.spans.noteAbsences(Object.values(this.#reported.roles), frame.time);
    this.rounds.push(...frame.told.map(({ event }) => event).filter(({ event }) => event === "clock_round"));
    this.deliveries.push(...(frame.deliveries ?? []));
    if (frame.refused) this.refusals = [...this.refusals, frame.refused].slice(-REFUSALS_MAX);
    else if (this.refusalAt(Infinity) && ["stored", "slow"].includes(summaryOf(this.newest).writes)) this.recoveries = [...this.recoveries, frame.time].slice(-REFUSALS_MAX);
    for (const report of frame.reports ?? []) if (report.event === "log_changed") this.writes.add(report);
    for (const story of frame.stories ?? []) this.#addStory(story);
    if (this.deliveries.length > DELIVERIES_MAX) this.deliveries.splice(0, DELIVERIES_MAX / 10);
    if (this.frames.length > FRAMES_MAX) this.#forget(FRAMES_MAX / 10);
    while (this.#packedBytes > bytesMax) this.#forget(KEEP_EVERY, this.#oldestUnmarked(bookmarks));
    return true;
  }

  /** @param {number} place */
  #pack(place) {
    const frame = packed(this.frames[place]);
    this.frames[place] = frame;
    this.#packedBytes += frame.bytes;
  }

  /** The latest refusal up to a moment, or 0 if the chat has worked since. @param {number} moment */
  refusalAt(moment) {
    const [refused, recovered] = [this.refusals, this.recoveries].map((times) => times.findLast((time) => time <= moment) ?? 0);
    return refused > recovered ? refused : 0;
  }

  /** A story replaces its own earlier version, and a story without a winner unless that began earlier: nothing else explains that time. @param {import("./types.js").Story} story */
  #addStory(story) {
    const others = this.stories.filter(({ winner, epoch, times }) => (winner || times[0] < story.times[0]) && (winner !== story.winner || epoch !== story.epoch));
    this.stories = [...others, story].slice(-STORIES_MAX);
  }

  /** Where the oldest run of packed frames without a bookmark begins; 0 if all have one. @param {number[]} bookmarks */
  #oldestUnmarked(bookmarks) {
    for (let place = 0; place + KEEP_EVERY <= this.frames.length - FRAMES_OPEN; place += KEEP_EVERY) {
      const { time } = this.frames[place];
      if (!bookmarks.some((moment) => time > moment - BOOKMARK_SECONDS.before && time < moment + BOOKMARK_SECONDS.after)) return place;
    }
    return 0;
  }

  /** Each run of 50 frames has its own kept state, so one can go from the middle too. @param {number} count */
  #forget(count, place = 0) {
    const forgotten = this.frames.splice(place, count);
    for (const frame of forgotten) if ("bytes" in frame) this.#packedBytes -= frame.bytes;
    const oldestTold = this.frames.find(({ told }) => told.length)?.told[0];
    const forgottenTold = this.told.splice(0, oldestTold ? this.told.indexOf(oldestTold) : this.told.length);
    // The Election tab explains the latest election however long ago it was.
    const storyTimes = this.stories.at(-1)?.times ?? [];
    this.told.unshift(...forgottenTold.filter(({ event }) => storyTimes.includes(event.time)));
    this.kept.splice(place / KEEP_EVERY, count / KEEP_EVERY);
    this.rounds = this.rounds.filter(({ time }) => time >= this.first);
    this.cursor = { place: -1, state: NOTHING };
  }

  /** The index of the first frame that ends after a moment. @param {number} moment */
  #placeOf(moment) {
    let [low, high] = [0, this.frames.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.frames[middle].time <= moment) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** @param {number} moment @returns {State} */
  stateAt(moment) {
    const place = this.#placeOf(moment);
    if (place === this.frames.length) return this.newest;
    const nearest = place - (place % KEEP_EVERY);
    const start = this.cursor.place >= nearest && this.cursor.place <= place ? this.cursor : { place: nearest, state: this.kept[nearest / KEEP_EVERY] };
    this.cursor = { place, state: this.frames.slice(start.place, place).map(opened).reduce(after, start.state) };
    const items = this.frames.slice(place, place + LATE_FRAMES).flatMap((frame) => itemsOf(opened(frame)));
    return known(items.filter(({ event }) => event.time <= moment).reduce(fold, this.cursor.state));
  }

  /** The sample messages that were sent after one moment, up to another. @param {number} since @param {number} until */
  messages(since, until) {
    const frames = this.frames.slice(this.#placeOf(since), this.#placeOf(until) + 1).map(opened);
    return frames.flatMap(messagesOf).filter(({ time }) => time > since && time <= until);
  }
}

/** @param {Frame} frame @returns {import("./types.js").Message[]} */
export const messagesOf = (frame) =>
  frame.ways.flatMap(([source, target, kind, , , samples]) => samples.map(([time, stamp, first, last]) => ({ source, target, kind, time, stamp, first, last })));
