// Presents a lesson: knows the card that is shown, carries out its action, and goes on. Coreto keeps the place and the votes.

import { isCommand, runLine } from "../chat/commands.js";
import { talk } from "../chat/register.js";
import { HOME } from "../chat/talk.js";
import { app, change, page, runCommand } from "../frame/app.js";
import { clusterHistory } from "../frame/stream.js";
import { isCardScript } from "../learn/script.js";
import { roundAt } from "../model/clocks.js";
import { faultKeys } from "../model/faults.js";
import { health, quorum, servers, votersOf } from "../model/health.js";
import { isReported } from "../model/log.js";
import { language } from "../texts/catalogue.js";
import { lessonTexts } from "../texts/lessons.js";
import { pin, showPlain, showResult, tabOf } from "./scene.js";

/** @typedef {import("./types.js").Presented} Presented */

const SERVERS = ["s1", "s2", "s3"]; // the plans name them
const SETTLE_MS = 15_000; // maximum wait until the servers have reacted to a fault
const FRAMES_LATE = 3; // the frame with a command's event may follow its answer
const LOOK_MS = 100;

export const presenter = {
  /** The lesson that is presented, by language. @type {Record<string, import("./types.js").Lesson> | null} */
  lesson: null,
  /** @type {Presented | null} */
  shown: null,
  isWorking: false,
  /** Whether the lesson will end as soon as the work is done. */
  isEnding: false,
  /** Whether the lesson has begun, and the cluster is not yet as its plan expects. */
  isPreparing: false,
};

/** @type {Promise<unknown>} */
let latestWork = Promise.resolve();

const clusterNow = () => clusterHistory().newest;

export const lessonNow = () => (presenter.shown ? presenter.lesson?.[language()] : undefined);

/** Undefined on the sheet. */
export const cardNow = () => lessonNow()?.cards[presenter.shown?.card ?? 0];

/** Whether the page shows something other than the lesson's cluster or script. */
export const isElsewhere = () => Boolean(page.play) || (page.isScript && !isCardScript());

export const mayPresent = () => page.right === "teach" && page.isLive && !isElsewhere();

export const hasUsualServers = () => votersOf(clusterNow()).join() === SERVERS.join();

/** Whether the card waits for its action or its answer. */
export const isOpen = () =>
  Boolean(!presenter.shown?.is_answered && (cardNow()?.action.length || cardNow()?.choices.length));

/** Whether the class needs the code for phones: to vote, or because the lesson begins. */
export const isInviting = () => isOpen() && Boolean(cardNow()?.choices.length || !presenter.shown?.card);

/** Whether the card's action must wait for the cluster. */
export function mustWait() {
  const state = clusterNow();
  if (health(state).level === "healthy" && state.coordinator === SERVERS.at(-1)) presenter.isPreparing = false;
  return presenter.isPreparing && isOpen() && Boolean(cardNow()?.action.length);
}

/** Take the card from Coreto, and go to where it is seen. @param {Presented | null} shown */
export function follow(shown) {
  const before = presenter.shown;
  presenter.shown = shown;
  const placeOf = (/** @type {Presented | null} */ one) => [one?.lesson, one?.card, one?.is_answered].join();
  if (placeOf(shown) !== placeOf(before)) {
    pin(shown);
    showCard();
  }
  app.draw();
}

/** A sandbox and the rule of a count do not depend on the action. @param {import("./types.js").Card} card */
const needsAction = (card) => !card.moves.length && tabOf(card) !== "lamport";

export function showCard() {
  const card = cardNow();
  if (!card || isInviting()) showPlain("learn");
  else if (isOpen() && needsAction(card)) showPlain(tabOf(card));
  else showResult(card);
}

/** @param {Partial<Presented>} wanted @returns {Promise<boolean>} whether Coreto has taken it */
async function present({ lesson = "", card = 0, is_answered = false, outcomes = [], is_one_each = false }) {
  const { error } = await app.link.post("present", { lesson, card, is_answered, outcomes, is_one_each });
  if (error) change({ notice: error });
  return !error;
}

/** Do one thing at a time: a second press must not kill a second server. @param {() => Promise<unknown>} work */
function working(work) {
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
  await until(
    () => presenter.shown?.card === wanted.card && presenter.shown?.is_answered === Boolean(wanted.is_answered),
  );
}

