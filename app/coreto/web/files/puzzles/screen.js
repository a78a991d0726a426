// The screen of a puzzle: its task beside the board. It covers the page, and takes all keys.

import { Icon, Mark } from "../base/icons.js";
import { html, useLayoutEffect, useRef } from "../base/view.js";
import { Legend } from "../board/drawing.js";
import { app, page } from "../frame/app.js";
import { guide } from "../learn/guide.js";
import { withEpochNames } from "../model/epoch-names.js";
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
  playItself,
  playOnWithRule,
  replayWithRule,
  showHint,
} from "./game.js";
import { Badge } from "./offers.js";
import { MoveButton, Table } from "./table.js";

/** @typedef {import("./types.js").Board} Board */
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

/** In a narrow window the task is above the board, so the win must bring itself into view. @param {Playing} props */
function Win({ game }) {
  const texts = puzzleTexts();
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => ref.current?.scrollIntoView({ block: "center" }), []);
  const harm = game.boards.at(-1)?.harm;
  return html`<div class="puzzle-box puzzle-won" ref=${ref} role="alert"><h2>${game.isWatched ? texts.watched : html`<${Icon} name="ok" />${texts.won}`}</h2><p>${harm && texts.harms[harm.kind](harm)}</p></div>
    ${keyButton("N", texts.compare, () => replayWithRule(0), "primary")}`;
}

/** @param {Playing} props */
function Task({ game, puzzle }) {
  const texts = puzzleTexts();
  const rule = html`<div class="puzzle-rule"><h2 class="bad"><${Icon} name="warn" />${texts.ruleOff}</h2><p>${puzzle.rule}</p></div>`;
  if (game.boards.at(-1)?.harm) return html`${rule}<${Win} game=${game} />`;
  const hint = (game.hints - 1) % puzzle.hints.length;
  const solve = () => (game.isPlayingItself ? goBackTo(game.moves.length) : playItself(puzzle.solution));
  return html`${rule}<div class="puzzle-box"><h2 class="act">${texts.goal}</h2><p><b>${puzzle.goal}</b></p></div><p class="soft">${puzzle.story}</p>
    <div aria-live="polite">${hint >= 0 && html`<p class="notice puzzle-hint"><b>${hint + 1}/${puzzle.hints.length}</b> ${puzzle.hints[hint]}</p>`}</div>
    <details class="puzzle-terms"><summary data-key="G" aria-keyshortcuts="G"><kbd>G</kbd> ${texts.termsTitle}</summary>
      ${texts.terms.map(([term, meaning]) => html`<p><b>${term}:</b> ${meaning}</p>`)}</details>
    <p class="row wrapped puzzle-help">${keyButton("H", game.hints ? texts.otherHint : texts.hint, showHint)}${keyButton("P", game.isPlayingItself ? texts.stop : texts.solution, solve)}</p>`;
}

/** @param {{ puzzle: import("./types.js").Puzzle }} props */
function NextPuzzleButton({ puzzle }) {
  const texts = puzzleTexts();
  const { puzzles } = guide();
  const next = puzzles[puzzles.indexOf(puzzle) + 1];
  return next ? keyButton("N", texts.next, () => openPuzzle(next.name)) : keyButton("N", texts.leave, closePuzzle);
}

/** @param {Playing} props */
function Explanation({ game, puzzle }) {
  const texts = puzzleTexts();
  const isReplayOver = game.ruledAt === game.ruled.length - 1;
  const rule = html`<div class="puzzle-rule"><h2 class="ok"><${Icon} name="ok" />${texts.ruleOn}</h2><p>${isReplayOver ? texts.differs(game.ruledAt) : texts.replaying}</p></div>`;
  if (!isReplayOver) return rule;
  return html`${rule}<p class="puzzle-box puzzle-why" role="alert">${puzzle.why}</p>
    ${guide().puzzles.every(({ name }) => isSolved(name)) && html`<p class="ok"><b>${texts.allSolved}</b></p>`}
    ${keyButton("O", texts.playOn, playOnWithRule, "primary")}
    <p class="row wrapped puzzle-help"><${NextPuzzleButton} puzzle=${puzzle} />${keyButton("R", texts.again, () => goBackTo(0))}</p>`;
}

/** What has become of ana's messages; "" while only a server of an old epoch could tell. @param {Board} board */
function fateOfMessages({ written, servers }) {
  const texts = puzzleTexts();
  const confirmedTexts = written.filter(([, state]) => state === "confirmed").map(([text]) => text);
  if (!confirmedTexts.length) return texts.unconfirmed;
  const newestEpoch = Math.max(...servers.map(({ epoch }) => epoch));
  const coordinator = servers.find(({ role, epoch }) => role === "coordinator" && epoch === newestEpoch);
  if (!coordinator) return "";
  const shownTexts = confirmedTexts.filter((text) => coordinator.chat.includes(text));
  return shownTexts.map((text) => texts.survives(text, coordinator.name)).join(" ");
}

/** The task while the learner plays on with the rule in force. @param {Playing} props */
function TaskWithRule({ game, puzzle }) {
  const texts = puzzleTexts();
  const fate = fateOfMessages(game.boards[game.boards.length - 1]);
  const watch = () => (game.isPlayingItself ? goBackTo(game.moves.length) : playItself(game.sequel, true));
  return html`<div class="puzzle-rule"><h2 class="ok"><${Icon} name="ok" />${texts.ruleOn}</h2><p>${puzzle.caption}</p></div>
    <p class="puzzle-box">${texts.tryAgain}</p>
    ${game.sequel.length > 0 && keyButton("P", game.isPlayingItself ? texts.stop : texts.watchRest, watch, "primary")}
    <div aria-live="polite">${fate && html`<p class="puzzle-box puzzle-why puzzle-fate">${fate}</p>`}</div>
    <p class="row wrapped puzzle-help"><${NextPuzzleButton} puzzle=${puzzle} />${keyButton("O", texts.switchOff, () => openPuzzle(game.name))}</p>`;
}

