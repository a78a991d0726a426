// The end of one server's log, put together from the server's reports (`log_changed`).

/** @typedef {import("./types.js").Entry} Entry */
/** @typedef {import("./types.js").Log} Log */

const KEPT_MAX = 150; // entries of each server; in a class, most of them say who has read

/** Whether two entries at one index are the same entry. @param {Entry | undefined} one @param {Entry | undefined} other */
export const isSame = (one, other) => Boolean(one && other && one.epoch === other.epoch && one.owner === other.owner);

/** @param {Log} log @param {number} index @returns {Entry | undefined} */
export const entryAt = (log, index) => log.entries[index - (log.entries[0]?.index ?? 0)];

/** The entries that a report lists. @param {import("./types.js").JournalEvent} report @returns {Entry[]} */
export function entriesOf({ last = 0, entries = [] }) {
  /** @type {[number, string, number, string, string?, string?, number?][]} */
  const rows = entries;
  return rows.map(([epoch, owner, stamp, kind, user = "", topic = "", time = 0], place) => ({ index: last - rows.length + 1 + place, epoch, owner, stamp, kind, user, topic, time }));
}

/** @param {Log | null} before @param {import("./types.js").JournalEvent} report @returns {Log} */
export function logAfter(before, report) {
  const { last = 0, durable = 0, commit = 0, time } = report;
  const listed = entriesOf(report);
  const [first] = listed;
  let kept = before?.entries.filter(({ index }) => index < (first?.index ?? last + 1)) ?? [];
  // Two logs that share an entry are equal before it, and committed entries never change. Other entries may have been replaced.
  const holds = before && first && kept.at(-1)?.index === first.index - 1 && (isSame(entryAt(before, first.index), first) || before.commit >= first.index - 1);
  if (first && !holds) kept = [];
  return { entries: [...kept, ...listed].slice(-KEPT_MAX), last, durable, commit, time };
}
