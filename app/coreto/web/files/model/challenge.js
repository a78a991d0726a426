// Judges a challenge by what has happened since the attempt began, wherever the learner has typed it.

import { surprisesOf } from "./facts.js";
import { isMessage } from "./log.js";
import { lastOf, nextFault } from "./stretch.js";

/** @typedef {import("./history.js").History} History */
/** @typedef {import("../cards/types.js").Attempt} Attempt */

const MESSAGES_MAX = 20; // the latest ones are judged
const ABOUT_A_MESSAGE = ["stored", "refused", "waiting", "has", "lacks", "disks", "missing"];

/** The messages of people, each with the time of its answer. @param {History} history @param {Pick<Attempt, "began" | "messages">} attempt */
function messagesOf({ writes, refusals }, { began, messages }) {
  const stored = writes.all
    .filter(
      ({ entry, added, committed, isLate }) => added > began && committed < Infinity && !isLate && isMessage(entry),
    )
    .filter(({ entry }) => !/^bot\d+$/.test(entry.user))
    .map(({ entry: { index, user }, committed }) => ({ text: "", code: "", index, user, time: committed }));
  const refused = refusals
    .filter((time) => time > began)
    .map((time) => ({ text: "", code: "no_quorum", index: 0, user: "", time }));
  return [...stored, ...refused, ...messages].sort((first, second) => first.time - second.time).slice(-MESSAGES_MAX);
}

/** A message proves nothing about a fault that begins after it. A repair may be part of the solution. @param {History} history @param {number} moment */
const nextHarm = ({ told }, moment) =>
  nextFault({ told: told.filter(({ event }) => event.on !== false && event.fault !== "restart") }, moment);

/**
 * What speaks against a solution. One message is enough, if the goal held at its answer or before the next fault.
 * @param {Parameters<typeof surprisesOf>[0]} card
 * @param {History} history
 * @param {Pick<Attempt, "began" | "messages">} attempt
 * @param {string[]} moves those in the sandbox of the Lamport tab
 */
export function objectionsTo(card, history, attempt, moves = []) {
  const evidence = { history, began: attempt.began, moves };
  const messages = card.facts.some(({ kind }) => ABOUT_A_MESSAGE.includes(kind)) ? messagesOf(history, attempt) : [];
  for (const message of messages) {
    const endTimes = [message.time, nextFault(history, message.time), nextHarm(history, message.time)];
    const moments = endTimes.map((end) => lastOf(message.time, end));
    if (moments.some((moment) => !surprisesOf(card, { ...evidence, message, at: moment }).length)) return [];
  }
  const message = messages.findLast(({ time }) => nextHarm(history, time) === Infinity);
  return surprisesOf(card, { ...evidence, message });
}
