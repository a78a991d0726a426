// Messages: their sorts, and their rates between two roles.

/** @typedef {import("./types.js").Flow} Flow */

const RATE_SECONDS = 1; // the period over which rates are measured

const SORTS = {
  chat: ["requests", "replies", "work", "answers", "publication", "publish", "message"],
  log: ["append", "ack", "fetch", "entries", "mismatch", "forward", "result"],
  election: ["call", "call_answer", "prepare", "promise", "refuse", "announcement", "election"],
};

/**
 * The sort of a message: chat, log, election, or plumbing (heartbeats and the like).
 * @param {string} kind
 * @param {import("./sources.js").Source} source
 */
export function sortOf(kind, source) {
  const sort = Object.entries(SORTS).find(([, kinds]) => kinds.includes(kind))?.[0];
  return sort ?? source.sortOfUnknown(kind);
}

/** The rates after a frame, by sender, receiver and kind. @param {Record<string, Flow>} previousFlows @param {import("./types.js").Frame} frame */
export function flowAfter(previousFlows, frame) {
  /** @type {Record<string, Flow>} */
  const flows = {};
  const since = frame.time - RATE_SECONDS;
  for (const [key, flow] of Object.entries(previousFlows)) {
    const samples = flow.seen[0][0] > since ? flow.seen : flow.seen.filter(([time]) => time > since);
    if (samples.length) flows[key] = samples === flow.seen ? flow : measured(flow, samples);
  }
  for (const [source, target, kind, count, lost, , delay] of frame.ways) {
    const key = `${source}\n${target}\n${kind}`;
    const flow = flows[key] ?? {
      source,
      target,
      kind,
      rate: 0,
      lost: 0,
      delay: previousFlows[key]?.delay ?? 0,
      seen: [],
    };
    if (count || lost) flows[key] = measured(flow, [...flow.seen, [frame.time, count, lost]]);
    if (delay && flows[key]) flows[key] = { ...flows[key], delay };
  }
  return flows;
}

/** @param {Flow} flow @param {number[][]} samples time, messages and losses of each frame @returns {Flow} */
function measured(flow, samples) {
  const perSecond = (/** @type {number} */ column) => samples.reduce((sum, row) => sum + row[column], 0) / RATE_SECONDS;
  return { ...flow, rate: perSecond(1), lost: perSecond(2), seen: samples };
}

/** The sum of all messages from one role to another. @param {Flow[]} flows */
export const total = (flows) => ({
  rate: flows.reduce((sum, flow) => sum + flow.rate, 0),
  lost: flows.reduce((sum, flow) => sum + flow.lost, 0),
  delay: Math.max(0, ...flows.map((flow) => flow.delay)),
});
