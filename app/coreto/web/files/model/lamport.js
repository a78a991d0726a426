// Lamport clocks for a list of events: each counter, each sum, and which events could have caused which.

/**
 * @typedef {object} Happening An event of one person or program. A message is sent before it is received.
 * @property {string} id
 * @property {string} who
 * @property {"send" | "receive" | "local"} type
 * @property {string} message the id of the send, for a receipt
 * @property {string} label
 * @property {number} stamp the Lamport timestamp that the real message carried, or 0
 * @property {number} [time] Unix seconds
 * @property {import("./types.js").Entry} [entry] of the log, for an event of a person
 * @property {boolean} [isAssumed] for a receipt that nobody has reported
 * @property {boolean} [isLost] for an event whose entry was rolled back
 */

/**
 * @typedef {object} Counts
 * @property {number} before the counter before the event
 * @property {number} came the value in the message, for a receipt
 * @property {number} value the counter after the event
 * @property {number[]} vector how many events of each lane came before it or are itself
 * @property {string} [shown] what the diagram prints instead of the value
 * @property {Counted | undefined} sent the send, for a receipt
 */

/** @typedef {Happening & Counts} Counted */
/** @typedef {"book" | "course" | "wire" | "vector"} Rule */

const EVENTS_MAX = 20_000; // of a counter; the oldest are forgotten, and the count goes on

/**
 * Counts from 0, one event after the other. By the book, every event adds 1, after taking the maximum if it is a
 * receipt. In the course, only a send adds 1. On the wire, a send has the value that it really carried, and a receipt
 * the least that it can leave behind.
 */
export class Counter {
  /** @type {Counted[]} */
  events = [];
  /** @type {Map<string, number>} */
  #values = new Map();
  /** @type {Map<string, Counted>} */
  #sends = new Map();

  /** @param {Rule} rule */
  constructor(rule) {
    this.rule = rule;
  }

  /** @param {string} message */
  hasSent(message) {
    return this.#sends.has(message);
  }

  /** @param {Happening} happening */
  add(happening) {
    const { who, type } = happening;
    const sent = type === "receive" ? this.#sends.get(happening.message) : undefined;
    const before = this.#values.get(who) ?? 0;
    const came = sent?.value ?? 0;
    const increment = type === "send" || this.rule === "book" || this.rule === "vector" ? 1 : 0;
    const value = this.rule === "wire" && type === "send" ? happening.stamp : Math.max(before, came) + increment;
    /** @type {Counted} */
    const counted = { ...happening, before, came, value, vector: [], sent };
    this.#values.set(who, value);
    if (type === "send") this.#sends.set(happening.id, counted);
    if (this.events.length >= 2 * EVENTS_MAX) {
      for (const { id } of this.events.splice(0, EVENTS_MAX)) this.#sends.delete(id);
    }
    this.events.push(counted);
    return counted;
  }
}

/**
 * Give consecutive events their vector clocks, from zeros. Those of somebody without a lane only pass on what they know.
 * @param {Counted[]} events
 * @param {string[]} lanes
 */
export function giveVectors(events, lanes) {
  /** Each person's latest vector, and that of each send. @type {Map<string | Counted, number[]>} */
  const vectorBySource = new Map();
  for (const event of events) {
    const ownVector = vectorBySource.get(event.who);
    const carriedVector = event.sent && vectorBySource.get(event.sent);
    event.vector = lanes.map((lane, index) => {
      const larger = Math.max(ownVector?.[index] ?? 0, carriedVector?.[index] ?? 0);
      return lane === event.who ? larger + 1 : larger;
    });
    vectorBySource.set(event.who, event.vector);
    if (event.type === "send") vectorBySource.set(event, event.vector);
  }
}

/**
 * Count a whole list of events.
 * @param {Happening[]} happenings
 * @param {Rule} rule
 * @param {string[]} lanes in the order of a vector's places
 */
export function count(happenings, rule, lanes = [...new Set(happenings.map(({ who }) => who))]) {
  const counter = new Counter(rule);
  const events = happenings.map((happening) => counter.add(happening));
  giveVectors(events, lanes);
  return events;
}

/** Whether `one` happened before `other`, or is it: its vector is nowhere larger. @param {Counted} first @param {Counted} second */
const leadsTo = (first, second) => first.vector.every((number, index) => number <= second.vector[index]);

/** @param {Counted} event @param {Counted} selected @returns {"selected" | "past" | "future" | "concurrent"} */
export function relationOf(event, selected) {
  if (event === selected) return "selected";
  if (leadsTo(event, selected)) return "past";
  return leadsTo(selected, event) ? "future" : "concurrent";
}

/** An event that is concurrent with the selected one; if possible one whose number suggests a cause. @param {Counted[]} events @param {Counted} selected @param {Rule} rule */
export function counterExample(events, selected, rule) {
  const concurrent = events.filter((event) => relationOf(event, selected) === "concurrent");
  return concurrent.findLast(({ value }) => rule === "vector" || value < selected.value) ?? concurrent.at(0);
}

/** The events whose label stands below them, because their arrows are above. @param {Counted[]} events @param {string[]} lanes from the top */
export function labelledBelow(events, lanes) {
  const isAbove = (/** @type {Counted} */ first, /** @type {Counted} */ second) =>
    lanes.indexOf(first.who) < lanes.indexOf(second.who);
  const goesUp = (/** @type {Counted} */ send) => {
    const receipts = events.filter(({ sent }) => sent === send);
    return receipts.length > 0 && receipts.every((receipt) => isAbove(receipt, send));
  };
  return new Set(events.filter((event) => (event.sent ? isAbove(event.sent, event) : goesUp(event))));
}

/**
 * The horizontal place of each event: after the one before it in its lane, and after its send.
 * @param {Counted[]} events
 * @param {Set<Counted>} below see `labelledBelow`
 * @param {{ near: number, travel: number, widthOf: (event: Counted) => number }} gaps `widthOf`: of an event's label
 */
export function placesOf(events, below, { near, travel, widthOf }) {
  /** @type {Map<Counted, number>} */
  const places = new Map();
  const placeOf = (/** @type {Counted} */ event) => places.get(event) ?? 0;
  let lastSendPosition = 0; // sends keep the order in which they happened
  for (const event of events) {
    const earlier = [...places.keys()].filter(({ who }) => who === event.who);
    const firstFreePositions = earlier.map(
      (second) =>
        placeOf(second) +
        Math.max(near, below.has(second) === below.has(event) ? (widthOf(second) + widthOf(event)) / 2 : 0),
    );
    const position = Math.max(event.sent ? placeOf(event.sent) + travel : lastSendPosition, ...firstFreePositions);
    if (!event.sent) lastSendPosition = position;
    places.set(event, position);
  }
  return places;
}
