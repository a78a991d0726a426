// Pauses between attempts. They are random, so that phones that failed together don't all retry together.

const DOUBLINGS_MAX = 2;

/** @param {number} ms the mean */
export const jittered = (ms) => ms * (0.5 + Math.random());

/** @param {number} firstMs @param {number} failures the number of earlier failures in a row */
export const backoff = (firstMs, failures) => jittered(firstMs * 2 ** Math.min(failures, DOUBLINGS_MAX));
