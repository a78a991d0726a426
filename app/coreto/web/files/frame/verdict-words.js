// Whether the chat works, in words.

import { language } from "../texts/catalogue.js";
import { summaryTexts } from "../texts/summary.js";
import { servers, votersOf } from "../model/cluster.js";
import { summaryOf } from "../model/health.js";
import { losesPublications } from "../model/inference.js";
import { isLearner } from "../model/machines.js";

/** @typedef {import("../model/types.js").State} State */

/** @param {State} state */
function inferredLine(state) {
  const { writes, contactCount, isSeenFromHere } = summaryOf(state);
  const words = summaryTexts();
  if (writes === "stored") {
    if (losesPublications(state)) return words.unsent;
    const hasLearners = servers(state).some(({ name }) => isLearner(state, name));
    return words.stored({ count: contactCount, total: votersOf(state).length, hasLearners });
  }
  if (isSeenFromHere) return words.refusedHere;
  return words[writes === "slow" ? "unknown" : writes];
}

/**
 * The words of the latest check, which are those of `/status`, unless an event has changed the outcome since.
 * Then, and in a recording without checks, there is only a line.
 * @param {State} state
 * @returns {import("../model/types.js").Verdict}
 */
export function verdictOf(state) {
  const { writes, contactCount } = summaryOf(state);
  const check = state.measured;
  const holds = check?.writes === writes && (check.reachable === contactCount || check.reachable === null);
  return (holds && check.verdict?.[language()]) || { line: inferredLine(state), margin: "", details: [] };
}
