// The sandbox of the Election tab: the same faults under Bully, and under Coreto's election by majority.
//
// Bully is the textbook's form: an election begins when a server misses its coordinator, or starts again. For Coreto
// this gives only the state after everything has settled; a test compares it with the real servers.

import { majorityOf } from "./cluster.js";

/** @typedef {{ source: string, kind: "ELECTION" | "OK" | "COORDINATOR", targets: { name: string, arrives: boolean }[] }} Sent */
/** @typedef {{ source: string, target: string, kind: Sent["kind"] | "wins", arrives: boolean, followed: Record<string, string> }} Step `followed`: each server's coordinator after it. */
/** @typedef {(source: string, other: string) => boolean} Reaches */

/** From the lowest rank to the highest. */
export const RANKED = ["s1", "s2", "s3"];

/** @param {string} source @param {Sent["kind"]} kind @param {string[]} targets @param {Reaches} reaches @returns {Sent} */
function sent(source, kind, targets, reaches) {
  return { source, kind, targets: targets.map((name) => ({ name, arrives: reaches(source, name) })) };
}

/**
 * Hold Bully's elections until each has a winner.
 * @param {string[]} names
 * @param {string[]} starters
 * @param {Reaches} reaches
 * @returns {Sent[]}
 */
function elect(names, starters, reaches) {
  /** @type {Sent[][]} */
  const [electionMessages, announcements] = [[], []];
  const running = new Set(starters);
  for (const name of running) {
    const rank = names.indexOf(name);
    const lower = names.slice(0, rank);
    const higher = names.slice(rank + 1);
    const answering = higher.filter((other) => reaches(name, other));
    if (higher.length) electionMessages.push(sent(name, "ELECTION", higher, reaches));
    electionMessages.push(...answering.map((other) => sent(other, "OK", [name], reaches)));
    answering.forEach((other) => running.add(other));
    if (answering.length) continue;
    announcements.push(sent(name, "COORDINATOR", lower, reaches));
  }
  return [...electionMessages, ...announcements];
}

/**
 * The state after some moves. `bully` and `majority` give each server's coordinator, or "".
 * @param {string[]} moves `kill s3`, `restart s3`, `cut s3` (from all others), `call s3` (an election), `heal`
 * @param {string[]} names
 */
export function playBoth(moves, names = RANKED) {
  /** @type {Set<string>[]} */
  const [down, cut] = [new Set(), new Set()];
  /** @type {Reaches} */
  const reaches = (source, other) =>
    !down.has(source) && !down.has(other) && (source === other || (!cut.has(source) && !cut.has(other)));
  const bully = Object.fromEntries(names.map((name) => [name, names.at(-1) ?? ""]));
  /** Bully's messages after the last move. @type {Sent[]} */
  let messages = [];
  /** Each server's coordinator before these messages. */
  let before = { ...bully };
  for (const [verb, target] of moves.map((move) => move.split(" "))) {
    if (verb === "kill") down.add(target);
    if (verb === "restart") down.delete(target);
    if (verb === "cut") cut.add(target);
    if (verb === "heal") cut.clear();
    for (const name of down) bully[name] = "";
    const hasLostCoordinator = (/** @type {string} */ name) => !bully[name] || !reaches(name, bully[name]);
    const starters = names.filter(
      (name) => !down.has(name) && (hasLostCoordinator(name) || (verb === "call" && name === target)),
    );
    before = Object.fromEntries(names.map((name) => [name, hasLostCoordinator(name) ? "" : bully[name]]));
    messages = elect(names, starters, reaches);
    for (const { source, targets } of messages.filter(({ kind }) => kind === "COORDINATOR")) {
      bully[source] = source;
      for (const { name, arrives } of targets) if (arrives) bully[name] = source;
    }
  }
  /** @param {string} name */
  const elected = (name) => {
    const group = names.filter((other) => reaches(name, other));
    return group.length >= majorityOf(names.length) ? group[group.length - 1] : "";
  };
  const majority = Object.fromEntries(names.map((name) => [name, elected(name)]));
  return { down, cut, reaches, steps: stepsOf(messages, before), bully, majority };
}

/** One step for each message, and one for each win. @param {Sent[]} messages @param {Record<string, string>} before @returns {Step[]} */
function stepsOf(messages, before) {
  /** @type {Step[]} */
  const steps = [];
  let followed = before;
  for (const { source, kind, targets } of messages) {
    if (kind === "COORDINATOR") {
      followed = { ...followed, [source]: source };
      steps.push({ source, target: source, kind: "wins", arrives: true, followed });
    }
    for (const { name, arrives } of targets) {
      if (kind === "COORDINATOR" && arrives) followed = { ...followed, [name]: source };
      steps.push({ source, target: name, kind, arrives, followed });
    }
  }
  return steps;
}

/** @param {Record<string, string>} followed each server's coordinator */
export const coordinatorsOf = (followed) => Object.keys(followed).filter((name) => followed[name] === name);
