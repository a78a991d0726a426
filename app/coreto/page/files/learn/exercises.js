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

/** A small button for each exercise, in the row of its lesson. It shows how to begin. @param {{ lesson: string }} props */
export function ExerciseShortcuts({ lesson }) {
  /** @param {{ currentTarget: HTMLElement }} event */
  const unfoldLesson = ({ currentTarget }) => {
    const details = currentTarget.closest("[data-lesson]")?.querySelector("details");
    if (!details) return;
    details.open = true;
    details.querySelector(`[data-exercise="${currentTarget.dataset.offer}"] a`)?.scrollIntoView({ block: "nearest" });
  };
  const exercises = guide().exercises.filter((exercise) => exercise.lesson === lesson);
  return exercises.map(({ name, title }) => {
    const isSolved = listing.progress.solved.includes(SOLVED_PREFIX + name);
    return html`<button class="lesson-extra" data-offer=${name} title=${title} onClick=${unfoldLesson}>
      ${isSolved ? html`<span class="num is-solved">✓</span>` : html`<code aria-hidden="true">.py</code>`}${texts().kind}<span class="unseen">: ${title}</span></button>`;
  });
}
