// The screen of a puzzle: its task beside the board. It covers the page, and takes all keys.

import { Icon, Mark } from "../base/icons.js";
import { html, useLayoutEffect, useRef } from "../base/view.js";
import { Legend } from "../board/drawing.js";
import { app, page } from "../frame/app.js";
import { guide } from "../learn/guide.js";
import { boardTexts } from "../texts/board.js";
import { LANGUAGES, language, setLanguage } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { puzzleTexts } from "../texts/puzzles.js";
import {
  closePuzzle,
  gameNow,
  goBackTo,
  isSolved,
  openPuzzle,
  playSolution,
  replayWithRule,
  showHint,
} from "./game.js";
import { Badge } from "./offers.js";
import { MoveButton, Table } from "./table.js";

/** @typedef {{ game: import("./types.js").Game, puzzle: import("./types.js").Puzzle }} Playing */

/** @param {string} key @param {string} label @param {(() => void) | false} action */
const keyButton = (key, label, action, className = "") =>
  html`<button class=${className} data-key=${key} aria-keyshortcuts=${key} disabled=${!action} onClick=${action || undefined}><kbd>${key}</kbd>${label}</button>`;

/** A key presses the button that shows it. No key reaches the page below, where 1 kills a real server. @param {KeyboardEvent} event */
function onKey(event) {
  event.stopPropagation();
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const digit = /^Digit(\d)$/.exec(event.code)?.[1];
  const key = digit ? (event.shiftKey ? "⇧" : "") + digit : event.key.toUpperCase();
  const button = document.querySelector(`.puzzle [data-key="${CSS.escape(key)}"]`);
  if (!(button instanceof HTMLElement)) return;
  event.preventDefault();
  if (!event.repeat || key === "U") button.click();
}

/** Whether every move so far is one of the solution. @param {Playing} playing */
const isOnTrack = ({ game, puzzle }) => game.moves.every((move, index) => move === puzzle.solution[index]);

/** @param {Playing} props */
function Task({ game, puzzle }) {
  const texts = puzzleTexts();
  const harm = game.boards.at(-1)?.harm;
  const rule = html`<div class="puzzle-rule"><h2 class="bad"><${Icon} name="warn" />${texts.ruleOff}</h2><p>${puzzle.rule}</p></div>`;
  if (harm) {
    return html`${rule}<div class="puzzle-box puzzle-won" role="alert"><h2><${Icon} name="ok" />${texts.won}</h2><p>${texts.harms[harm.kind](harm)}</p></div>
      ${keyButton("N", texts.compare, () => replayWithRule(0), "primary")}`;
  }
  const hint = (game.hints - 1) % puzzle.hints.length;
  const solve = () => (game.isPlayingItself ? goBackTo(game.moves.length) : playSolution(puzzle.solution));
  return html`${rule}<div class="puzzle-box"><h2 class="act">${texts.goal}</h2><p><b>${puzzle.goal}</b></p></div><p class="soft">${puzzle.story}</p>
    <div aria-live="polite">${hint >= 0 && html`<p class="notice puzzle-hint"><b>${hint + 1}/${puzzle.hints.length}</b> ${puzzle.hints[hint]}</p>`}</div>
    <details class="puzzle-terms"><summary data-key="G" aria-keyshortcuts="G"><kbd>G</kbd> ${texts.termsTitle}</summary>
      ${texts.terms.map(([term, meaning]) => html`<p><b>${term}:</b> ${meaning}</p>`)}</details>
    <p class="row wrapped puzzle-help">${keyButton("H", game.hints ? texts.otherHint : texts.hint, showHint)}${keyButton("P", game.isPlayingItself ? texts.stop : texts.solution, solve)}</p>`;
}

/** @param {Playing} props */
function Explanation({ game, puzzle }) {
  const texts = puzzleTexts();
  const { puzzles } = guide();
  const next = puzzles[puzzles.indexOf(puzzle) + 1];
  const isReplayOver = game.ruledAt === game.ruled.length - 1;
  return html`<div class="puzzle-rule"><h2 class="ok"><${Icon} name="ok" />${texts.ruleOn}</h2><p>${isReplayOver ? texts.differs(game.ruledAt) : texts.replaying}</p></div>
    ${
      isReplayOver &&
      html`<p class="puzzle-box puzzle-why" role="alert">${puzzle.why}</p>
      ${puzzles.every(({ name }) => isSolved(name)) && html`<p class="ok"><b>${texts.allSolved}</b></p>`}
      ${keyButton("N", next ? texts.next : texts.leave, () => (next ? openPuzzle(next.name) : closePuzzle()), "primary")}
      <p class="row wrapped puzzle-help">${keyButton("R", texts.again, () => goBackTo(0))}</p>`
    }`;
}

