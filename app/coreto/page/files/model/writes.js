// What happened to each entry of the log: when it was added, reached each disk, and was committed.

import { entryAt, isSame, logAfter } from "./log-tail.js";

/**
 * @typedef {object} Write
 * @property {import("./types.js").Entry} entry
 * @property {number} added Unix seconds
 * @property {{ name: string, time: number }[]} disks in the order of time
 * @property {number} committed Infinity if it is not committed
 */

const WRITES_MAX = 3000;
const RECENT = 120; // older entries are not updated any more

export class Writes {
  constructor() {
    /** In the order in which they became known. @type {Write[]} */
    this.all = [];
    /** @type {Map<string, import("./types.js").Log>} */
    this.logs = new Map();
  }

  /** @param {import("./types.js").JournalEvent} report a `log_changed` event */
  add(report) {
    const { name, time } = report;
    const before = this.logs.get(name) ?? null;
    if (before && time < before.time) return;
    const log = logAfter(before, report);
    this.logs.set(name, log);
    const recent = this.all.slice(-RECENT);
    for (const entry of log.entries.slice(log.entries.length - (report.entries?.length ?? 0))) {
      if (recent.some((one) => one.entry.index === entry.index && isSame(one.entry, entry))) continue;
      const write = { entry, added: time, disks: [], committed: Infinity };
      recent.push(write);
      this.all.push(write);
    }
    for (const write of recent.filter(({ entry }) => isSame(entryAt(log, entry.index), entry))) {
      const { index } = write.entry;
      write.added = Math.min(write.added, time);
      if (index <= log.commit) write.committed = Math.min(write.committed, time);
      if (index > log.durable || write.disks.some((disk) => disk.name === name)) continue;
      write.disks = [...write.disks, { name, time }].sort((one, other) => one.time - other.time);
    }
    if (this.all.length > 2 * WRITES_MAX) this.all = this.all.slice(-WRITES_MAX);
  }

  /** @param {number} moment */
  until(moment) {
    return this.all.filter(({ added }) => added <= moment);
  }
}
