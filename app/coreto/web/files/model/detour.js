// Bends a line around boxes. A healthy link that passed behind a stopped server would seem to end there.

/** @typedef {import("./stage.js").Box} Box */
/** @typedef {import("./stage.js").Point} Point */

const CLEARANCE = 0.2; // rem between a line and a box
const BEND_DISTANCE = 0.45; // rem between a bend and its box

/** @param {Point} from @param {Point} to @param {Box} box */
function crosses([fromX, fromY], [toX, toY], { x, y, width, height }) {
  const [across, down] = [toX - fromX, toY - fromY];
  const [reachX, reachY] = [width / 2 + CLEARANCE, height / 2 + CLEARANCE];
  if (Math.abs(fromX + across / 2 - x) > reachX + Math.abs(across) / 2) return false;
  if (Math.abs(fromY + down / 2 - y) > reachY + Math.abs(down) / 2) return false;
  return Math.abs(across * (y - fromY) - down * (x - fromX)) < reachX * Math.abs(down) + reachY * Math.abs(across);
}

/** @param {Box} box @returns {Point[]} */
function bendsAround({ x, y, width, height }) {
  const [reachX, reachY] = [width / 2 + BEND_DISTANCE, height / 2 + BEND_DISTANCE];
  return [x - reachX, x + reachX].flatMap((side) => [
    [side, y - reachY],
    [side, y + reachY],
  ]);
}

/** @param {Point[]} way */
const lengthOf = (way) =>
  way.slice(1).reduce((sum, [x, y], index) => sum + Math.hypot(x - way[index][0], y - way[index][1]), 0);

/**
 * The shortest way with at most two bends that avoids the boxes; a straight line if there is none.
 * @param {Point} from
 * @param {Point} to
 * @param {Box[]} boxes
 * @returns {Point[]}
 */
export function detour(from, to, boxes) {
  /** @param {Point} one @param {Point} other */
  const isFree = (one, other) => !boxes.some((box) => crosses(one, other, box));
  if (isFree(from, to)) return [from, to];
  const bends = boxes.flatMap(bendsAround);
  const [firstBends, lastBends] = [from, to].map((end) => bends.filter((bend) => isFree(end, bend)));
  const ways = firstBends.flatMap((first) =>
    lastBends.filter((last) => isFree(first, last)).map((last) => [...new Set([from, first, last, to])]),
  );
  return ways.sort((one, other) => lengthOf(one) - lengthOf(other))[0] ?? [from, to];
}
