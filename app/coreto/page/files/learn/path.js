// The Learn tab: one path from the lessons to the manual.

import { html } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { addLearnSection, addTab, learnSections } from "../frame/registry.js";
import { language } from "../texts/catalogue.js";
import { learnTexts } from "../texts/learn.js";
import { guide } from "./guide.js";
import { playScenario } from "./scenario.js";
import { openScript } from "./script.js";
import "./script-panels.js";

const FIRST_SHOWN = 3; // of each list; the others are folded

/** The other sentences would give away the answers to the questions. @param {string} text */
const firstSentence = (text) => text.split(/(?<=[.:]) /)[0].replace(/:$/, ".");

/** @param {{ title: string, help: string, items: { name: string, title: string, text: string }[], open: (name: string) => void }} props */
function Stop({ title, help, items, open }) {
  const list = (/** @type {typeof items} */ some) =>
    html`<ul class="choices-list">${some.map((item) => html`<li><button onClick=${() => open(item.name)}><b>${item.title}</b><span>${item.text}</span></button></li>`)}</ul>`;
  return html`<h2>${title}</h2><p class="soft">${help}</p>${list(items.slice(0, FIRST_SHOWN))}
    ${items.length > FIRST_SHOWN && html`<details><summary>${learnTexts().more(items.length - FIRST_SHOWN)}</summary>${list(items.slice(FIRST_SHOWN))}</details>`}`;
}

const Scripts = () => html`<${Stop} ...${learnTexts().scripts} open=${openScript} items=${guide().lessons.map((one) => ({ ...one, text: firstSentence(one.summary) }))} />`;

const Scenarios = () =>
  page.right === "teach" && guide().scenarios.length > 0 &&
  html`<${Stop} ...${learnTexts().scenarios} open=${playScenario} items=${guide().scenarios.map((one) => ({ ...one, text: firstSentence(one.explanation) }))} />`;

function Reading() {
  const words = learnTexts().reading;
  return html`<h2>${words.title}</h2><p class="soft">${words.help}</p>
    <details><summary>${words.all}</summary><ul class="pages">
      ${guide().chapters.map(({ name, title }) => html`<li><a href="guide/${language()}/${name}" target="_blank">${title}</a></li>`)}</ul></details>`;
}

const Learn = () => html`<h1>${learnTexts().headline}</h1><ol class="path">${learnSections.map(({ View }) => html`<li class="card"><${View} /></li>`)}</ol>`;

addLearnSection({ order: 20, View: Scripts });
addLearnSection({ order: 30, View: Scenarios });
addLearnSection({ order: 40, View: Reading });
addTab({ name: "learn", order: 80, key: "g", label: () => learnTexts().tab, isOffered: () => Boolean(app.link) && !page.isScript, View: Learn });
