// The keys that lead through a lesson. It also keeps a slip of the hand from doing anything.

import { page } from "../frame/app.js";
import { language } from "../texts/catalogue.js";
import { isAlone, learner, player, showsDetails } from "./learner.js";
import { listing } from "./listing.js";
import { back, cardNow, challengeNow, send } from "./presenter.js";

const DOUBLE_PRESS_MS = 1500; // a key that comes this soon after a question appears was meant for the card before it
const LESSON_BUTTONS = ":is(.lesson-card, .lesson-list, .lesson-invite) button";

/** Whether the card waits for a prediction. */
export const isAsking = () => player.phase === "asking";

/** Whether the card has no question of its own, and the next one has: it sets the scene for that. */
export function isPrelude() {
  const [card, next] = player.lesson?.cards.slice(player.shown?.card) ?? [];
  return Boolean(next?.choices.length) && !card.choices.length;
}

export function followingLesson() {
  const lessons = listing[language()];
  const index = lessons.findIndex(({ name }) => name === player.shown?.lesson);
  return index < 0 ? undefined : lessons[index + 1];
}

/** The one next thing. In a class, that includes closing the vote. */
export const goOn = () => send(isAsking() && !isAlone() ? "advance" : "onward", followingLesson()?.name);

/** Whether a key of the frame would act on a control that the card hides, or replace its picture. @param {string} key */
function isHidden(key) {
  if (showsDetails() || (player.ending === "challenge" && !challengeNow()?.moves.length)) return false;
  if (/^[a-z]$/.test(key)) return !page.selected && key !== "q" && key !== "f";
  return /^(\d|end)$/.test(key);
}

/** The choice that a key picks, or -1. The key 3 means the answer "3" before it means the third choice. @param {string} key */
function choiceFor(key) {
  if (!/^\d$/.test(key)) return [..."abcde"].indexOf(key);
  if (showsDetails()) return -1;
  const sameNumber = cardNow()?.choices.findIndex((text) => text.replace(/[`*]|\.$/g, "") === key) ?? -1;
  return sameNumber >= 0 ? sameNumber : Number(key) - 1;
}

/** A clicker sends Page Down and Page Up, or a pair of arrow keys. With the details, ← and → move the timeline. @param {string} key */
function clickerDirection(key) {
  if (["pagedown", "arrowdown"].includes(key) || (key === "arrowright" && !showsDetails())) return 1;
  if (["pageup", "arrowup"].includes(key) || (key === "arrowleft" && !showsDetails())) return -1;
  return 0;
}

/** Whether a key would reveal the answer to a question that nobody has had time to read. @param {string} key */
function isTooSoon(key) {
  const goesOn = key === "n" || key === " " || clickerDirection(key) === 1;
  if (!goesOn || !isAsking() || player.shown?.votes.some(Boolean)) return false;
  return performance.now() < learner.pageShownAt + DOUBLE_PRESS_MS;
}

/** With the details, digits belong to the tab. Space is always the card's, as its button says. @param {string} key */
export function takeKey(key) {
  if (isTooSoon(key)) return true;
  if (isAsking() && isAlone() && choiceFor(key) >= 0) send("predict", choiceFor(key));
  else if (key === "n" || key === " ") goOn();
  else if (clickerDirection(key) === 1) send("forward");
  else if (clickerDirection(key) === -1) back();
  else return isHidden(key);
  return true;
}

/** A lesson's button changes the page, so the second half of a double click would hit something else. */
export function ignoreSecondClicks() {
  let beganOnLesson = false;
  /** @param {MouseEvent} event */
  const onClick = (event) => {
    const target = /** @type {Element} */ (event.target);
    if (event.detail < 2) beganOnLesson = Boolean(target.closest(LESSON_BUTTONS));
    else if (beganOnLesson) {
      event.stopPropagation();
      event.preventDefault();
      target.closest("button")?.blur(); // or Space would press it
    }
  };
  globalThis.document?.addEventListener("click", onClick, true);
}

/** The lesson with which to go on, and where it was left; undefined when all lessons are finished. */
export function bookmark() {
  const { lesson: latest, positions, finished } = listing.progress;
  const lessons = listing[language()];
  const interruptedLesson = [...lessons, ...listing.own].find(
    ({ name, cards }) => name === latest && (!finished.includes(name) || positions[name]?.card < cards.length),
  );
  const lesson = interruptedLesson ?? lessons.find(({ name }) => !finished.includes(name));
  return lesson && { lesson, number: lessons.indexOf(lesson) + 1, card: positions[lesson.name]?.card ?? 0 };
}
