// The events that the Lamport lens counts: those of people, from the log, or those of programs, from their messages.

/** @typedef {import("./lamport.js").Happening} Happening */
/** @typedef {import("./writes.js").Write} Write */
/** @typedef {import("./types.js").Entry} Entry */

const ACTS_MAX = 14; // the latest things that people did, or the latest messages of programs
const HOME = "geral"; // the channel that everybody is in after logging in
const ACTS = ["login", "join", "channel", "publish", "message"];

/** The latest items that together name at most so many lanes. @template T @param {T[]} items @param {number} most @param {(item: T) => string[]} namesOf */
function latestOf(items, most, namesOf) {
  /** @type {Set<string>} */
  const lanes = new Set();
  /** @type {T[]} */
  const kept = [];
  for (const item of items.slice(-10 * ACTS_MAX).reverse()) {
    if (kept.length === ACTS_MAX || new Set([...lanes, ...namesOf(item)]).size > most) continue;
    namesOf(item).forEach((name) => lanes.add(name));
    kept.unshift(item);
  }
  return { kept, lanes: [...lanes] };
}

/** Who is in which channel, as far as these entries tell. @param {Set<string>} members @param {Entry} entry */
function noteMembership(members, { kind, user, topic }) {
  if (kind === "login") members.add(`${HOME} ${user}`);
  if (kind === "leave") members.delete(`${topic} ${user}`);
  else if (["join", "channel", "publish"].includes(kind)) members.add(`${topic} ${user}`);
}

/** @param {{ time: number, happening: Happening }[]} timed */
const inOrderOfTime = (timed) => timed.sort((one, other) => one.time - other.time).map(({ happening }) => happening);

/**
 * A message is sent when it enters the log. When it is committed, its receiver gets it, or everybody else in its channel.
 * @param {Write[]} writes up to `moment`
 * @param {{ since: number, moment: number, most: number, labelOf: (entry: Entry) => string }} options `most`: the maximum of lanes
 */
export function ofPeople(writes, { since, moment, most, labelOf }) {
  const isAct = (/** @type {Write} */ { entry, added }) =>
    added > since && entry.user !== "" && ACTS.includes(entry.kind) && !(entry.topic === HOME && entry.kind !== "publish");
  const { kept, lanes } = latestOf(writes.filter(isAct), most, ({ entry }) => (entry.kind === "message" ? [entry.user, entry.topic] : [entry.user]));
  /** @type {Set<string>} */
  const members = new Set();
  /** @type {{ time: number, happening: Happening }[]} */
  const timed = [];
  for (const write of writes) {
    const { entry, added, committed } = write;
    noteMembership(members, entry);
    if (!kept.includes(write)) continue;
    const id = `${entry.index} ${entry.epoch} ${entry.owner}`;
    const common = { message: id, label: labelOf(entry), stamp: entry.stamp };
    const isSend = entry.kind === "publish" || entry.kind === "message";
    timed.push({ time: added, happening: { ...common, id, who: entry.user, type: isSend ? "send" : "local" } });
    const gets = (/** @type {string} */ name) => name !== entry.user && (entry.kind === "message" ? name === entry.topic : members.has(`${entry.topic} ${name}`));
    for (const who of isSend && committed <= moment ? lanes.filter(gets) : []) {
      timed.push({ time: committed, happening: { ...common, id: `${id} ${who}`, who, type: "receive" } });
    }
  }
  return inOrderOfTime(timed);
}

/**
 * The latest messages between programs. A publication that several programs get is one send.
 * @param {import("./types.js").Delivery[]} deliveries
 * @param {{ since: number, moment: number, most: number, isLane: (name: string) => boolean }} options `most`: the maximum of lanes
 */
export function ofPrograms(deliveries, { since, moment, most, isLane }) {
  const end = deliveries.findLastIndex(([, , , , received]) => received <= moment) + 1;
  const recent = deliveries.slice(Math.max(0, end - 500), end);
  const known = recent.filter(([source, target, , sent, received]) => sent > since && received <= moment && source !== target && isLane(source) && isLane(target));
  /** @type {Map<string, { time: number, happening: Happening }>} */
  const timed = new Map();
  for (const [source, target, kind, sent, received, stamp] of latestOf(known, most, ([source, target]) => [source, target]).kept) {
    const id = `${source} ${sent} ${stamp}`;
    const common = { message: id, label: kind, stamp };
    timed.set(id, { time: sent, happening: { ...common, id, who: source, type: "send" } });
    timed.set(`${id} ${target}`, { time: received, happening: { ...common, id: `${id} ${target}`, who: target, type: "receive" } });
  }
  return inOrderOfTime([...timed.values()]);
}

/** The messages that were sent by hand and not yet delivered. @param {(Happening & { to?: string })[]} happenings */
export const undelivered = (happenings) => happenings.filter(({ type, id }) => type === "send" && !happenings.some((other) => other.type === "receive" && other.message === id));
