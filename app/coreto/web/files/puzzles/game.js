// The puzzle that this tab plays. Coreto's simulator makes each move, and judges it; the tab only keeps the boards.

import { recall, remember } from "../base/preferences.js";
import { keepInTab, keptInTab } from "../base/tab-storage.js";
import { seeOff } from "../board/drawing.js";
import { listing } from "../cards/listing.js";
import { app, page } from "../frame/app.js";
import { language } from "../texts/catalogue.js";

/** @typedef {import("./types.js").Game} Game */

const SOLUTION_MS = 1600; // between two moves of a solution
const REPLAY_MS = 900; // between two moves with the rule on
const REPLAY_MS_MAX = 9000; // for all of them

/** Replaced at each change, so that an answer to an earlier state is recognised. @type {Game | null} */
let game = null;
/** The state for which a move is under way. @type {Game | null} */
let pendingGame = null;
let timer = 0;

export const gameNow = () => game;

/** The data folder remembers for its owner, and a guest's browser for the guest. @param {string} name */
export const isSolved = (name) =>
  ownsFolder() ? listing.progress.solved.includes(`puzzle/${name}`) : Boolean(recall(`puzzle/${name}`));

const ownsFolder = () => page.right === "teach" && page.isLive && page.state.source.hasChat;

/** @param {string} name */
function markSolved(name) {
  if (!ownsFolder()) return remember(`puzzle/${name}`, "solved");
  listing.progress.solved.push(`puzzle/${name}`);
  app.link.post("solved", { puzzle: name });
}

/** @param {Game | null} newGame */
function show(newGame) {
  clearTimeout(timer);
  game = newGame;
  keepInTab("open puzzle", newGame?.name ?? "");
  if (newGame?.boards.length) {
    const { name, moves, hasRule, isWatched } = newGame;
    keepInTab(`puzzle ${name}`, JSON.stringify({ moves, hasRule, isWatched }));
  }
  app.draw();
}

/** @param {Game} game @param {string[]} moves @param {number} knownBoards */
const requestBoards = ({ name, hasRule }, moves, knownBoards) =>
  app.link.post("lesson", { lang: language(), puzzle: name, has_rule: hasRule, moves, known: knownBoards });

/** @param {string} move */
function animate(move) {
  const [verb, , target] = move.split(" ");
  const letter = document.querySelector(`.letter:has([data-move="${move}"])`);
  if (letter instanceof HTMLElement) seeOff(letter, verb === "deliver" ? target : "");
}

/** Return the new state, unless it failed or is no longer wanted. @param {Game} oldGame @param {string[]} moves @param {boolean} isWatched */
async function advance(oldGame, moves, isWatched) {
  pendingGame = oldGame;
  const answer = await requestBoards(oldGame, moves, oldGame.boards.length);
  const { boards, ruled = [], code = null, error = "", sequel = oldGame.sequel } = answer;
  const isLikeSolution = Boolean(answer.is_like_solution);
  if (game !== oldGame) return null;
  if (error) return void show({ ...oldGame, error, isPlayingItself: false });
  animate(moves.at(-1) ?? "");
  const allBoards = [...oldGame.boards, ...boards];
  show({ ...oldGame, moves, boards: allBoards, ruled, code, error, sequel, isLikeSolution, isWatched });
  return game;
}

const UNDECIDED = { ruled: [], code: null, isLikeSolution: false, ruledAt: -1, isPlayingItself: false, error: "" };

/** @param {string} name @param {string[]} moves */
export function openPuzzle(name, moves = [], hasRule = false, isWatched = false) {
  const newGame = { ...UNDECIDED, name, moves: [], boards: [], hints: 0, sequel: [], hasRule, isWatched };
  show(newGame);
  advance(newGame, moves, isWatched);
}

/** Open a puzzle as this tab left it. @param {string} name */
export function reopenPuzzle(name) {
  const { moves, hasRule, isWatched } = JSON.parse(keptInTab(`puzzle ${name}`) || "{}");
  openPuzzle(name, moves, hasRule, isWatched);
}

export function resumeAfterReload() {
  const name = keptInTab("open puzzle");
  if (name && !game) reopenPuzzle(name);
}

export const closePuzzle = () => show(null);

/** A move is ignored while another is under way: it was chosen on a board that is about to change. @param {string} move */
export async function play(move) {
  if (!game || pendingGame === game) return;
  const newGame = await advance(game, [...game.moves, move], game.isWatched);
  if (newGame?.code && !newGame.isWatched) markSolved(newGame.name);
  app.draw();
}

/** Keep only the first moves. @param {number} count */
export function goBackTo(count) {
  if (!game) return;
  const moves = game.moves.slice(0, count);
  const isWatched = game.isWatched && count > 0; // until no move of the solution is left on the board
  const newGame = { ...game, ...UNDECIDED, moves, isWatched, boards: game.boards.slice(0, count + 1) };
  show(newGame);
  // The simulator cannot go back. It plays these moves again while the player thinks.
  timer = setTimeout(() => requestBoards(newGame, moves, count + 1), 150);
}

export function showHint() {
  if (game) game.hints += 1;
  app.draw();
}

/** Let a game play itself. `keepsMoves`: whether it goes on after the moves that are made already. @param {string[]} moves */
export function playItself(moves, keepsMoves = false) {
  if (!game) return;
  const step = async () => {
    const newGame = game && (await advance(game, moves.slice(0, game.moves.length + 1), true));
    if (!newGame) return;
    if (newGame.moves.length < moves.length) timer = setTimeout(step, SOLUTION_MS);
    else show({ ...newGame, isPlayingItself: false });
  };
  const playedMoves = keepsMoves ? game.moves : [];
  const firstNewMove = moves.findIndex((move, index) => move !== playedMoves[index]);
  goBackTo(Math.max(0, firstNewMove));
  show(game && { ...game, isPlayingItself: true });
  timer = setTimeout(step, SOLUTION_MS);
}

/** Show the winning moves with the rule on, from the board after this many moves. @param {number} moveCount */
export function replayWithRule(moveCount) {
  if (!game) return;
  const { moves, ruled } = game;
  animate(moves[moveCount - 1] ?? "");
  show({ ...game, ruledAt: moveCount });
  const pause = Math.min(REPLAY_MS, REPLAY_MS_MAX / ruled.length);
  if (moveCount + 1 < ruled.length) timer = setTimeout(() => replayWithRule(moveCount + 1), pause);
}

/** Take over the game with the rule on, at the move where the rule has made the difference. */
export function playOnWithRule() {
  if (!game) return;
  const { moves, ruled } = game;
  show({ ...game, ...UNDECIDED, hasRule: true, moves: moves.slice(0, ruled.length - 1), boards: ruled });
}
