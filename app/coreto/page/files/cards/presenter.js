// Presents a lesson: knows the card that is shown, carries out its action, and goes on. Coreto keeps the place and the votes.

import { app, change, page, runCommand } from "../frame/app.js";
import { clusterHistory } from "../frame/stream.js";
import { isCardScript } from "../learn/script.js";
import { castOf } from "../model/cast.js";
import { commonError } from "../model/clocks.js";
import { faultKeys } from "../model/faults.js";
import { health, isPresent, rolesOf, servers, votersOf } from "../model/health.js";
import { language } from "../texts/catalogue.js";
import { afterCommand, clusterNow, isElectionOver, isGone, perform, undoSince, until, waiting } from "./action.js";
import { isAlone, learner } from "./learner.js";
import { pin, showPlain, showQuestion, showResult, tabOf } from "./scene.js";

/** @typedef {import("./types.js").Presented} Presented */

export const presenter = {
  /** The lesson that is presented, by language. @type {Record<string, import("./types.js").Lesson> | null} */
  lesson: null,
  /** @type {Presented | null} */
  shown: null,
  isWorking: false,
  /** The lesson that does not fit the cluster, and why. */
  misfit: { lesson: "", obstacles: /** @type {string[]} */ ([]) },
  /** Whether the lesson has begun, and the cluster is not yet as its plan expects. */
  isPreparing: false,
};

/** @type {Promise<unknown>} */
let latestWork = Promise.resolve();

export const lessonNow = () => (presenter.shown ? presenter.lesson?.[language()] : undefined);

/** The card with the names of this cluster; undefined on the sheet. */
export const cardNow = () => presenter.shown?.texts[language()];

/** Whether the page shows something other than the lesson's cluster or script. */
export const isElsewhere = () => Boolean(page.play) || (page.isScript && !isCardScript());

export const mayPresent = () => page.right === "teach" && page.isLive && !isElsewhere();

/** Whether the card waits for its action, its answer or its check. */
export function isOpen() {
  const card = cardNow();
  return Boolean(card && !presenter.shown?.is_answered && card.action.length + card.choices.length + card.facts.length);
}

export const isSurprised = () => Boolean(presenter.shown?.surprises.length);

/** Whether the class needs the code for phones: to vote, or because the lesson begins. */
export const isInviting = () => !isAlone() && isOpen() && Boolean(cardNow()?.choices.length || !presenter.shown?.card);

/** Whether the card's action must wait. A lesson without roles expects the highest rank to coordinate at its start. */
export function mustWait() {
  const state = clusterNow();
  const highest = Math.max(...votersOf(state).map((name) => state.roles[name]?.rank ?? 0));
  const isReady = health(state).level === "healthy" && state.roles[state.coordinator]?.rank === highest;
  if (isReady || lessonNow()?.format !== 1) presenter.isPreparing = false;
  return presenter.isPreparing && isOpen() && Boolean(cardNow()?.action.length);
}

/** Take the card from Coreto, and go to where it is seen. @param {Presented | null} shown */
export function follow(shown) {
  const before = presenter.shown;
  presenter.shown = shown;
  const placeOf = (/** @type {Presented | null} */ one) => [one?.lesson, one?.card, one?.is_answered].join();
  if (placeOf(shown) !== placeOf(before)) {
    Object.assign(learner, { step: 0, ending: "", hasDetails: false });
    pin(shown);
    showCard();
  }
  app.draw();
}

/** A sandbox and the rule of a count do not depend on the action. @param {import("./types.js").Card} card */
const needsAction = (card) => !card.moves.length && tabOf(card) !== "lamport";

export function showCard() {
  const card = cardNow();
  if (!card || isInviting() || learner.isResuming) showPlain("learn");
  else if (isAlone() && isOpen()) showQuestion(card);
  else if ((isOpen() || isSurprised()) && needsAction(card)) showPlain(tabOf(card));
  else showResult(card);
}

/** @param {Partial<Presented>} wanted @returns {Promise<boolean>} whether Coreto has taken it */
export async function present({ lesson, card, is_answered, outcomes, is_one_each, cast, surprises, acted, is_solved }) {
  const wanted = { lesson, card, is_answered, outcomes, is_one_each, cast, surprises, acted, is_solved };
  const { error } = await app.link.post("present", { ...wanted, is_alone: isAlone() });
  if (error) change({ notice: error });
  return !error;
}

/** Do one thing at a time: a second press must not kill a second server. @param {() => Promise<unknown>} work */
export function working(work) {
  if (presenter.isWorking || !mayPresent()) return;
  presenter.isWorking = true;
  app.draw();
  latestWork = work().finally(() => {
    presenter.isWorking = false;
    app.draw();
  });
}

/** Go to a card, and wait until it comes through the stream, in order with the votes. @param {Partial<Presented>} wanted */
async function goTo(wanted) {
  if (!(await present({ is_one_each: presenter.shown?.is_one_each, ...wanted }))) return;
  await until(() => {
    const { lesson, card, is_answered: isAnswered, cast } = presenter.shown ?? {};
    const hasCast = !wanted.cast || JSON.stringify(cast) === JSON.stringify(wanted.cast);
    return lesson === wanted.lesson && card === wanted.card && isAnswered === Boolean(wanted.is_answered) && hasCast;
  });
}

