// The decoded messages and the log lines of a tapped system, in the order of time (web/projects/tapped_details.py sends them).

/**
 * @typedef {{ time: number, name: string, text: string }} Line
 * @typedef {object} Decoded
 * @property {number} time
 * @property {string} source
 * @property {string} target
 * @property {string} id
 * @property {string} cause the request that it answers, or the message that it passes on
 * @property {string} pattern
 * @property {string} kind
 * @property {string} topic
 * @property {string} format
 * @property {string} payload JSON
 * @property {string} stampField the keys that lead to the Lamport value, joined by dots
 * @property {number} size
 * @property {boolean} isForwarded
 * @property {number | null} stamp its Lamport value; null if none is known
 * @property {string} act what it is inferred to be for
 * @property {Reading} reading
 * @property {Decoded} [origin] the first hop, if this one only passes it on
 * @property {Decoded[]} [hops] of a first hop: the later ones
 * @property {Decoded} [reply] of a first hop: the first hop of its reply
 * @property {Map<string, Decoded>} [arrivals] of a chat message: the hop in which it first reached each server
 * @typedef {Line | Decoded} Entry
 */

/** @typedef {{ time?: number, rank?: number, refused?: boolean, text?: string, posts?: string[], lags_behind?: number }} Reading see journal/traffic_events.py */
/** @typedef {"election" | "time" | "posts"} Subject */

const NO_READING = Object.freeze({});
/** More than Coreto itself keeps; then the oldest tenth is dropped. */
const ENTRIES_MAX = 400_000;
/** How far back a search looks, so that the page stays quick. */
export const SEARCHED_MAX = 30_000;
/** A frame has the time of a message as the journal has it; this allows for rounding. */
const SAME_SECONDS = 0.005;

/** @param {Entry} entry @returns {entry is Decoded} */
export const isMessage = (entry) => "source" in entry;

export class Store {
  constructor() {
    /** @type {Entry[]} */
    this.entries = [];
    /** @type {Map<string, Decoded>} */
    this.byId = new Map();
    /** The first hops that each tab shows. @type {Record<Subject, Decoded[]>} */
    this.subjects = { election: [], time: [], posts: [] };
    /** Whether the journal says what any message is for. */
    this.hasActs = false;
    this.hasLines = false;
    /** How many messages of each sort were taken. Only `messages` counts every hop, as `coreto tap` does. */
    this.counts = { messages: 0, replies: 0, subscriptions: 0, publications: 0, stamps: 0, heartbeats: 0 };
    /** The hosts that have sent or received a message. @type {Set<string>} */
    this.hosts = new Set();
    /** The time of the first message, and the seconds from it to the last. */
    this.began = Infinity;
    this.seconds = 0;
  }

  /** @param {{ messages?: any[][], lines?: any[][] }} block */
  take({ messages = [], lines = [] }) {
    /** @type {Entry[]} */
    const added = lines.map(([time, name, text]) => ({ time, name, text }));
    this.hasLines ||= lines.length > 0;
    for (const [time, source, target, id, cause, pattern, kind, topic, format, payload, stampField, size, isForwarded, stamp, act, reading] of messages) {
      const message = { time, source, target, id, cause, pattern, kind, topic, format, payload, stampField, size, isForwarded, stamp, act, reading: reading ?? NO_READING };
      this.byId.set(id, message);
      this.#link(message);
      this.#count(message);
      added.push(message);
    }
    // Lines and packets arrive by different ways, so some of the latest entries may be newer than these.
    const later = this.entries.splice(this.countUntil(Math.min(...added.map(({ time }) => time))));
    for (const entry of [...later, ...added].sort((one, other) => one.time - other.time)) this.entries.push(entry);
    if (this.entries.length <= ENTRIES_MAX) return;
    for (const entry of this.entries.splice(0, ENTRIES_MAX / 10)) if (isMessage(entry)) this.byId.delete(entry.id);
    for (const list of Object.values(this.subjects)) list.splice(0, list.findLastIndex(({ id }) => !this.byId.has(id)) + 1);
  }

  /** @param {Decoded} message */
  #link(message) {
    const { act, reading } = message;
    const cause = this.byId.get(message.cause);
    const first = cause?.origin ?? cause;
    this.hasActs ||= Boolean(act);
    for (const id of reading.posts ?? []) {
      const post = this.byId.get(id);
      if (post) (post.arrivals ??= new Map()).set(message.target, message);
    }
    const subject = act === "election" || act === "time" ? this.subjects[act] : undefined;
    // What a request is for may show only when a broker passes it on, or when it is answered.
    if (subject && first && first.act !== act) {
      subject.push(Object.assign(first, { act }, message.isForwarded && { reading }));
    }
    if (message.isForwarded) {
      message.origin = first;
      if (first) (first.hops ??= []).push(message);
      return;
    }
    if (first) first.reply ??= message;
    subject?.push(message);
    if (reading.text !== undefined) this.subjects.posts.push(message);
  }

  /** @param {Decoded} message */
  #count({ time, source, target, pattern, kind, isForwarded, stamp, act }) {
    const { counts } = this;
    this.hosts.add(source).add(target);
    this.began = Math.min(this.began, time);
    this.seconds = Math.max(this.seconds, time - this.began);
    if (pattern !== "subscription") counts.messages += 1;
    if (isForwarded) return;
    if (pattern === "reply") counts.replies += 1;
    if (pattern === "subscription" && kind === "subscribe") counts.subscriptions += 1;
    if (pattern === "publication") counts.publications += 1;
    if (stamp) counts.stamps += 1;
    if (pattern === "request" && act === "heartbeat") counts.heartbeats += 1;
  }

  /** @param {Subject} subject @param {number} moment */
  until(subject, moment) {
    return this.subjects[subject].filter(({ time }) => time <= moment);
  }

  /** The first entries after one moment, up to another. @param {number} since @param {number} until */
  between(since, until) {
    const start = this.countUntil(since);
    return this.entries.slice(start, Math.min(this.countUntil(until), start + SEARCHED_MAX));
  }

  /** The number of entries up to a moment. @param {number} moment */
  countUntil(moment) {
    let [low, high] = [0, this.entries.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.entries[middle].time <= moment) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The last entries up to a moment that pass a test, oldest first. @param {number} moment @param {number} count @param {(entry: Entry) => boolean} wanted */
  last(moment, count, wanted) {
    const found = [];
    const end = this.countUntil(moment);
    for (let place = end - 1; place >= Math.max(0, end - SEARCHED_MAX) && found.length < count; place -= 1) {
      if (wanted(this.entries[place])) found.push(this.entries[place]);
    }
    return found.reverse();
  }

  /** The message that a picture shows; a picture may leave out the broker or the proxy. @param {{ source: string, target: string, time: number }} drawn */
  find({ source, target, time }) {
    const near = this.entries.slice(this.countUntil(time - SAME_SECONDS), this.countUntil(time + SAME_SECONDS));
    /** @param {Decoded} message */
    const distance = (message) => Math.abs(message.time - time) + (message.target === target ? 0 : 1e-9);
    return near.filter(isMessage).filter((message) => message.source === source).sort((one, other) => distance(one) - distance(other))[0];
  }
}