/** @param {{ code: import("./types.js").Excerpt, caption: string }} props */
const Code = ({ code, caption }) =>
  html`<figure class="puzzle-code"><figcaption class="row wrapped"><b>${caption}</b><span class="soft end">${code.file}</span></figcaption>
    <pre>${code.lines.map((line, index) => (index === code.marked ? html`<mark>${line}</mark>` : html`<span>${line}</span>`))}</pre></figure>`;

/** @param {Board} board */
const noteSentences = ({ notes }) => notes.map(({ kind, name, about }) => boardTexts().notes[kind](name, about));

/** What a move was, and what it caused. @param {string} move @param {Board} board */
function describeMove(move, board) {
  const [verb, firstName, secondName] = move.split(" ");
  return html`<span class="soft">${boardTexts().moved[verb](firstName, secondName)}</span> ${noteSentences(board).join(" ")}`;
}

/** A sentence for each note of a board, and for each waiting message. @param {Board} board */
function boardSentences(board) {
  const messages = board.messages.map(({ content }) =>
    puzzleTexts().sends(content.source, content.target, boardTexts().says[content.kind](content)),
  );
  return [...noteSentences(board), ...messages];
}

/** What the rule has changed. The puzzle's own sentence is true only of games like its solution. @param {Playing} playing */
function describeDifference({ game, puzzle }) {
  if (game.isLikeSolution) return puzzle.difference;
  const texts = puzzleTexts();
  const withRule = boardSentences(withEpochNames(game.ruled));
  const withoutRule = boardSentences(withEpochNames(game.boards.slice(0, game.ruled.length)));
  const onlyWith = withRule.filter((sentence) => !withoutRule.includes(sentence)).join(" ");
  const onlyWithout = withoutRule.filter((sentence) => !withRule.includes(sentence)).join(" ");
  if (onlyWithout) return `${texts.withoutRule} ${onlyWithout} ${texts.withRule} ${onlyWith || texts.nothingHappens}`;
  return onlyWith ? `${texts.withRule} ${onlyWith} ${texts.withoutRule} ${texts.nothingHappens}` : puzzle.caption;
}

/** The line below the board. @param {Playing & { board: Board, count: number, coaching: string }} props */
function Status({ game, puzzle, board, count, coaching }) {
  const texts = puzzleTexts();
  const isReplay = game.ruledAt >= 0;
  /** @param {string} className @param {unknown} content */
  const line = (className, content) =>
    html`<p class="puzzle-account ${className}" role="status"><span>${content}</span></p>`;
  const error = page.contact === "no" ? frameTexts().lostContact : game.error;
  if (error) return line("notice bad", error);
  if (coaching) return line("notice", coaching);
  if (isReplay && count === game.ruled.length - 1) return line("verdict valid", describeDifference({ game, puzzle }));
  if (!count) return line("", !isReplay && texts.how);
  const move = describeMove(game.moves[count - 1], board);
  const outlook = !isReplay && !game.hasRule && board.outlook;
  if (!outlook) return line("", move);
  return line("notice", html`${move} <b>${texts.outlooks[outlook.kind](outlook.name, outlook.about)}</b>`);
}

/** The move to point at, or "". @param {Playing} playing @param {boolean} isCoached */
function advisedMove({ game, puzzle }, isCoached) {
  if (game.ruledAt >= 0 || !(isCoached || game.isPlayingItself)) return "";
  return (game.hasRule ? game.sequel : puzzle.solution)[game.moves.length] ?? "";
}

/** @param {Playing} playing */
function Play(playing) {
  const texts = puzzleTexts();
  const { game, puzzle } = playing;
  const isReplay = game.ruledAt >= 0;
  const count = isReplay ? game.ruledAt : game.moves.length;
  const board = withEpochNames((isReplay ? game.ruled : game.boards).slice(0, count + 1));
  const coaching = (!isReplay && !game.hasRule && isOnTrack(playing) && puzzle.coaching[count]) || "";
  const shown = { board, advised: advisedMove(playing, Boolean(coaching)), isOpen: !isReplay && !game.isPlayingItself };
  const isAtDifference = isReplay && count === game.ruled.length - 1;
  const controls = html`<div class="row wrapped puzzle-controls"><${MoveButton} shown=${shown} move="wait" shortcut="T" look="primary" />
    ${keyButton("U", texts.undo, game.moves.length > 0 && (() => goBackTo(game.moves.length - 1)))}
    ${keyButton("R", texts.again, game.moves.length > 0 && (() => goBackTo(0)))}
    <div class="end"><${Legend} /><small class="soft">${texts.count(count, puzzle.moves_max)}</small></div></div>`;
  let Panel = game.hasRule ? TaskWithRule : Task;
  if (isReplay) Panel = Explanation;
  return html`<div class="puzzle-task"><${Panel} ...${playing} /></div>
    <div class="puzzle-play ${isReplay ? "with-rule" : ""}" data-moves=${count}><${Table} key=${game.name + (isReplay || game.hasRule)} shown=${shown} />
      <${Status} ...${playing} board=${board} count=${count} coaching=${coaching} />
      ${isAtDifference ? html`<${Code} code=${game.code} caption=${puzzle.caption} />` : controls}</div>`;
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
