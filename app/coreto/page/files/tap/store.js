// The decoded messages and the log lines of a tapped system, in the order of time (page/tapped.py sends them).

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
 * @typedef {Line | Decoded} Entry
 */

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
  }

  /** @param {{ messages?: any[][], lines?: any[][] }} block */
  take({ messages = [], lines = [] }) {
    /** @type {Entry[]} */
    const added = lines.map(([time, name, text]) => ({ time, name, text }));
    for (const [time, source, target, id, cause, pattern, kind, topic, format, payload, stampField, size, isForwarded] of messages) {
      const message = { time, source, target, id, cause, pattern, kind, topic, format, payload, stampField, size, isForwarded };
      this.byId.set(id, message);
      added.push(message);
    }
    // Lines and packets arrive by different ways, so some of the latest entries may be newer than these.
    const later = this.entries.splice(this.countUntil(Math.min(...added.map(({ time }) => time))));
    for (const entry of [...later, ...added].sort((one, other) => one.time - other.time)) this.entries.push(entry);
    if (this.entries.length <= ENTRIES_MAX) return;
    for (const entry of this.entries.splice(0, ENTRIES_MAX / 10)) if (isMessage(entry)) this.byId.delete(entry.id);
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
