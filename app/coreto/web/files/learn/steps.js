// Scenarios and scripts as buttons, for the path under Learn.

import { html } from "../base/view.js";
import { page } from "../frame/app.js";
import { learnTexts } from "../texts/learn.js";
import { guide } from "./guide.js";
import { playScenario } from "./scenario.js";
import { openScript } from "./script.js";

export const TOUR = "tour";

/** What this browser may open, scenarios first. */
export function offeredSteps() {
  const { scenarios, lessons: scripts } = guide();
  return [
    ...(page.right === "teach" ? scenarios : []).map(({ name, title }) => ({ name, title, isScript: false })),
    ...scripts.map(({ name, title }) => ({ name, title, isScript: true })),
  ];
}

/** @param {{ names: string[] }} props */
export function Steps({ names }) {
  const { kinds } = learnTexts();
  const offered = offeredSteps();
  const steps = names.flatMap((name) => offered.find((step) => step.name === name) ?? []);
  /** @param {(typeof offered)[0]} step */
  const button = ({ name, title, isScript }) =>
    html`<button data-step=${name} onClick=${() => (isScript ? openScript : playScenario)(name)}>
      ${name !== TOUR && html`<span class="soft">${isScript ? kinds.script : kinds.scenario}</span>`}${title}</button>`;
  return steps.length > 0 && html`<p class="row wrapped path-steps">${steps.map(button)}</p>`;
}
