// The part of the log that a card shows: its own message stays in view, however much the class writes after it.

import { commitOf, entryOf, standingOf } from "./log.js";

/** @typedef {import("./types.js").Entry} Entry */
/** @typedef {import("./history.js").History} History */
/** @typedef {{ text: string, user: string, index: number }} Stored A message that a card wrote, and that got its ✓. */

/** The first entry of each epoch that had a coordinator. @param {History} history @returns {Entry[]} */
const noopsOf = ({ spans }) =>
  spans.epochs.flatMap(({ key: owner, told: { event } }) =>
    event.index
      ? [{ index: event.index, epoch: event.epoch, owner, kind: "noop", stamp: 0, user: "", topic: "", time: 0 }]
      : [],
  );

/** The entry of a stored message, even if no report has listed it. @param {History} history @param {Stored} message @returns {Entry} */
export function entryOfStored(history, { index, user }) {
  const write = history.writes.all.findLast(({ entry, committed }) => entry.index === index && committed < Infinity);
  const { epoch = 0, owner = "" } = noopsOf(history).findLast((noop) => noop.index < index) ?? {};
  return write?.entry ?? { index, epoch, owner, kind: "publish", stamp: 0, user, topic: "", time: 0 };
}

/**
 * End each log before an entry that will be rolled back. What somebody wrote to a coordinator just as it was cut off
 * would be taken for the card's message.
 * @param {import("./types.js").State} state
 * @param {number[]} indexes
 */
function withoutLostEntries(state, indexes) {
  const roles = { ...state.roles };
  for (const role of Object.values(roles)) {
    const entries = indexes.flatMap((index) => (index <= commitOf(state) && entryOf(state, role, index)) || []);
    const lost = entries.find((entry) => standingOf(state, entry).verdict !== "committed");
    if (lost && role.log) roles[role.name] = { ...role, log: { ...role.log, last: lost.index - 1 } };
  }
  return { ...state, roles };
}

/**
 * The columns for a card: the lesson's latest message, its earlier ones and the noops among them, and as many entries
 * before it as there is room for. The returned state knows these entries even after they have left the logs' ends.
 * @param {History} history
 * @param {import("./types.js").State} state
 * @param {Stored[]} messages of the lesson so far
 * @param {number} count how many columns fit
 * @param {(entry: Entry) => boolean} [isNoise] whether another entry is no use beside them
 */
export function pinnedColumns(history, state, messages, count, isNoise = () => false) {
  const messageEntries = messages.map((message) => entryOfStored(history, message));
  const commit = commitOf(state);
  const first = messageEntries[0]?.index ?? commit;
  const last = messageEntries.at(-1)?.index ?? commit + 1;
  const noops = noopsOf(history).filter(({ index }) => index >= first && index <= commit);
  const latestFirst = (/** @type {Entry} */ left, /** @type {Entry} */ right) => right.index - left.index;
  // An epoch that ended before the lesson's first message would look like an election that the card has caused.
  const epochStart = noopsOf(history).findLast(({ index }) => index < first)?.index ?? 0;
  const earlierEntries = history.writes.all
    .filter(({ entry }) => entry.index >= epochStart)
    .filter(
      ({ entry, committed }) => committed < Infinity && entry.index < last && entry.kind !== "place" && !isNoise(entry),
    )
    .map(({ entry }) => entry);
  const byPriority = [
    ...messageEntries.slice(-1),
    ...[...messageEntries, ...noops].sort(latestFirst),
    ...earlierEntries.sort(latestFirst),
  ];
  /** @type {Map<number, Entry>} */
  const settled = new Map();
  for (const entry of byPriority)
    if (settled.size < count && !settled.has(entry.index)) settled.set(entry.index, entry);
  const indexes = [...settled.keys()].sort((left, right) => left - right);
  return { state: withoutLostEntries({ ...state, settled }, indexes), indexes };
}
