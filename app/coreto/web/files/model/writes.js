// What happened to each entry of the log: when it was added, reached each disk, and was committed.

import { logAfter } from "./log-tail.js";

/**
 * @typedef {object} Write
 * @property {import("./types.js").Entry} entry
 * @property {number} added Unix seconds
 * @property {{ name: string, time: number }[]} disks in the order of time
 * @property {number} committed Infinity if it is not committed
 * @property {boolean} [isLate] whether its index was committed before the page learned of it
 */

/** @typedef {{ write: Write, isCommit: boolean, time: number }} Change An entry was added, or committed. */

const WRITES_MAX = 3000;
const PROGRESS_MAX = 20_000; // some minutes of reports from three busy servers

/** @param {import("./types.js").Entry} entry */
export const keyOf = ({ index, epoch, owner }) => `${index} ${epoch} ${owner}`;

export class Writes {
  /** In the order in which they became known. @type {Write[]} */
  all = [];
  /** Only ever appended to, and cut at its start; its times never decrease. @type {Change[]} */
  changes = [];
  /** @type {Map<string, Write>} */
  #known = new Map();
  /** @type {Map<string, import("./types.js").Log>} */
  #logs = new Map();
  /** @type {{ name: string, time: number, last: number, durable: number, commit: number }[]} */
  #progress = [];
  #commit = 0;

  /** @param {import("./types.js").JournalEvent} report a `log_changed` event */
  add(report) {
    const { name, time } = report;
    const previousLog = this.#logs.get(name) ?? null;
    if (previousLog && time < previousLog.time) return;
    const log = logAfter(previousLog, report);
    this.#logs.set(name, log);
    for (const entry of log.entries) {
      if (previousLog && entry.index <= Math.min(previousLog.commit, previousLog.durable)) continue;
      const write = this.#known.get(keyOf(entry)) ?? this.#begin(entry, time);
      write.added = Math.min(write.added, time);
      if (entry.index <= log.commit) {
        if (write.committed === Infinity) this.#note(write, true, time);
        write.committed = Math.min(write.committed, time);
      }
      if (entry.index > log.durable || write.disks.some((disk) => disk.name === name)) continue;
      write.disks = [...write.disks, { name, time }].sort((first, second) => first.time - second.time);
    }
    this.#commit = Math.max(this.#commit, log.commit);
    this.#progress.push({ name, time, last: log.last, durable: log.durable, commit: log.commit });
    this.#forget();
  }

  /** @param {number} moment */
  until(moment) {
    return this.all.filter(({ added }) => added <= moment);
  }

  /**
   * The way of a committed entry, from the lengths of the logs alone: a report lists only the last few entries, so a
   * busy class can hide one from all reports. Undefined if that was too long ago.
   * @param {import("./types.js").Entry} entry
   * @returns {Write | undefined}
   */
  wayOf(entry) {
    const reports = [...this.#progress].sort((first, second) => first.time - second.time);
    const firstReportIndex = reports.findIndex(({ last }) => last >= entry.index);
    if (firstReportIndex < 1) return undefined;
    const stored = reports.filter(({ durable }) => durable >= entry.index);
    const disks = [...new Set(stored.map(({ name }) => name))].flatMap(
      (name) => stored.find((report) => report.name === name) ?? [],
    );
    const committed = reports.find(({ commit }) => commit >= entry.index)?.time ?? Infinity;
    return { entry, added: reports[firstReportIndex].time, disks, committed };
  }

  /** @param {import("./types.js").Entry} entry @param {number} time */
  #begin(entry, time) {
    /** @type {Write} */
    const write = { entry, added: time, disks: [], committed: Infinity, isLate: entry.index <= this.#commit };
    this.#known.set(keyOf(entry), write);
    this.all.push(write);
    this.#note(write, false, time);
    return write;
  }

  /** @param {Write} write @param {boolean} isCommit @param {number} time */
  #note(write, isCommit, time) {
    if (!write.isLate) this.changes.push({ write, isCommit, time: Math.max(time, this.changes.at(-1)?.time ?? 0) });
  }

  #forget() {
    if (this.#progress.length > 2 * PROGRESS_MAX) this.#progress.splice(0, PROGRESS_MAX);
    if (this.changes.length > 4 * WRITES_MAX) this.changes.splice(0, 2 * WRITES_MAX);
    if (this.all.length <= 2 * WRITES_MAX) return;
    for (const { entry } of this.all.splice(0, WRITES_MAX)) this.#known.delete(keyOf(entry));
  }
}
