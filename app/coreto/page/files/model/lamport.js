// Lamport clocks for a list of events: each counter, each sum, and which events could have caused which.

/**
 * @typedef {object} Happening An event of one person or program. A message is sent before it is received.
 * @property {string} id
 * @property {string} who
 * @property {"send" | "receive" | "local"} type
 * @property {string} message the id of the send, for a receipt
 * @property {string} label
 * @property {number} stamp the Lamport value that the real message carried, or 0
 */

/**
 * @typedef {object} Counts
 * @property {number} before the counter before the event
 * @property {number} came the value in the message, for a receipt
 * @property {number} value the counter after the event
 * @property {string} [shown] what the diagram writes instead of the value
 * @property {Map<string, number>} vector how many events of each lane came before it or are itself
 * @property {Counted | undefined} sent the send, for a receipt
 */

/** @typedef {Happening & Counts} Counted */
/** @typedef {"book" | "course" | "wire"} Rule */

/**
 * Count from 0. By the book, every event adds 1, after taking the maximum if it is a receipt. In the course, only a send
 * adds 1. On the wire, a send has the value that it really carried, and a receipt the least that it can leave behind.
 * @param {Happening[]} happenings
 * @param {Rule} rule
 * @returns {Counted[]}
 */
export function count(happenings, rule) {
  /** @type {Map<string, Counted>} */
  const latest = new Map();
  /** @type {Map<string, Counted>} */
  const sends = new Map();
  return happenings.map((happening) => {
    const { who, type } = happening;
    const previous = latest.get(who);
    const sent = type === "receive" ? sends.get(happening.message) : undefined;
    const [before, came] = [previous?.value ?? 0, sent?.value ?? 0];
    const vector = new Map(previous?.vector);
    for (const [lane, number] of sent?.vector ?? []) vector.set(lane, Math.max(number, vector.get(lane) ?? 0));
    vector.set(who, (vector.get(who) ?? 0) + 1);
    const adds = rule === "book" || type === "send" ? 1 : 0;
    const value = rule === "wire" && type === "send" ? happening.stamp : Math.max(before, came) + adds;
    const counted = { ...happening, before, came, value, vector, sent };
    latest.set(who, counted);
    if (type === "send") sends.set(happening.id, counted);
    return counted;
  });
}

/** Whether `one` happened before `other`, or is it. @param {Counted} one @param {Counted} other */
const leadsTo = (one, other) => (one.vector.get(one.who) ?? 0) <= (other.vector.get(one.who) ?? 0);

/** @param {Counted} event @param {Counted} selected @returns {"selected" | "past" | "future" | "concurrent"} */
export function relationOf(event, selected) {
  if (event === selected) return "selected";
  return leadsTo(event, selected) ? "past" : leadsTo(selected, event) ? "future" : "concurrent";
}

/** An event that is concurrent with the selected one, if possible with a smaller number. @param {Counted[]} events @param {Counted} selected */
export function counterExample(events, selected) {
  const concurrent = events.filter((event) => relationOf(event, selected) === "concurrent");
  return concurrent.findLast(({ value }) => value < selected.value) ?? concurrent.at(0);
}

/** The events whose label stands below them, because their arrows are above. @param {Counted[]} events @param {string[]} lanes from the top */
export function labelledBelow(events, lanes) {
  const isAbove = (/** @type {Counted} */ one, /** @type {Counted} */ other) => lanes.indexOf(one.who) < lanes.indexOf(other.who);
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
  let begun = 0; // sends keep the order in which they happened
  for (const event of events) {
    const earlier = [...places.keys()].filter(({ who }) => who === event.who);
    const free = earlier.map((other) => placeOf(other) + Math.max(near, below.has(other) === below.has(event) ? (widthOf(other) + widthOf(event)) / 2 : 0));
    const place = Math.max(event.sent ? placeOf(event.sent) + travel : begun, ...free);
    if (!event.sent) begun = place;
    places.set(event, place);
  }
  return places;
}
