// The stretch of the journal of which a card's text is true: from its moment until the cluster is changed.

import { isDecided } from "./cast.js";

/** @typedef {import("./history.js").History} History */

const EARLY_SECONDS = 0.5; // the effect of a fault may be reported before the fault
const ROUND_SECONDS = 240; // the Clocks tab soon forgets the round that a card is about

/** When a fault next began or ended; Infinity if none has. @param {Pick<History, "told">} history @param {number} moment */
export const nextFault = ({ told }, moment) =>
  told.find(({ event }) => event.event === "fault_changed" && event.time > moment)?.event.time ?? Infinity;

/** The last moment of a stretch that is surely untouched by its end. @param {number} since @param {number} until */
export const lastOf = (since, until) => Math.max(since, until - EARLY_SECONDS);

/**
 * The moment at which to hold a card's picture, or 0 while the present still belongs to the card.
 * @param {History} history
 * @param {number} moment
 * @param {{ tab: string, action: string[], facts: unknown[] }} card
 */
export function heldMoment(history, moment, { tab, action, facts }) {
  // A card without a check does not wait for the election that its action causes.
  const isComplete = (facts.length > 0 || !action.length) && isDecided(history.stateAt(moment));
  const elections = isComplete ? history.spans.epochs.flatMap(({ since, until }) => [since, until ?? 0]) : [];
  const limit = tab === "clocks" ? moment + ROUND_SECONDS : Infinity;
  const end = Math.min(nextFault(history, moment), limit, ...elections.filter((time) => time > moment));
  return end <= history.last ? lastOf(moment, end) : 0;
}
