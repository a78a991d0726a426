// The events that the Lamport tab counts: those of people, from the log, or those of programs, from their messages.
//
// Every event is counted once, when it becomes known, and keeps its number. The tab draws only the latest few.

import { Counter, giveVectors } from "./lamport.js";
import { isSame } from "./log-tail.js";
import { keyOf } from "./writes.js";

/** @typedef {import("./lamport.js").Happening} Happening */
/** @typedef {import("./lamport.js").Counted} Counted */
/** @typedef {import("./lamport.js").Rule} Rule */
/** @typedef {import("./types.js").Entry} Entry */

const ACTS_MAX = 14; // the latest things that people did, or the latest messages of programs
const LOOKED_AT_MAX = 10 * ACTS_MAX;
const HOME = "geral"; // the channel that everybody is in after logging in
const ACTS = ["login", "join", "channel", "publish"]; // direct messages are private
const SIGNS_OF_LIFE = ["publish", "message", "place", "join", "leave", "channel"]; // entries of a client that is still there
const AWAITED_MAX = 1000; // messages for one person who shows no sign of life

/** A message is known only when it has arrived, which may take a second. Its send must be counted before later events. */
export const PROGRAMS_LATE_SECONDS = 1.5;

/** The items after the one that was read last; all, if that one was forgotten. @template T @param {T[]} items @param {T | undefined} last */
const itemsAfter = (items, last) => items.slice(last ? items.lastIndexOf(last) + 1 : 0);

/**
 * A message is sent when it enters the log. Nothing records that a client has left, so a member of its channel gets it
 * only on evidence: Coreto has passed it to their browser, or they do something after its commit, other than log in again.
 * An entry that repeats a request is no event. If the first entry is rolled back instead, the second takes its place.
 */
export class PeopleCounter extends Counter {
  /** @type {import("./writes.js").Change | undefined} */
  #last;
  /** Who is in which channel, as far as the entries tell. @type {Map<string, Set<string>>} */
  #members = new Map();
  /** The events whose entries are not committed yet. @type {Counted[]} */
  #open = [];
  /** For each person, the committed messages that they are not known to have got. @type {Map<string, Entry[]>} */
  #awaited = new Map();

  /**
   * Count what is new.
   * @param {import("./writes.js").Change[]} changes @param {number} since earlier events do not count
   * @param {Map<string, number>} delivered the log index of the latest message that each person's browser was sent
   */
  follow(changes, since, delivered = new Map()) {
    for (const { write, isCommit, time } of itemsAfter(changes, this.#last)) {
      const { entry } = write;
      const { kind, user, topic } = entry;
      if (isCommit) this.#settle(entry);
      else {
        if (kind === "login") this.#awaited.delete(user);
        if (SIGNS_OF_LIFE.includes(kind)) this.#deliver(user, Infinity, time);
        this.#noteMembership(entry);
      }
      if (time <= since || !user || !ACTS.includes(kind) || (topic === HOME && kind !== "publish")) continue;
      const id = keyOf(entry);
      const common = { message: id, label: "", stamp: entry.stamp, entry, time };
      if (!isCommit)
        this.#open.push(this.add({ ...common, id, who: user, type: kind === "publish" ? "send" : "local" }));
      else if (this.hasSent(id)) {
        for (const who of this.#membersOf(topic)) {
          const awaited = this.#awaited.get(who) ?? [];
          if (who !== user && awaited.length < AWAITED_MAX) awaited.push(entry);
          this.#awaited.set(who, awaited);
        }
      }
    }
    this.#last = changes.at(-1);
    for (const [who, index] of delivered) this.#deliver(who, index, this.#last?.time ?? 0);
    return this.events;
  }

  /** Count a person's receipts, up to a log index. @param {string} who @param {number} lastIndex @param {number} time */
  #deliver(who, lastIndex, time) {
    const awaited = this.#awaited.get(who) ?? [];
    for (const entry of awaited.splice(0, awaited.findLastIndex(({ index }) => index <= lastIndex) + 1)) {
      const message = keyOf(entry);
      const common = { message, label: "", stamp: entry.stamp, entry, time };
      if (this.hasSent(message))
        this.add({ ...common, id: `${message} ${who}`, who, type: "receive", isAssumed: true });
    }
  }

