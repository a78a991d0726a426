// The exercises that a lesson offers. The learner solves them in a terminal: the page never accepts code.

import { html } from "../base/view.js";
import { listing } from "../cards/listing.js";
import { language, section } from "../texts/catalogue.js";
import { guide } from "./guide.js";

const SOLVED_PREFIX = "exercise/"; // as in page/teaching/progress.py

const texts = section({
  en: { kind: "exercise", solved: "solved", start: "· begin in a terminal:" },
  pt: { kind: "exercício", solved: "resolvido", start: "· comece em um terminal:" },
});

/** @param {{ lesson: string }} props */
export function ExercisesOf({ lesson }) {
  const exercises = guide().exercises.filter((exercise) => exercise.lesson === lesson);
  return exercises.map(({ name, title }) => {
    const isSolved = listing.progress.solved.includes(SOLVED_PREFIX + name);
    return html`<p class="row wrapped" data-exercise=${name}>
      <span class="soft">${texts().kind}</span>
      <a href="guide/${language()}/${name}" target="_blank">${title}</a>
      ${isSolved && html`<b class="ok">✓ ${texts().solved}</b>`}
      ${!isSolved && html`<span class="soft">${texts().start}</span><code>coreto learn ${name}</code>`}
    </p>`;
  });
}
