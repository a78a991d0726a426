// Whether the chat works, for a moment that no check describes. A check brings its own words, from
// `commands/cluster/summary.py`; a test keeps these lines equal to those.

import { section } from "./catalogue.js";

/** @typedef {{ count: number | null, total: number, hasLearners: boolean }} Counts */

const en = {
  stored: (/** @type {Counts} */ { count, total, hasLearners }) =>
    total === 1
      ? "The chat works: its only voter is a majority."
      : `The chat works: ${count} of ${total} ${hasLearners ? "voters" : "servers"} ${count === total ? "are responding" : "are a majority"}.`,
  unsent: "The chat works only for Coreto's own clients.",
  misrouted: "Messages sent through the broker are failing.",
  waiting: "The chat is on hold: the servers are electing a coordinator.",
  refused: "The chat has stopped: no quorum.",
  refusedHere: "The chat has stopped here: no quorum.",
  unknown: "The chat's status is unknown.",
};

/** @type {typeof en} */
const pt = {
  stored: ({ count, total, hasLearners }) =>
    total === 1
      ? "O chat funciona: seu único votante já é maioria."
      : `O chat funciona: ${count} de ${total} ${hasLearners ? "votantes" : "servidores"} ${count === total ? "respondem" : "são maioria"}.`,
  unsent: "O chat só funciona para os clientes do Coreto.",
  misrouted: "As mensagens que passam pelo broker estão falhando.",
  waiting: "O chat espera a eleição de um coordenador.",
  refused: "O chat parou: não há quórum.",
  refusedHere: "O chat parou aqui: não há quórum.",
  unknown: "Não se sabe se o chat funciona.",
};

export const summaryTexts = section({ en, pt });
