// The buttons that open puzzles: all of them under Learn, and each in its lesson.

import { html } from "../base/view.js";
import { guide } from "../learn/guide.js";
import { puzzleTexts } from "../texts/puzzles.js";
import { isSolved, openPuzzle } from "./game.js";

/** The number of a puzzle, or its ✓. @param {{ name: string }} props */
export function Badge({ name }) {
  const number = guide().puzzles.findIndex((puzzle) => puzzle.name === name) + 1;
  if (!isSolved(name)) return html`<span class="num">${number}</span>`;
  return html`<span class="num is-solved">✓<span class="unseen">${number}, ${puzzleTexts().solved}</span></span>`;
}

/** @param {import("./types.js").Puzzle} puzzle @param {string} kind */
const puzzleButton = ({ name, title }, kind) =>
  html`<button data-puzzle=${name} onClick=${() => openPuzzle(name)}><${Badge} name=${name} />${kind && html`<span class="soft">${kind}</span>`}${title}</button>`;

/** @param {{ lesson: string }} props */
export function PuzzlesOf({ lesson }) {
  const lessonPuzzles = guide().puzzles.filter((puzzle) => puzzle.lesson === lesson);
  return (
    lessonPuzzles.length > 0 &&
    html`<p class="row wrapped puzzle-offers">${lessonPuzzles.map((puzzle) => puzzleButton(puzzle, puzzleTexts().kind))}</p>`
  );
}

/** A small button for each puzzle, in the row of its lesson. @param {{ lesson: string }} props */
export function PuzzleShortcuts({ lesson }) {
  const lessonPuzzles = guide().puzzles.filter((puzzle) => puzzle.lesson === lesson);
  return lessonPuzzles.map(
    ({ name, title }) =>
      html`<button class="lesson-extra" data-offer=${name} title=${title} onClick=${() => openPuzzle(name)}>
        <${Badge} name=${name} />${puzzleTexts().kind}<span class="unseen">: ${title}</span></button>`,
  );
}

export function AllPuzzles() {
  const texts = puzzleTexts();
  return html`<div class="row wrapped"><h2>${texts.title}</h2><p class="soft">${texts.help}</p></div>
    <p class="puzzle-offers all">${guide().puzzles.map((puzzle) => puzzleButton(puzzle, ""))}</p>`;
}
