// The places of the roles on the stage, in rem, and the lines between them.

import { detour } from "./detour.js";
import { routeOf } from "./routes.js";
import { isPresent, rolesOf, servers } from "./cluster.js";
import { drawnServers, hasSeveralMachines } from "./machines.js";
import { STREAM } from "./state.js";
import { sortOf, total } from "./traffic.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {{ x: number, y: number, width: number, height: number }} Box its middle and its size */
/** @typedef {{ width: number, height: number, boxes: Map<string, Box>, frames: (Box & { kind: string })[], absent?: Box[] }} Plan */
/** @typedef {[number, number]} Point */

export const CLIENTS = "clients";
const WIDTH_MIN = { three: 28, five: 38, more: 52 }; // by the number of servers
const GAP = 0.5; // between two containers
const [BOX_MIN, BOX_MAX] = [8.5, 13]; // long names are shortened before the stage scrolls
const AISLE = 1.8; // the least room between two kinds of containers
const TITLE = 1.7; // above a group of containers
const LABEL_HEIGHT = 1.2;
const LABEL_SHARES = [0.5, 0.42, 0.58, 0.34, 0.66, 0.26, 0.74, 0.18, 0.82]; // of a line's length, the best first

/** Coreto's own cluster: the servers in an arc, so that a line can be drawn between any of them. @param {State} state @param {number} room @param {number} height @returns {Plan} */
function ownPlan(state, room, height) {
  const all = drawnServers(state);
  const isMany = all.length > 5;
  const width = Math.max(room, isMany ? WIDTH_MIN.more : all.length > 3 ? WIDTH_MIN.five : WIDTH_MIN.three);
  const left = width < 44 ? 3.8 : 0.22 * width;
  /** @type {Map<string, Box>} */
  const boxes = new Map();
  /** @param {string} name @param {number} x @param {number} y */
  const put = (name, x, y) => boxes.set(name, { x, y, width: 7.4, height: 2.8 });
  if (state.roles.broker) put(CLIENTS, 3.8, height / 2);
  if (state.roles.broker) put("broker", left, Math.min(0.2 * height, height / 2 - 4.2));
  if (state.roles.proxy) put("proxy", left, Math.max(0.8 * height, height / 2 + 4.2));
  if (state.roles.reference) put("reference", width - 3.8, 1.9);
  if (state.hasStream) put(STREAM, width - 3.8, height - 1.9);
  const spread = (all.length > 3 || !state.roles.broker ? 2 * (1 - 1 / all.length) : 4 / 3) * Math.PI;
  const [middle, across] = state.roles.broker ? [0.62 * width, Math.min(0.38 * width - 5.6, 0.22 * width, isMany ? 15 : 13)] : [width / 2, Math.min(0.35 * width, 14)];
  const margin = hasSeveralMachines(state) ? 3.3 : 2.8; // a server's machine may be named below it
  all.forEach(({ name }, place) => {
    const angle = all.length === 1 ? Math.PI / 2 : spread * (place / (all.length - 1) - 0.5);
    const y = height / 2 + 0.4 + (all.length === 1 ? 0 : (height / 2 - margin) * Math.sin(angle));
    boxes.set(name, { x: middle + across * Math.cos(angle), y, width: isMany ? 7.2 : 9.2, height: isMany ? 2.8 : 3.5 });
  });
  rolesOf(state).filter(({ name }) => !boxes.has(name)).forEach(({ name }, place) => put(name, 3.8 + 7 * Math.floor(place / 2), place % 2 ? 1.9 : height - 1.9));
  const absent = rolesOf(state).filter((role) => !isPresent(role)).flatMap(({ name }) => boxes.get(name) ?? []);
  return { width, height, boxes, frames: [], absent };
}

/** A tapped system: a column for each kind of container that it has. @param {State} state @param {number} room @param {number} height @param {number} widest of a box @returns {Plan} */
function tappedPlan(state, room, height, widest = BOX_MAX) {
  const named = (/** @type {string} */ kind) => rolesOf(state).filter((role) => role.kind === kind).map(({ name }) => name);
  const columns = [["client"], ["broker", "proxy"], ["server"], ["reference", "unknown"]]
    .map((kinds) => kinds.map((kind) => ({ kind, names: named(kind) })).filter(({ names }) => names.length))
    .filter((groups) => groups.length)
    .map((groups) => groups.map(({ kind, names }) => {
      const free = height / groups.length - TITLE - GAP;
      const tall = kind === "server" && names.length * (3.1 + GAP) <= free ? 3.1 : 1.8;
      const rows = Math.ceil(names.length / Math.ceil(names.length / Math.max(1, Math.floor(free / (tall + GAP)))));
      const wide = Math.min(widest, Math.max(kind === "server" ? 8.6 : 6.4, ...names.map((name) => 0.6 * name.length + 1.2)));
      return { kind, names, rows, tall, wide, width: Math.ceil(names.length / rows) * (wide + GAP) + GAP, height: rows * (tall + GAP) + TITLE };
    }));
  const widths = columns.map((groups) => Math.max(...groups.map((group) => group.width)));
  const used = widths.reduce((sum, one) => sum + one, 0);
  if (used + AISLE * (columns.length - 1) + 0.2 > room && widest > BOX_MIN) return tappedPlan(state, room, height, widest - 0.25);
  const aisle = Math.max(AISLE, (room - used) / (columns.length || 1));
  const margin = Math.max(0.1, (room - used - aisle * (columns.length - 1)) / 2);
  /** @type {Plan} */
  const plan = { width: Math.max(room, used + aisle * (columns.length - 1) + 2 * margin), height, boxes: new Map(), frames: [] };
  columns.forEach((groups, number) => {
    const x = margin + widths.slice(0, number).reduce((sum, one) => sum + one + aisle, 0) + widths[number] / 2;
    groups.forEach(({ kind, names, rows, tall, wide, width, height: high }, level) => {
      const y = (height * (level + 0.5)) / groups.length;
      plan.frames.push({ kind, x, y, width, height: high });
      const [left, top] = [x - width / 2 + GAP + wide / 2, y - high / 2 + TITLE + tall / 2];
      names.forEach((name, place) => plan.boxes.set(name, { x: left + Math.floor(place / rows) * (wide + GAP), y: top + (place % rows) * (tall + GAP), width: wide, height: tall }));
    });
  });
  return plan;
}

