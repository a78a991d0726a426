// Steps at the presenter's pace: a tab names its steps, and Space goes from one to the next.

import { html } from "../base/view.js";
import { frameTexts } from "../texts/frame.js";
import { app, change, goLive, page } from "./app.js";
import { tabs } from "./registry.js";

/** @typedef {import("./registry.js").Step} Step */

export function offeredTabs() {
  const { name, borrowedTabs } = app.player.history.newest.source;
  return tabs.filter(
    (tab) => ((tab.source ?? "cluster") === name || borrowedTabs.includes(tab.name)) && (tab.isOffered?.() ?? true),
  );
}

/** The chosen tab, or the first one that this journal has data for. */
export const currentTab = () => offeredTabs().find((tab) => tab.name === page.tab) ?? offeredTabs()[0];

/** The step that is shown, or undefined. */
export const currentStep = () => page.walk?.steps[page.walk.place];

/** Hold one of these steps. @param {Step[]} steps @param {number} index */
export function walkTo(steps, index) {
  app.player.goTo(steps[index].time);
  change({ walk: { tab: currentTab().name, steps, place: index }, notice: "" });
}

export const stepsNow = () => page.walk?.steps ?? (page.isScript ? [] : (currentTab().steps?.() ?? []));

/** Begin the steps of the open tab, or go to the next one; after the last, return to the present. Return false if there are none. */
export function nextStep() {
  const steps = stepsNow();
  const index = page.walk ? page.walk.place + 1 : 0;
  if (index < steps.length) walkTo(steps, index);
  else if (page.walk && page.isLive) goLive();
  else change({ walk: null });
  return steps.length > 0;
}

export function previousStep() {
  if (page.walk?.place) walkTo(page.walk.steps, page.walk.place - 1);
}

/** The button for Space. `begin`: what the steps will show. @param {{ begin: string }} props */
export function NextButton({ begin }) {
  const steps = stepsNow();
  if (!steps.length) return null;
  const texts = frameTexts().walk;
  const lastLabel = page.isLive ? texts.live : texts.done;
  let label = begin;
  if (page.walk) label = page.walk.place + 1 < steps.length ? texts.next : lastLabel;
  return html`<button class="primary next" title=${label} onClick=${nextStep}><kbd>${texts.space}</kbd><span>${label}</span></button>`;
}

/** @type {Record<string, string>} */
const PHASE_SIGNS = { done: "✓", skipped: "–" };

/**
 * A row of numbered phases. Without `marks`, those before `now` (from 1) are done.
 * @param {{ names: string[], now: number, marks?: string[], skipped?: string }} props `skipped`: the word for that mark
 */
export const Phases = ({ names, now, marks, skipped }) => html`<ol class="phases">
  ${names.map((name, index) => {
    let state = "";
    if (index + 1 < now) state = "done";
    if (index + 1 === now) state = "now";
    state = marks?.[index] ?? state;
    return html`<li class=${state} aria-current=${state === "now" ? "step" : undefined} title=${state === "skipped" ? skipped : undefined}><span><i class="num">${PHASE_SIGNS[state] ?? index + 1}</i><b>${name}</b></span></li>`;
  })}
</ol>`;
