// What there is to learn, as Coreto lists it in the current language.

import { app } from "../frame/app.js";
import { language } from "../texts/catalogue.js";

/**
 * @typedef {{ name: string, title: string, explanation: string, watch: string[], questions: string[], answers: string[] }} Scenario
 * @typedef {{ name: string, title: string, summary: string, rule: string }} Script
 * @typedef {{ scenarios: Scenario[], lessons: Script[], puzzles: import("../puzzles/types.js").Puzzle[], chapters: { name: string, title: string }[], exercises: { name: string, title: string, lesson: string }[] }} Guide
 */

const RETRY_MS = 2000;
/** @type {Guide} */
const EMPTY = { scenarios: [], lessons: [], puzzles: [], chapters: [], exercises: [] };
/** @type {Map<string, Guide>} */
const guides = new Map();

/** @param {string} lang */
async function load(lang) {
  if (!guides.has(lang)) guides.set(lang, EMPTY);
  try {
    const answer = JSON.parse(await app.link.get("/guide", { lang }));
    guides.set(lang, { ...EMPTY, ...answer });
    if (answer.error) setTimeout(() => load(lang), RETRY_MS); // the scripts are missing
    app.draw();
  } catch {
    setTimeout(() => guides.delete(lang), RETRY_MS); // there was no contact
  }
}

/** Empty until Coreto has answered. */
export function guide() {
  if (!guides.has(language())) load(language());
  return guides.get(language()) ?? EMPTY;
}
