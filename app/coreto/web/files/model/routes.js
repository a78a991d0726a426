// The way of a line between two containers. It runs only in the aisles between the groups, so it crosses no box.
// Lines between the same two kinds of containers share one track in each aisle, and so look like one tree.

/** @typedef {import("./stage.js").Plan} Plan */
/** @typedef {import("./stage.js").Box} Box */
/** @typedef {import("./stage.js").Point} Point */
/** @typedef {Plan["frames"][number]} Frame */

const CLEAR = 0.25; // rem between a line and a box or a group
const TRACK = 0.45; // between two tracks, if there is room

/** @param {Box} box @param {number} side -1: left, 1: right */
const edge = (box, side) => box.x + (side * box.width) / 2;

/** @param {Plan} plan @param {Box} box */
const frameOf = (plan, box) => /** @type {Frame} */ (plan.frames.find((frame) => Math.abs(frame.x - box.x) < frame.width / 2 && Math.abs(frame.y - box.y) < frame.height / 2));

/** The middle of each column, from left to right. @param {Plan} plan */
const columnsOf = (plan) => [...new Set(plan.frames.map(({ x }) => x))];

/** The x of the track between two groups, in the aisle to the right of a column. @param {Plan} plan @param {number} column @param {Frame} one @param {Frame} other */
function trackOf(plan, column, one, other) {
  const [here, next] = columnsOf(plan).slice(column);
  const inColumn = (/** @type {number} */ x) => plan.frames.filter((frame) => frame.x === x);
  const left = Math.max(...inColumn(here).map((frame) => edge(frame, 1)));
  const right = Math.min(plan.width, next === undefined ? left + 6 * TRACK : Infinity, ...inColumn(next).map((frame) => edge(frame, -1)));
  // From the left: within the column, to its neighbour's groups, and past the neighbour.
  const place = one.x === other.x ? 0 : one.x === here && other.x === next ? 1 + inColumn(here).indexOf(one) + inColumn(next).indexOf(other) : 4;
  return (left + right) / 2 + (place - 2) * Math.min(TRACK, (right - left) / 6);
}

/** The points from a box to a track. A box behind another one is left by the gap below its row. @param {Frame} frame @param {Box} box @param {number} track @param {number} shift up or down @returns {Point[]} */
function exitOf(frame, box, track, shift) {
  const side = Math.sign(track - box.x);
  if (Math.abs(edge(frame, side) - edge(box, side)) < box.width) return [[edge(box, side), box.y + shift], [track, box.y + shift]];
  const bottom = box.y + box.height / 2;
  return [[box.x, bottom], [box.x, bottom + CLEAR], [track, bottom + CLEAR]];
}

/** The height nearest to `wanted` at which a line passes all these groups. @param {Frame[]} between @param {number} wanted */
function passageOf(between, wanted) {
  const isFree = (/** @type {number} */ y) => between.every((frame) => Math.abs(frame.y - y) > frame.height / 2);
  const beside = between.flatMap((frame) => [-1, 1].map((side) => frame.y + side * (frame.height / 2 + 0.8 * CLEAR)));
  const outermost = Math.min(...beside);
  return [wanted, ...beside].filter(isFree).sort((one, other) => Math.abs(one - wanted) - Math.abs(other - wanted))[0] ?? outermost;
}

/** The corners of the line from one container to another. @param {Plan} plan @param {Box} from @param {Box} to @returns {Point[]} */
export function routeOf(plan, from, to) {
  const [one, other] = [frameOf(plan, from), frameOf(plan, to)];
  if (one.x > other.x) return routeOf(plan, to, from).reverse();
  const [first, last] = [one, other].map(({ x }) => columnsOf(plan).indexOf(x));
  const [out, into] = [trackOf(plan, first, one, other), trackOf(plan, Math.max(first, last - 1), one, other)];
  // Lines to an upper and a lower group leave a box at different heights.
  const shift = first === last ? 2 * CLEAR : Math.sign(Math.round(other.y - one.y)) * CLEAR;
  const [begin, end] = [exitOf(one, from, out, shift), exitOf(other, to, into, first === last ? shift : -shift).reverse()];
  if (last - first < 2) return [...begin, ...end];
  const y = passageOf(plan.frames.filter(({ x }) => one.x < x && x < other.x), begin[begin.length - 1][1]);
  return [...begin, [out, y], [into, y], ...end];
}
