// The logs of all servers side by side: which disks have an entry, and why it is committed or not.

import { hasUnknownVoter, majorityOf, servers, votersOf } from "./cluster.js";
import { entryAt, isSame } from "./log-tail.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {import("./types.js").Entry} Entry */
/** @typedef {import("./types.js").Role} Role */

/**
 * @typedef {object} Standing Where an entry stands.
 * @property {Entry} entry
 * @property {string[]} disks the voters that have reported it on disk
 * @property {number} count how many voters have it on disk: a majority if it is committed, even if their reports are late
 * @property {boolean} isLeast whether more may have it
 * @property {number} voters
 * @property {"committed" | "stream" | "few" | "old" | "unheard" | "replaced"} verdict why it is not committed: it waits for
 *   the stream, is on too few disks, is from an old epoch, the coordinator has not heard from a majority, or another entry has its index
 */

/** The highest index that any server knows to be committed. @param {State} state */
export const commitOf = (state) => Math.max(0, ...servers(state).map(({ log }) => log?.commit ?? 0));

/** Whether the reports so far show an index as committed, and on a majority of the disks. @param {State} state @param {number} index */
export const isReported = (state, index) =>
  commitOf(state) >= index && (state.hasStream || votersOf(state).filter((name) => (state.roles[name]?.log?.durable ?? 0) >= index).length >= majorityOf(votersOf(state).length));

/** A server that is down has only what reached its disk. @param {Role} role */
export const lengthOf = ({ log, life }) => (!log ? 0 : life === "down" ? Math.min(log.last, log.durable) : log.last);

/** The committed entry at an index, if some report has listed it. @param {State} state @param {number} index */
function committedAt(state, index) {
  const knowing = servers(state).flatMap(({ log }) => (log && log.commit >= index ? [entryAt(log, index)] : []));
  return knowing.find(Boolean) ?? (knowing.length ? state.settled?.get(index) : undefined);
}

/** A server that has just started has not seen the first entry of a request, so only others know a repeat. @param {State} state @param {Entry} entry */
const repeatOf = (state, entry) => Object.values(state.roles).map(({ log }) => log && entryAt(log, entry.index)).find((other) => other?.kind === "repeat" && isSame(other, entry));

/** The entry of a server at an index. @param {State} state @param {Role} role @param {number} index */
export function entryOf(state, role, index) {
  if (!role.log || index > lengthOf(role)) return undefined;
  const listed = entryAt(role.log, index);
  if (listed) return repeatOf(state, listed) ?? listed;
  // A later entry of the same epoch came from the same coordinator's log.
  const committed = committedAt(state, index);
  return index <= role.log.commit || isSame(role.log.entries[0], committed) ? committed : undefined;
}

/** The server whose log counts: the running one with the latest epoch of its own. @param {State} state */
export function writerOf(state) {
  const writers = servers(state).filter(({ life, part }) => life !== "down" && (part === "coordinator" || part === "establishing"));
  return writers.sort((one, other) => other.epoch - one.epoch).at(0);
}

/** @param {State} state @param {Entry} entry @returns {Standing} */
export function standingOf(state, entry) {
  const voters = votersOf(state);
  const isOnDisk = (/** @type {Role | undefined} */ role) => role?.log && role.log.durable >= entry.index && isSame(entryOf(state, role, entry.index), entry);
  const disks = voters.filter((name) => isOnDisk(state.roles[name]));
  const committed = committedAt(state, entry.index);
  const standing = { entry, disks, count: disks.length, isLeast: hasUnknownVoter(state), voters: voters.length };
  if (committed && isSame(committed, entry)) {
    const isLate = disks.length < majorityOf(voters.length) && !state.hasStream && !voters.some((name) => state.roles[name]?.hasLostDisk);
    return { ...standing, ...(isLate && { count: majorityOf(voters.length), isLeast: true }), verdict: "committed" };
  }
  // A coordinator that has not heard of the newer epoch still waits for a majority.
  const owner = state.roles[entry.owner];
  if (committed) return { ...standing, verdict: owner?.part === "coordinator" && owner.epoch === entry.epoch ? "few" : "replaced" };
  if (state.hasStream) return { ...standing, verdict: "stream" };
  if (disks.length < majorityOf(voters.length)) return { ...standing, verdict: "few" };
  const writer = writerOf(state);
  return { ...standing, verdict: writer?.name === entry.owner && writer.epoch === entry.epoch ? "unheard" : "old" };
}

