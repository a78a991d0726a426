// Counts of unread messages, which may be lower bounds.

const COUNTED_MAX = 99; // the servers stop counting above this

/** Return a count as it is shown, such as "7" or "99+". @param {number} count */
export const countLabel = (count, isLowerBound = false) =>
  isLowerBound || count > COUNTED_MAX ? `${Math.min(count, COUNTED_MAX)}+` : `${count}`;

/** Return the counts of a conversation as they are shown. @param {{ unread?: number, mentions?: number, partial?: boolean }} conversation */
export function countLabels({ unread = 0, mentions = 0, partial = false } = {}) {
  const isLowerBound = partial || unread > COUNTED_MAX;
  return { unread: countLabel(unread, isLowerBound), mentions: countLabel(mentions, isLowerBound) };
}
