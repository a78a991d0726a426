// Leads somebody alone through a lesson: predictions, the steps of a card, and the pages after the last card.

import { app, page } from "../frame/app.js";
import { stepsNow, walkTo } from "../frame/walk.js";
import { language } from "../texts/catalogue.js";
import { attempt, beginChallenge, checkChallenge, leaveChallenge } from "./challenge.js";
import { learner } from "./learner.js";
import { listing } from "./listing.js";
import { advance, back, cardNow, end, isOpen, isSurprised, lessonNow } from "./presenter.js";
import { presenter, showCard, start, working } from "./presenter.js";

/** @typedef {import("./learner.js").Ending} Ending */

/** Whether the card waits for a prediction. */
export const isAsking = () => isOpen() && Boolean(cardNow()?.choices.length);

/** @param {number} choice */
export function predict(choice) {
  if (!presenter.shown || presenter.isWorking) return;
  learner.predictions.set(presenter.shown.card, choice);
  advance();
}

export const hasMoreSteps = () => !isOpen() && !isSurprised() && learner.step < (cardNow()?.steps.length ?? 0);

/** Show a step of the card, and the same phase in its lens. @param {number} step */
function showStep(step) {
  learner.step = step;
  if (!page.walk || !step) showCard();
  const steps = stepsNow();
  const place = steps.findLastIndex(({ phase }) => phase <= step);
  if (step && place >= 0) walkTo(steps, place);
  app.draw();
}

/** The pages that this lesson has after its last card. @returns {Ending[]} */
export function endings() {
  const { summary = [], challenge, code } = lessonNow() ?? {};
  const offered = { summary: summary.length, challenge, code, sheet: true };
  return /** @type {Ending[]} */ (Object.entries(offered).flatMap(([name, has]) => (has ? [name] : [])));
}

export const endingNow = () => (cardNow() ? "" : learner.ending || endings().find((one) => one !== "challenge"));

/** @param {Ending} ending */
export function showEnding(ending) {
  if (ending === "challenge") return beginChallenge();
  return working(async () => {
    await leaveChallenge();
    learner.ending = ending;
    showCard();
  });
}

/** The ending at this distance from the one that is shown. @param {number} distance */
export const endingAt = (distance) => endings()[endings().findIndex((one) => one === endingNow()) + distance];

export function followingLesson() {
  const all = listing[language()];
  const place = all.findIndex(({ name }) => name === presenter.shown?.lesson);
  return place < 0 ? undefined : all[place + 1];
}

export function leave() {
  return end(leaveChallenge);
}

/** The one next thing. */
export function goOn() {
  if (presenter.isWorking) return;
  const following = followingLesson();
  if (hasMoreSteps()) showStep(learner.step + 1);
  else if (cardNow()) advance();
  else if (endingNow() === "challenge" && !attempt.isSolved) checkChallenge();
  else if (endingAt(1)) showEnding(endingAt(1));
  else if (following) start(following.name);
  else leave();
}

export function goBack() {
  if (cardNow() && learner.step) showStep(learner.step - 1);
  else if (!cardNow() && endingAt(-1)) showEnding(endingAt(-1));
  else back();
}

/** A letter or a digit predicts. Space goes on, but does not pass over a question. @param {string} key */
export function takeKey(key) {
  const choice = key.length === 1 ? Math.max("abcde".indexOf(key), "12345".indexOf(key)) : -1;
  if (isAsking() && choice >= 0) {
    if (choice < (cardNow()?.choices.length ?? 0)) predict(choice);
  } else if (key === " " && learner.hasDetails && page.tab !== "learn") return false;
  else if (key === "n" || key === "pagedown" || (key === " " && !isAsking())) goOn();
  else if (key === "pageup") goBack();
  else return key === " ";
  return true;
}

/** The lesson and the card with which to go on; undefined when all lessons are finished. */
export function bookmark() {
  const { lesson, card, finished } = listing.progress;
  const all = listing[language()];
  const stopped = [...all, ...listing.own].find(({ name, cards }) => name === lesson && card < cards.length);
  const next = stopped ?? all.find(({ name }) => !finished.includes(name));
  return next && { lesson: next, number: all.indexOf(next) + 1, card: stopped ? card : 0 };
}