  /** An open entry is lost if the committed one has its index, or an earlier index and a later epoch. @param {Entry} committed */
  #settle(committed) {
    this.#open = this.#open.filter((event) => {
      const { entry = committed } = event;
      event.isLost =
        entry.index === committed.index
          ? !isSame(entry, committed)
          : entry.index > committed.index && entry.epoch < committed.epoch;
      return !event.isLost && entry.index > committed.index;
    });
  }

  /** @param {string} channel */
  #membersOf(channel) {
    const members = this.#members.get(channel) ?? new Set();
    this.#members.set(channel, members);
    return members;
  }

  /** @param {Entry} entry */
  #noteMembership({ kind, user, topic }) {
    if (!user) return;
    if (kind === "login") this.#membersOf(HOME).add(user);
    else if (kind === "leave") this.#membersOf(topic).delete(user);
    else if (ACTS.includes(kind)) this.#membersOf(topic).add(user);
  }
}

/** A publication that several programs get is one send. */
export class ProgramsCounter extends Counter {
  /** @type {import("./types.js").Delivery | undefined} */
  #last;
  /** Events that an earlier one may still precede, by id. @type {Map<string, Happening & { time: number }>} */
  #waiting = new Map();
  #counted = -Infinity;

  /**
   * Count what is new, up to a moment. A message from before an earlier such moment is left out.
   * @param {import("./types.js").Delivery[]} deliveries
   * @param {{ since: number, until: number }} options
   */
  follow(deliveries, { since, until }) {
    for (const [source, target, kind, sent, received, stamp] of itemsAfter(deliveries, this.#last)) {
      if (sent <= Math.max(since, this.#counted) || source === target) continue;
      const id = `${source} ${sent} ${stamp}`;
      const common = { message: id, label: kind, stamp };
      this.#waiting.set(id, { ...common, id, who: source, type: "send", time: sent });
      const receipt = `${id} ${target}`;
      this.#waiting.set(receipt, { ...common, id: receipt, who: target, type: "receive", time: received });
    }
    this.#last = deliveries.at(-1);
    const readyEvents = [...this.#waiting.values()].filter(({ time }) => time <= until);
    for (const happening of readyEvents.sort((first, second) => first.time - second.time)) {
      this.#waiting.delete(happening.id);
      this.#counted = happening.time;
      this.add(happening);
    }
    return this.events;
  }
}

/**
 * The events to draw: the latest that together need at most `most` lanes, with their sends and receipts in these lanes.
 * @param {Counted[]} events all that are counted, up to the shown moment
 * @param {number} laneCount
 * @param {(event: Counted) => boolean} isWanted
 */
export function latestOf(events, laneCount, isWanted) {
  /** @type {Set<string>} */
  const lanes = new Set();
  /** @type {Set<Counted>} */
  const keptEvents = new Set();
  let examinedCount = 0;
  let actionCount = 0;
  for (let index = events.length - 1; index >= 0; index -= 1) {
    const event = events[index];
    if (event.isLost || !isWanted(event)) continue;
    examinedCount += 1;
    if (actionCount === ACTS_MAX || examinedCount > LOOKED_AT_MAX) break;
    const ends = event.sent ? [event.sent, event] : [event];
    if (new Set([...lanes, ...ends.map(({ who }) => who)]).size > laneCount) continue;
    for (const endEvent of ends) {
      keptEvents.add(endEvent);
      lanes.add(endEvent.who);
    }
    actionCount += 1;
  }
  // A path from one drawn event to another may lead through people who have no lane.
  const span = keptEvents.size ? events.slice(events.findIndex((event) => keptEvents.has(event))) : [];
  giveVectors(span, [...lanes]);
  return span.filter(
    (event) => keptEvents.has(event) || (event.sent && keptEvents.has(event.sent) && lanes.has(event.who)),
  );
}

/** @typedef {Happening & { to?: string }} Move A move in the sandbox. */

/** The messages that were sent by hand and not yet delivered. @param {Move[]} moves */
export const undelivered = (moves) =>
  moves.filter(
    ({ type, id }) => type === "send" && !moves.some((other) => other.type === "receive" && other.message === id),
  );

/**
 * The events of a sandbox.
 * @param {string[]} lines `event ana`, `send ana bia`, or `deliver ana bia`, which delivers the oldest such message
 *   unless its id follows
 * @param {string} label of an event of one's own
 */
export function movesOf(lines, label) {
  /** @type {Move[]} */
  const moves = [];
  for (const [verb, who, to, messageId] of lines.map((line) => line.split(" "))) {
    const id = String(moves.length);
    const common = { id, message: id, stamp: 0 };
    const number = moves.filter(({ type }) => type === "send").length + 1;
    if (verb === "event") moves.push({ ...common, who, type: "local", label });
    if (verb === "send") moves.push({ ...common, who, to, type: "send", label: `m${number}` });
    if (verb !== "deliver") continue;
    const sent = undelivered(moves).find(
      (message) => message.who === who && message.to === to && message.id === (messageId ?? message.id),
    );
    if (sent) moves.push({ ...common, who: to, type: "receive", message: sent.id, label: sent.label });
  }
  return moves;
}
