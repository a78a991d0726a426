// Pauses between attempts. They are random, so that phones that failed together don't all retry together.

const DOUBLINGS_MAX = 2;

/** @param {number} ms the mean @param {number} spread the largest deviation, as a share of the mean */
export const jittered = (ms, spread = 0.5) => ms * (1 - spread + 2 * spread * Math.random());

/** @param {number} firstMs @param {number} failures the number of earlier failures in a row */
export const backoff = (firstMs, failures) => jittered(firstMs * 2 ** Math.min(failures, DOUBLINGS_MAX));