/** Whether some disk has an entry, and has not reported it yet. @param {Standing} standing */
export const hasLateReport = ({ disks, count }) => disks.length < count;

/** The entry that an index is about: the committed one, or the writer's, or the one on most disks. @param {State} state @param {number} index */
export function standingAt(state, index) {
  const writer = writerOf(state);
  const chosen = committedAt(state, index) ?? (writer && entryOf(state, writer, index));
  const entries = chosen ? [chosen] : servers(state).flatMap((role) => entryOf(state, role, index) ?? []);
  return entries.map((entry) => standingOf(state, entry)).sort((one, other) => other.disks.length - one.disks.length).at(0);
}

/** Whether an entry is of a folded kind, and nothing about it is open. @param {State} state @param {number} index @param {string[]} kinds */
function isFolded(state, index, kinds) {
  const committed = committedAt(state, index);
  return kinds.includes(committed?.kind ?? "") && servers(state).every((role) => isSame(entryOf(state, role, index) ?? committed, committed));
}

/**
 * The indexes to show: the end of the logs, but with the commit line, and with `wanted` if it is not 0.
 * @param {State} state
 * @param {number} count how many fit
 * @param {number} wanted
 * @param {string[]} foldedKinds entries that get no column, unless there are no others: each phone adds a "place" for each message
 * @returns {{ indexes: number[], older: number, newer: number }} `older` and `newer`: what to want for the page before and after, or 0
 */
export function columnsOf(state, count, wanted, foldedKinds = ["place"]) {
  const commit = commitOf(state);
  const highest = Math.max(0, ...servers(state).map(lengthOf));
  const ends = servers(state).flatMap(({ log }) => log?.entries.map(({ index }) => index) ?? []);
  const known = [...new Set(ends)].filter((index) => index <= highest).sort((one, other) => one - other);
  const unfolded = known.filter((index) => index === wanted || !isFolded(state, index, foldedKinds));
  const all = known.filter((index) => unfolded.includes(index) || (index === commit && !(unfolded[0] < commit)));
  const end = Math.max(count, all.findLastIndex((index) => index <= (wanted || commit + count - 1)) + 1);
  const indexes = all.slice(end - count, end);
  return { indexes, older: end > count ? indexes[0] : 0, newer: end < all.length ? all[Math.min(all.length - 1, end + count - 2)] : 0 };
}

/** Whether an entry is something that a person wrote. @param {Entry} entry */
export const isMessage = ({ kind }) => kind === "publish" || kind === "message";

/** The entry that the headline is about: the first message that waits, or the first entry that does, or the latest message. @param {State} state @param {number[]} indexes */
export function focusOf(state, indexes) {
  const all = indexes.flatMap((index) => standingAt(state, index) ?? []);
  const waiting = all.filter(({ verdict }) => verdict !== "committed");
  return waiting.find(({ entry }) => isMessage(entry)) ?? waiting.find(({ entry }) => entry.user) ?? waiting.at(0) ?? all.findLast(({ entry }) => isMessage(entry)) ?? all.at(-1);
}

/**
 * The steps of an entry: it is added, reaches the first disk and then a majority, is committed, and reaches the last disk.
 * @param {import("./writes.js").Write} write
 * @param {number} voters
 * @returns {{ time: number, phase: number, subject: number }[]}
 */
export function journeyOf({ entry, added, disks, committed }, voters) {
  const majority = disks[majorityOf(voters) - 1]?.time;
  // A follower may report its disk a moment after the coordinator has heard from it.
  const times = [added, disks[0]?.time, majority, Math.max(committed, majority ?? 0), disks.at(-1)?.time];
  const known = [...new Set(times.filter(Number.isFinite))].map(Number).sort((one, other) => one - other);
  return known.map((time, place) => ({ time, phase: place + 1, subject: entry.index }));
}