/** @param {State} state @param {number} width @param {number} height the room for the stage */
export const planOf = (state, width, height) => (state.source.hasFixedRoles ? ownPlan : tappedPlan)(state, width, height);

/** The corners of the line between two roles; none if one is not on the stage. @param {Plan} plan @param {string[]} ends @returns {Point[]} */
export function cornersOf(plan, ends) {
  const [from, to] = ends.map((name) => plan.boxes.get(name));
  if (!from || !to) return [];
  if (plan.frames.length) return routeOf(plan, from, to);
  const { absent = [] } = plan;
  const isBroken = absent.includes(from) || absent.includes(to);
  return detour([from.x, from.y], [to.x, to.y], isBroken ? [] : absent);
}

/**
 * The box for the label of a line: near its middle, and clear of all other boxes. Undefined if there is no such place.
 * @param {Point} from
 * @param {Point} to
 * @param {number} width of the label
 * @param {Box[]} taken
 * @returns {Box | undefined}
 */
export function labelBox(from, to, width, taken) {
  /** @param {Box} one @param {Box} other */
  const overlap = (one, other) => 2 * Math.abs(one.x - other.x) < one.width + other.width && 2 * Math.abs(one.y - other.y) < one.height + other.height;
  return LABEL_SHARES
    .map((share) => ({ x: from[0] + share * (to[0] - from[0]), y: from[1] + share * (to[1] - from[1]), width: width + GAP, height: LABEL_HEIGHT }))
    .find((box) => !taken.some((other) => overlap(box, other)));
}

/**
 * A line for each pair of roles that exchange messages or will when somebody writes, with the sort of most of them.
 * @param {State} state
 * @param {boolean} hasPlumbing whether heartbeats count; their losses always do
 */
export function linesOf(state, hasPlumbing) {
  /** @type {Map<string, import("./types.js").Flow[]>} */
  const pairs = new Map();
  const isQuiet = (/** @type {import("./types.js").Flow} */ { source, target, kind }) =>
    !hasPlumbing && [source, target].includes(CLIENTS) && sortOf(kind, state.source) === "plumbing";
  const idle = [[CLIENTS, "broker"], [CLIENTS, "proxy"], ...servers(state).filter(({ life }) => life === "up").map(({ name }) => ["proxy", name])];
  for (const ends of state.source.hasFixedRoles ? idle : state.talked.map((key) => key.split("\n"))) pairs.set(ends.sort().join("\n"), []);
  for (const flow of Object.values(state.ways).filter((one) => one.source !== one.target && !isQuiet(one))) {
    const key = [flow.source, flow.target].sort().join("\n");
    pairs.set(key, [...(pairs.get(key) ?? []), flow]);
  }
  return [...pairs].map(([key, flows]) => {
    const shown = flows.filter(({ kind }) => hasPlumbing || sortOf(kind, state.source) !== "plumbing").sort((one, other) => other.rate - one.rate);
    return { ends: key.split("\n"), sort: shown.length ? sortOf(shown[0].kind, state.source) : "plumbing", rate: total(shown).rate, lost: total(flows).lost };
  });
}

/** The roles on each side of a drawn line, or null if one side has none. @param {State} state @param {Plan} plan @param {Point} from @param {Point} to */
export function sidesOf(state, plan, from, to) {
  const isLeft = (/** @type {string} */ name) => {
    const { x = 0, y = 0 } = plan.boxes.get(name) ?? {};
    return (to[0] - from[0]) * (y - from[1]) - (to[1] - from[1]) * (x - from[0]) > 0;
  };
  const names = rolesOf(state).filter(({ kind }) => state.source.canCut(kind)).map(({ name }) => name);
  const sides = [names.filter(isLeft), names.filter((name) => !isLeft(name))];
  return sides.every((side) => side.length) ? sides : null;
}