/** Carry out the card's action and its check, and show the answer or the surprise. */
async function answer() {
  const [{ shown }, card] = [presenter, cardNow()];
  if (!shown || !card) return;
  if (card.action.length && needsAction(card) && !learner.isResuming) showPlain(tabOf(card));
  const acted = clusterHistory().last;
  const seen = await perform(card, shown);
  if (!waiting.isCancelled) await goTo({ ...shown, ...seen, acted, is_answered: true });
}

/** Show a card before its action, with the servers that have its roles now. @param {string} lesson @param {number} place */
export async function open(lesson, place) {
  await goTo({ lesson, card: place, cast: castOf(clusterNow()) });
  const card = cardNow();
  if (!card || card.choices.length) return;
  const isOnlyPicture =
    isAlone() && card.moves.length > 0 && card.action.every((line) => /^\/(show|mostrar) /.test(line));
  if (card.action.length ? isOnlyPicture : card.facts.length) await answer();
}

/** Show another card. One whose action has happened keeps its answer. @param {number} distance */
async function turn(distance) {
  if (!presenter.shown) return;
  const { lesson, card, answered } = presenter.shown;
  const place = card + distance;
  if (answered.includes(place)) await goTo({ lesson, card: place, is_answered: true });
  else if (place >= 0) await open(lesson, place);
}

/** Roles may have changed during the vote. They stay if the class has already removed every server that the card kills. */
async function recast() {
  const [{ shown }, card] = [presenter, cardNow()];
  if (!shown || !card || !(card.action.length || card.facts.length)) return;
  const victims = card.action.flatMap((line) => /^\/(?:kill|matar)\s+(\S+)/.exec(line)?.[1] ?? []);
  if (victims.length && victims.every(isGone)) return;
  if (lessonNow()?.format !== 1) await until(isElectionOver);
  await goTo({ ...shown, cast: castOf(clusterNow()) });
}

/** @param {string} lesson @returns {Promise<string[]>} */
async function obstaclesOf(lesson) {
  const state = clusterNow();
  const programs = [...new Set(["reference", "broker", "proxy", ...rolesOf(state).map(({ name }) => name)])];
  const asked = { lesson, programs, voters: votersOf(state).length, lang: language() };
  const { obstacles, error } = await app.link.post("cards/fit", asked);
  return obstacles ?? [error];
}

/** End all faults. For somebody alone, also set clocks right that an unfinished lesson has left wrong. */
export async function repair() {
  if (health(clusterNow()).level !== "healthy") {
    for (const line of faultKeys(clusterNow()).find(({ key }) => key === "0")?.lines ?? []) await runCommand(line);
    await afterCommand(isElectionOver);
  }
  const clocks = () =>
    servers(clusterNow())
      .filter(isPresent)
      .map(({ name, ahead }) => ({ name, ahead: ahead ?? 0 }));
  const error = isAlone() ? commonError(clocks()) : 0;
  if (!error) return;
  await runCommand(`/skew ${clocks().map(({ name }) => name)} ${Math.round(-error * 1000)}ms`);
  await afterCommand(() => !commonError(clocks()));
}

/** A card relies on what the cards before it did to the cluster, so they are carried out again. @param {number} place */
async function replayUntil(place) {
  while (cardNow() && (presenter.shown?.card ?? place) < place && !waiting.isCancelled) {
    const before = presenter.shown?.card;
    if (isOpen()) await recast().then(answer);
    if (isSurprised()) return;
    await turn(1);
    if (presenter.shown?.card === before) return;
  }
}

/** Check a lesson against the cluster, repair what is broken, and show a card. @param {string} lesson */
export const start = (lesson, isForced = false, place = 0) =>
  working(async () => {
    presenter.misfit = { lesson, obstacles: isForced ? [] : await obstaclesOf(lesson) };
    if (presenter.misfit.obstacles.length) return;
    presenter.isPreparing = true;
    await repair();
    learner.predictions.clear();
    learner.isResuming = place > 0;
    await open(lesson, 0);
    await replayUntil(place).finally(() => (learner.isResuming = false));
    if (place) showCard();
  });

/** Stop waiting for the cluster. The rest of an action is still typed, because it may end a fault. */
async function cancelWork() {
  waiting.isCancelled = true;
  await latestWork.finally(() => (waiting.isCancelled = false));
}

/** A card can be on the screen before the request for it is answered, so the end waits for its turn. */
export async function end(tidyUp = async () => {}) {
  await cancelWork();
  working(() => tidyUp().then(() => present({})));
}

/** Go to the next card, whatever the state of this one. */
export async function skip() {
  const place = presenter.shown?.card;
  await cancelWork();
  if (cardNow() && presenter.shown?.card === place) working(() => turn(1));
}

export const back = () => working(() => turn(-1));

/** Count every vote, or only one from each address. */
export const toggleOneEach = () =>
  working(() => present({ ...presenter.shown, is_one_each: !presenter.shown?.is_one_each }));

/** The one next action: carry the card out, try it again after a surprise, or show the next card. */
export const advance = () =>
  working(async () => {
    const { shown } = presenter;
    if (!shown || !cardNow() || mustWait()) return;
    if (isSurprised()) {
      await undoSince(shown.acted);
      await open(shown.lesson, shown.card);
    } else if (isOpen()) {
      await recast();
      if (!waiting.isCancelled) await answer();
    } else await turn(1);
  });
