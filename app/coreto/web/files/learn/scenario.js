// A scenario or the tour while it plays: what to watch, the questions, and at the end the verdict.

import { html } from "../base/view.js";
import { app, change, page, showTab } from "../frame/app.js";
import { addPanel } from "../frame/registry.js";
import { language } from "../texts/catalogue.js";
import { learnTexts } from "../texts/learn.js";
import { guide } from "./guide.js";

/** The numbers of the answers that have been opened. @type {Set<number>} */
const opened = new Set();

/** Start a scenario; "" returns to the user's own cluster. @param {string} name */
export async function playScenario(name) {
  const { error = "" } = await app.link.post("/play", { name, lang: language() });
  opened.clear();
  showTab("stage");
  change({ notice: error });
}

/** @param {{ lines: string[] }} props */
const Lines = ({ lines }) => html`<ul class="printed">${lines.map((line) => html`<li>${line}</li>`)}</ul>`;

/** @param {{ scenario: import("./guide.js").Scenario }} props */
function Questions({ scenario: { questions, answers } }) {
  const words = learnTexts().scenario;
  const open = (/** @type {number} */ number) => () => {
    opened.add(number);
    app.draw();
  };
  return html`<h3>${words.questions}</h3><ol class="listed">${questions.map((question, number) => html`<li><p>${question}</p>
    ${answers[number] && (opened.has(number) ? html`<p class="answer ok">${answers[number]}</p>` : html`<button onClick=${open(number)}>${words.answer}</button>`)}</li>`)}</ol>`;
}

function Playing() {
  const words = learnTexts().scenario;
  const scenario = guide().scenarios.find(({ name }) => name === page.play);
  const { explained } = page.state;
  const verdict = explained?.verdict ? explained : null;
  return html`<section class="card reader" aria-label=${scenario?.title ?? page.play}><h2>${scenario?.title}</h2>
    ${page.right === "teach" && html`<p class="row wrapped"><button class=${verdict ? "primary" : ""} onClick=${() => playScenario("")}>${words.leave}</button>
      ${verdict && html`<button onClick=${() => playScenario(page.play)}>${words.again}</button>`}</p>`}
    ${verdict && html`<div class="verdict ${verdict.verdict}" role="status"><b>${verdict.title}</b><details><summary>${words.details}</summary><${Lines} lines=${verdict.lines} /></details></div>`}
    ${!page.state.epoch && html`<p>${words.starting}</p>`}
    ${explained && !verdict && html`<h3>${explained.title}</h3><p>${explained.text}</p><${Lines} lines=${explained.lines} />`}
    ${scenario?.watch.length ? html`<h3>${words.watch}</h3><ul class="listed">${scenario.watch.map((text) => html`<li>${text}</li>`)}</ul>` : ""}
    ${scenario?.questions.length ? html`<${Questions} scenario=${scenario} />${verdict && html`<p>${scenario.explanation}</p>`}` : ""}
  </section>`;
}

addPanel({ name: "scenario", place: "side", isShown: () => page.play !== "" && !page.isScript, View: Playing });
