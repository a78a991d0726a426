// Lays out a conversation as rows.

import { isUndercounted } from "../base/counts.js";

/** @typedef {import("./types.js").Row} Row */

/** @param {number} time Unix seconds */
export const dayOf = (time) => new Date(time * 1000).toDateString();

/**
 * A message that was not sent stays where it was written. One that is on its way is last, as it will be in the log.
 * @param {Pick<import("./stretch.js").Stretch, "messages" | "hasOlder" | "hasNewer">} stretch
 * @param {import("./types.js").Unsent[]} unsent
 * @param {{ user: string, ignored: string[], readUntil: number, byClock: boolean, counted?: import("./types.js").Conversation }} reader
 *   `readUntil` is where the unread line goes, and `counted` what the list of conversations shows
 * @returns {Row[]}
 */
export function rowsOf({ messages, hasOlder, hasNewer }, unsent, { user, ignored, readUntil, byClock, counted }) {
  const shown = messages.filter((one) => !ignored.includes(one.user));
  /** @type {{ order: number, time: number, row: Row }[]} */
  const items = shown.map((message) => ({
    order: byClock ? message.time : message.index,
    time: message.time,
    row: { kind: "message", key: `${message.index}`, message },
  }));
  for (const one of unsent) {
    const after = one.state === "failed" ? one.after + 0.5 : Infinity;
    if (hasNewer && after > (messages.at(-1)?.index ?? 0) + 1) continue;
    // One from before this stretch is shown at its start, so that it is never out of reach.
    const order = byClock ? one.time : hasOlder ? Math.max(after, messages[0].index - 0.5) : after;
    items.push({ order, time: one.time, row: { kind: "unsent", key: one.id, unsent: one } });
  }
  items.sort((one, other) => one.order - other.order || 0);
  const unread = byClock ? [] : shown.filter((one) => one.index > readUntil && one.user !== user);
  // The stretch may end before the conversation does. Then the list's count says how many follow the read position.
  const rest = hasNewer ? counted : undefined;
  const count = rest ? unread.filter((one) => one.index <= rest.read).length + rest.unread : unread.length;
  const lacksStart = hasOlder && messages[0]?.index > readUntil;
  const isLowerBound = lacksStart || (rest ? isUndercounted(rest) : hasNewer);
  return items.flatMap(({ time, row }, place) => {
    /** @type {Row[]} */
    const lines = place && dayOf(items[place - 1].time) === dayOf(time) ? [] : [{ kind: "day", key: `day ${row.key}`, time }];
    if (row.key === `${unread[0]?.index}`) lines.push({ kind: "unread", key: "unread", count, isLowerBound });
    return [...lines, row];
  });
}

/** A text without case and accents, for comparing. @param {string} text */
export const folded = (text) => text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();
