// The Learn tab: the same path as `coreto learn` (teaching/learning_path.py), and then the manual.

import { html } from "../base/view.js";
import { listing } from "../cards/listing.js";
import { app, page } from "../frame/app.js";
import { addLearnSection, addTab, learnSections } from "../frame/registry.js";
import { language } from "../texts/catalogue.js";
import { learnTexts } from "../texts/learn.js";
import "./script-panels.js";
import { Steps, TOUR, offeredSteps } from "./steps.js";

const Tour = () =>
  offeredSteps().some(({ name }) => name === TOUR) &&
  html`<div class="row wrapped"><h2>${learnTexts().first}</h2><${Steps} names=${[TOUR]} /></div>`;

/** The scenarios and scripts that no lesson names. */
function Further() {
  const texts = learnTexts().further;
  const namesInLessons = [TOUR, ...listing[language()].flatMap(({ further }) => further)];
  const names = offeredSteps().flatMap(({ name }) => (namesInLessons.includes(name) ? [] : [name]));
  return html`<h2>${texts.title}</h2><p class="soft">${texts.help}</p><${Steps} names=${names} />`;
}

function Manual() {
  const texts = learnTexts().reading;
  return html`<div class="row wrapped"><h2>${texts.title}</h2>
    <a href="manual/docs/${language()}/README.md" target="_blank">${texts.all}</a>
    <a href="manual/docs/protocol/starters" target="_blank">${texts.starters}</a></div>`;
}

const Learn = () =>
  html`<h1>${learnTexts().headline}</h1><ol class="path">${learnSections.map(({ View }) => html`<li class="card"><${View} /></li>`)}</ol>`;

addLearnSection({ order: 5, View: Tour });
addLearnSection({ order: 30, View: Further });
addLearnSection({ order: 40, View: Manual });
addTab({
  name: "learn",
  order: 80,
  key: "g",
  label: () => learnTexts().tab,
  isOffered: () => Boolean(app.link) && !page.isScript,
  View: Learn,
});