/** Repair what is broken, and show the first card. @param {string} lesson */
export const start = (lesson) =>
  working(async () => {
    presenter.isPreparing = true;
    const cures = faultKeys(clusterNow()).find(({ key }) => key === "0")?.lines ?? [];
    if (health(clusterNow()).level !== "healthy") for (const line of cures) await runCommand(line);
    await goTo({ lesson, card: 0 });
  });

/** A card can be on the screen before the request for it is answered, so the end waits for its turn. */
export async function end() {
  presenter.isEnding = true;
  await latestWork.finally(() => present({})).finally(() => (presenter.isEnding = false));
}

/** The card before this one is shown with its answer: its action has happened. */
export const back = () =>
  working(async () => {
    const { lesson, card = 0 } = presenter.shown ?? {};
    if (card > 0) await goTo({ lesson, card: card - 1, is_answered: true });
  });

/** Count every vote, or only one from each address. */
export const toggleOneEach = () =>
  working(() => present({ ...presenter.shown, is_one_each: !presenter.shown?.is_one_each }));

/** Carry out the card's action; after that, show the next card. */
export const advance = () =>
  working(async () => {
    const { shown } = presenter;
    const card = cardNow();
    if (!shown || !card || mustWait()) return;
    if (!isOpen()) return goTo({ lesson: shown.lesson, card: shown.card + 1 });
    if (card.action.length && needsAction(card)) showPlain(tabOf(card));
    const outcomes = await act(card);
    if (outcomes) await goTo({ ...shown, is_answered: true, outcomes });
  });

/** Type the lines of a card. Return what became of its messages, or null if a command was refused. @param {import("./types.js").Card} card */
async function act({ action: lines, lens }) {
  if (!lines.every(isCommand) && !talk.user) {
    const { error } = await talk.enter(lessonTexts().teacher);
    if (error) return change({ notice: error }) ?? null;
  }
  const outcomes = [];
  for (const line of lines) {
    if (!isCommand(line)) {
      outcomes.push(await write(line));
      continue;
    }
    const { command } = await talk.ask("read", { line }); // a lesson may use any name of a command
    if (command === "show") await runLine(talk, HOME, line);
    else if ((await runCommand(line)).error) return null;
    if (command === "partition") await afterCommand(isDecided);
    if (command === "skew" && lens === "clocks") await afterCommand(hasRound);
  }
  return outcomes;
}

/** @param {string} line @returns {Promise<import("./types.js").Outcome>} */
async function write(line) {
  const text = line.replace(/^\/\//, "/");
  await until(isSettled);
  const { error, code, index = 0 } = await talk.write(HOME, text);
  if (index) await until(() => isReported(clusterNow(), index));
  return { text, code: error ? code || "unknown" : "", index, user: talk.user };
}

/** A coordinator that has not yet noticed that it is alone would take the message, and its fate would depend on a timer. */
function isSettled() {
  const state = clusterNow();
  return quorum(state).enough || (!state.coordinator && talk.lobby.health === "no_majority");
}

/** Whether the side with a majority has the only coordinator. A message that is sent earlier is repeated, and gets two entries. */
function isDecided() {
  const state = clusterNow();
  const { enough, group } = quorum(state);
  const coordinators = servers(state).filter(({ part }) => part === "coordinator");
  return enough ? coordinators.length === 1 && group.includes(coordinators[0].name) : !coordinators.length;
}

/** Whether the clocks were compared since one of them was turned. */
const hasRound = () => roundAt(clusterHistory(), clusterHistory().last) !== undefined;

/** Wait until the latest command has arrived in the frames, and then for its result. @param {() => boolean} holds */
function afterCommand(holds) {
  const frame = () => clusterHistory().frames.at(-1)?.number ?? 0;
  const arrived = frame() + FRAMES_LATE;
  return until(() => frame() >= arrived && holds());
}

/** @param {() => boolean} holds */
async function until(holds) {
  const last = Date.now() + SETTLE_MS;
  while (!holds() && !presenter.isEnding && Date.now() < last) await new Promise((done) => setTimeout(done, LOOK_MS));
}
