// The browser's Back button closes a puzzle, goes to the card before, or shows the earlier tab, before it leaves Coreto.

import { isAlone, player } from "../cards/learner.js";
import { back, leave, mayPresent } from "../cards/presenter.js";
import { closePuzzle, gameNow, reopenPuzzle } from "../puzzles/game.js";
import { page, showTab } from "./app.js";

/** @typedef {{ puzzle: string, card: string, tab: string, depth: number }} Entry What an entry of the browser's history shows. */

/** Browsers skip entries that no click or key has caused, so each of those adds at most one. */
let mayAddEntry = false;
let depth = 0;

/** A card chooses its own tab, so inside a lesson the tab does not count. */
function currentView() {
  const { shown, step } = player;
  const card =
    shown && mayPresent() ? [shown.lesson, shown.card, step, player.ending, shown.revealed.length].join() : "";
  return { puzzle: gameNow()?.name ?? "", card, tab: card ? "" : page.tab };
}

/** Call this after each drawing. */
export function recordView() {
  const view = currentView();
  /** @type {Entry | null} */
  const entry = history.state;
  if (entry && entry.puzzle === view.puzzle && entry.card === view.card && entry.tab === view.tab) return;
  if (entry && mayAddEntry) {
    depth += 1;
    history.pushState({ ...view, depth }, "");
  } else history.replaceState({ ...view, depth }, "");
  mayAddEntry = false;
}

/** @param {Entry} entry */
function returnTo(entry) {
  const view = currentView();
  const isBackward = entry.depth < depth;
  depth = entry.depth;
  mayAddEntry = false;
  if (entry.puzzle !== view.puzzle) {
    if (entry.puzzle) reopenPuzzle(entry.puzzle);
    else closePuzzle();
  } else if (!view.card) showTab(entry.tab || "learn");
  else if (isBackward && entry.card) back();
  else if (isBackward && isAlone()) leave(); // with a class, only the lesson's own button ends it
}

export function followBrowserHistory() {
  depth = history.state?.depth ?? 0;
  for (const type of ["click", "keydown"]) addEventListener(type, () => (mayAddEntry = true), true);
  addEventListener("popstate", ({ state }) => state && returnTo(state));
}
