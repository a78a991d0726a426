// What only this browser knows of a lesson: a learner's predictions, and how much of a card is unfolded.

import { page } from "../frame/app.js";

/** @typedef {"summary" | "challenge" | "code" | "sheet"} Ending */

export const learner = {
  /** The predicted choice, by the number of the card. @type {Map<number, number>} */
  predictions: new Map(),
  /** The step of the card that is shown, from 1; 0 before the first. */
  step: 0,
  /** The page that is shown after the last card. @type {Ending | ""} */
  ending: "",
  /** Whether the lens shows more than the card is about. */
  hasDetails: false,
  /** Whether the cards before the one at which the learner stopped are being repeated. */
  isResuming: false,
};

/** Whether there is no class: nobody has invited phones. */
export const isAlone = () => page.right === "teach" && !page.here.phone;