/** @param {{ code: import("./types.js").Excerpt, caption: string }} props */
const Code = ({ code, caption }) =>
  html`<figure class="puzzle-code"><figcaption class="row wrapped"><b>${caption}</b><span class="soft end">${code.file}</span></figcaption>
    <pre>${code.lines.map((line, index) => (index === code.marked ? html`<mark>${line}</mark>` : html`<span>${line}</span>`))}</pre></figure>`;

/** What a move was, and what it caused. @param {string} move @param {import("./types.js").Board} board */
function describeMove(move, { notes }) {
  const texts = boardTexts();
  const [verb, firstName, secondName] = move.split(" ");
  return html`<span class="soft">${texts.moved[verb](firstName, secondName)}</span> ${notes.map(({ kind, name, about }) => texts.notes[kind](name, about)).join(" ")}`;
}

/** @param {Playing} playing */
function Play(playing) {
  const texts = puzzleTexts();
  const { game, puzzle } = playing;
  const isRuled = game.ruledAt >= 0;
  const count = isRuled ? game.ruledAt : game.moves.length;
  const board = (isRuled ? game.ruled : game.boards)[count];
  const coaching = !isRuled && isOnTrack(playing) && puzzle.coaching[count];
  const advised = coaching || (game.isPlayingItself && !isRuled) ? puzzle.solution[count] : "";
  const shown = { board, advised, isOpen: !isRuled && !game.isPlayingItself };
  const difference = isRuled && count === game.ruled.length - 1 && puzzle.difference;
  const error = page.contact === "no" ? frameTexts().lostContact : game.error;
  const controls = html`<div class="row wrapped puzzle-controls"><${MoveButton} shown=${shown} move="wait" shortcut="T" look="primary" />
    ${keyButton("U", texts.undo, game.moves.length > 0 && (() => goBackTo(game.moves.length - 1)))}
    ${keyButton("R", texts.again, game.moves.length > 0 && (() => goBackTo(0)))}
    <div class="end"><${Legend} /><small class="soft">${texts.count(count, puzzle.moves_max)}</small></div></div>`;
  return html`<div class="puzzle-task"><${isRuled ? Explanation : Task} ...${playing} /></div>
    <div class="puzzle-play ${isRuled ? "with-rule" : ""}" data-moves=${count}><${Table} key=${game.name + isRuled} shown=${shown} />
      <p class="puzzle-account ${error ? "notice bad" : coaching ? "notice" : difference ? "verdict valid" : ""}" role="status"><span>${error || coaching || difference || (count ? describeMove(game.moves[count - 1], board) : !isRuled && texts.how)}</span></p>
      ${difference ? html`<${Code} code=${game.code} caption=${puzzle.caption} />` : controls}</div>`;
}

export function PuzzleScreen() {
  const ref = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => {
    const opener = /** @type {HTMLElement | null} */ (document.activeElement);
    ref.current?.showModal();
    ref.current?.focus();
    addEventListener("keydown", onKey, true);
    return () => {
      removeEventListener("keydown", onKey, true);
      setTimeout(() => opener?.focus());
    };
  }, []);
  const texts = puzzleTexts();
  const game = gameNow();
  const { puzzles } = guide();
  const puzzle = puzzles.find(({ name }) => name === game?.name);
  /** @param {(typeof LANGUAGES)[0]} lang */
  const switchLanguage = (lang) => {
    setLanguage(lang);
    app.draw();
  };
  return html`<dialog class="puzzle" ref=${ref} tabindex="-1" aria-labelledby="puzzle-title" onClose=${closePuzzle}>
    <div class="row puzzle-head"><${Mark} /><h1 id="puzzle-title">${puzzle?.title ?? texts.title}</h1>
      <nav class="row end" aria-label=${texts.title}>${puzzles.map(({ name, title }) => html`<button title=${title} aria-current=${name === game?.name ? "step" : undefined} onClick=${() => openPuzzle(name)}><${Badge} name=${name} /></button>`)}</nav>
      <span class="either">${LANGUAGES.map((lang) => html`<button aria-pressed=${language() === lang} onClick=${() => switchLanguage(lang)}>${lang.toUpperCase()}</button>`)}</span>
      <button onClick=${closePuzzle}><kbd>Esc</kbd>${texts.leave}</button></div>
    ${puzzle && game?.boards.length ? html`<${Play} game=${game} puzzle=${puzzle} />` : html`<p class="puzzle-task" role="status">${game?.error || texts.loading}</p>`}
  </dialog>`;
}
