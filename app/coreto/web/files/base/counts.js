// Counts of unread messages, which may be lower bounds.

const COUNTED_MAX = 99; // the servers stop counting above this

/** Whether a conversation may have more unread messages than were counted. @param {{ unread?: number, partial?: boolean }} conversation */
export const isUndercounted = ({ unread = 0, partial = false }) => partial || unread > COUNTED_MAX;

/** Return a count as it is shown, such as "7" or "99+". @param {number} count */
export const countLabel = (count, isLowerBound = false) =>
  isLowerBound || count > COUNTED_MAX ? `${Math.min(count, COUNTED_MAX)}+` : `${count}`;

/** Return the counts of a conversation as they are shown. @param {{ unread?: number, mentions?: number, partial?: boolean }} conversation */
export function countLabels({ unread = 0, mentions = 0, partial = false } = {}) {
  const isLowerBound = isUndercounted({ unread, partial });
  return { unread: countLabel(unread, isLowerBound), mentions: countLabel(mentions, isLowerBound) };
}
