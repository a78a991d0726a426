// The state of the Sockets tab: the moves that are shown, and what real sockets did with them.

import { app } from "../frame/app.js";
import { requestIdMistakes } from "../model/request-ids.js";
import { language } from "../texts/catalogue.js";
import { socketTexts } from "../texts/sockets.js";

/** @typedef {import("../cards/types.js").Card} Card */
/** @typedef {import("./types.js").Trace} Trace */

export const MOVES_MAX = 30; // as in teaching/sockets/moves.py

export const sandbox = {
  /** @type {Card | null} */
  card: null,
  isChallenge: false,
  /** Whether the card's question is open. */
  isAsking: false,
  /** @type {string[]} */
  moves: [],
  /** The result of `traced`, which lags behind `moves` while an experiment runs. @type {Trace | null} */
  trace: null,
  /** @type {string[]} */
  traced: [],
  /** How many of the moves the picture had before; the others are animated. */
  known: 0,
  error: "",
};

/** @param {string[]} moves @param {string[]} laterMoves @returns {Promise<{ trace?: Trace, error?: string }>} */
const runExperiment = (moves, laterMoves) => app.link.post("sockets", { moves, later: laterMoves, lang: language() });

/** Run these moves, and draw the result unless others were asked for meanwhile. @param {string[]} moves */
export async function showMoves(moves) {
  const extendsTrace = sandbox.traced.every((move, index) => move === moves[index]);
  Object.assign(sandbox, { moves, error: "" }, extendsTrace ? {} : { trace: null, traced: [] });
  app.draw();
  const { trace = null, error = "" } = await runExperiment(moves, sandbox.card?.moves ?? []);
  if (sandbox.moves !== moves) return;
  Object.assign(sandbox, { trace, error, known: sandbox.traced.length, traced: moves });
  app.draw();
}

/** Show the moves of a card. Without a card, the tab is not offered. @param {Card | null} card */
export function showSockets(card) {
  Object.assign(sandbox, { card, isChallenge: false, isAsking: false });
  if (card) showMoves([...card.moves]);
}

/** Show a challenge, with the moves that the learner has made in it. @param {Card} card @param {string[]} moves */
export function showSocketChallenge(card, moves) {
  Object.assign(sandbox, { card, isChallenge: true, isAsking: false });
  showMoves(moves);
}

/** Show the programs of a card, and the moves before its question. @param {Card} card */
export function showSocketQuestion(card) {
  Object.assign(sandbox, { card, isChallenge: false, isAsking: true });
  showMoves([...(card.before ?? [])]);
}

/**
 * Run the moves of a card, or the learner's moves in a challenge, and return what speaks against the card's check.
 * @param {Card} card
 * @returns {Promise<{ kind: string, text: string }[]>}
 */
export async function socketSurprises({ moves, facts, answer }, isChallenge = false) {
  const { trace, error = "" } = await runExperiment(isChallenge ? sandbox.moves : moves, moves);
  if (!trace) return [{ kind: "error", text: error }];
  const texts = socketTexts();
  const sentences = facts.flatMap(({ kind, value, choice }) => {
    const [name, expectedCount] = value.split(" ");
    const count = trace.programs.find((program) => program.name === name)?.seen[kind]?.length ?? 0;
    const isClaimed = choice === null || choice === answer;
    return isClaimed && count !== Number(expectedCount)
      ? [texts.instead(texts.counts[kind](name), count, expectedCount)]
      : [];
  });
  if (isChallenge && !sentences.length) {
    const { trace: solution = trace } = await runExperiment(moves, moves);
    sentences.push(...requestIdMistakes(trace, solution).map(({ kind, request }) => texts.idMistakes[kind](request)));
  }
  return sentences.length ? [{ kind: "error", text: sentences.slice(0, 2).join(" ") }] : [];
}
