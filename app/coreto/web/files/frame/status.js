// The sentences with which the tabs describe the whole cluster.

import { servers } from "../model/cluster.js";
import { isStarting, summaryOf } from "../model/health.js";
import { verdictOf } from "./verdict-words.js";
import { timeOfDay } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { app, page } from "./app.js";

/** @typedef {import("../model/types.js").Summary} Summary */

/** Whether the picture only shows how things were when the page lost Coreto. */
export const isStale = () => page.isLive && page.contact === "no" && !page.isScript;

export const staleSentence = () => frameTexts().stale(timeOfDay(app.player.history.last));

/** Whether the chat works, in one line. */
export function summarySentence() {
  const { state } = page;
  const { status } = frameTexts();
  if (isStale()) return staleSentence();
  if (state.explained?.verdict) return status.over;
  if (isStarting(state)) {
    return page.isLive || servers(state).some(({ part }) => part) ? status.forming : status.onlyMessages;
  }
  return page.isScript ? "" : verdictOf(state).line;
}

/** @param {Summary} summary */
function coordinatorSentence({ writes, isSeenFromHere }) {
  const words = frameTexts().status;
  const { coordinator } = page.state;
  if (coordinator && (page.isScript || !["refused", "waiting"].includes(writes))) return words.coordinates(coordinator);
  if (coordinator || ["unknown", "slow"].includes(writes)) return "";
  return isSeenFromHere ? words.noneKnown : words.none;
}

/** What stands behind the line: the margin, who coordinates and who is away, and each cause with its advice. */
export function verdictDetails() {
  const { state } = page;
  if (isStale() || state.explained?.verdict || isStarting(state)) return [];
  const words = frameTexts().status;
  const summary = summaryOf(state);
  /** @param {(role: import("../model/types.js").Role) => boolean} isMeant */
  const names = (isMeant) => servers(state).flatMap((role) => (isMeant(role) ? [role.name] : []));
  const groups = /** @type {const} */ ([
    [words.down, names(({ life }) => life === "down")],
    [words.paused, names(({ life }) => life === "paused")],
    [words.cutOff, summary.cutOff],
    [words.silent, names(({ life, contact }) => life === "unknown" || (life === "up" && contact === "silent"))],
  ]);
  const absences = groups.map(([describe, group]) => (group.length ? describe([...group]) : ""));
  const { margin, details } = verdictOf(state);
  return [margin, coordinatorSentence(summary), ...absences, ...details].filter(Boolean);
}
