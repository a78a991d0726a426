// Presents a lesson: knows the card that is shown, carries out its action, and goes on. Coreto keeps the place and the votes.

import { isCommand, runLine } from "../chat/commands.js";
import { talk } from "../chat/register.js";
import { HOME } from "../chat/talk.js";
import { app, change, goLive, page, runCommand, showTab } from "../frame/app.js";
import { countPeopleByCourse } from "../lenses/lamport.js";
import { roundAt } from "../model/clocks.js";
import { faultKeys } from "../model/faults.js";
import { health, quorum, servers, votersOf } from "../model/health.js";
import { language } from "../texts/catalogue.js";
import { lessonTexts } from "../texts/lessons.js";

/** @typedef {import("./types.js").Presented} Presented */

const SERVERS = ["s1", "s2", "s3"]; // the plans name them
const SETTLE_MS = 15_000; // maximum wait until the servers have reacted to a fault
const FRAMES_LATE = 3; // the frame with a command's event may follow its answer
const LOOK_MS = 100;

export const presenter = {
  /** By language; null until they have come. @type {Record<string, import("./types.js").Lesson[]> | null} */
  lessons: null,
  /** @type {Presented | null} */
  shown: null,
  isWorking: false,
  /** Whether the lesson has begun, and the cluster is not yet as its plan expects. */
  isPreparing: false,
};

let isLoading = false;

export function allLessons() {
  if (!presenter.lessons && !isLoading) {
    isLoading = true;
    app.link.get("cards", {}).then((text) => {
      presenter.lessons = JSON.parse(text || "{}");
      app.draw();
    }, () => (isLoading = false));
  }
  return presenter.lessons?.[language()] ?? [];
}

export const lessonNow = () => (presenter.shown ? allLessons().find(({ name }) => name === presenter.shown?.lesson) : undefined);

/** Undefined on the sheet. */
export const cardNow = () => lessonNow()?.cards[presenter.shown?.card ?? 0];

export const mayPresent = () => page.right === "teach" && page.isLive && !page.play && !page.isScript;

export const hasUsualServers = () => votersOf(app.player.history.newest).join() === SERVERS.join();

/** Whether the card waits for its action or its answer. */
export const isOpen = () => Boolean(!presenter.shown?.is_answered && (cardNow()?.action.length || cardNow()?.choices.length));

/** Whether the card's action must wait for the cluster. */
export function mustWait() {
  const state = app.player.history.newest;
  if (health(state).level === "healthy" && state.coordinator === SERVERS.at(-1)) presenter.isPreparing = false;
  return presenter.isPreparing && isOpen() && Boolean(cardNow()?.action.length);
}

/** Take the card from Coreto, and go to where it is seen. @param {Presented | null} shown */
export function follow(shown) {
  const before = presenter.shown;
  presenter.shown = shown;
  const hasMoved = shown?.lesson !== before?.lesson || shown?.card !== before?.card || shown?.is_answered !== before?.is_answered;
  if (shown && hasMoved && lessonNow()) showLens(cardNow()?.choices.length && !shown.is_answered ? "learn" : (cardNow()?.lens ?? "learn"));
  app.draw();
}

/** @param {string} lens */
function showLens(lens) {
  if (!app.player.live) goLive();
  talk.change({ options: { ...talk.options, byClock: lens === "chat-by-clock" }, sheet: null });
  if (lens.startsWith("chat") && talk.user && talk.place !== HOME) talk.open(HOME);
  if (lens === "lamport-by-course") countPeopleByCourse();
  showTab(lens.split("-")[0]);
}

/** @param {Partial<Presented>} wanted */
async function present({ lesson = "", card = 0, is_answered = false, outcomes = [] }) {
  const answer = await app.link.post("present", { lesson, card, is_answered, outcomes });
  if (answer.error) change({ notice: answer.error });
  else if (!answer.card) follow(null); // any card comes through the stream, in order with the votes
}

/** Do one thing at a time: a second press must not kill a second server. @param {() => Promise<unknown>} work */
async function working(work) {
  if (presenter.isWorking || !mayPresent()) return;
  presenter.isWorking = true;
  app.draw();
  try {
    await work();
  } finally {
    presenter.isWorking = false;
    app.draw();
  }
}

/** Go to a card, and wait until it is shown. @param {Partial<Presented>} wanted */
async function goTo(wanted) {
  await present(wanted);
  await until(() => presenter.shown?.card === wanted.card && presenter.shown?.is_answered === Boolean(wanted.is_answered));
}

/** Repair what is broken, and show the first card. @param {string} lesson */
export const start = (lesson) => working(async () => {
  presenter.isPreparing = true;
  const state = app.player.history.newest;
  if (health(state).level !== "healthy") for (const line of faultKeys(state).find(({ key }) => key === "0")?.lines ?? []) await runCommand(line);
  await goTo({ lesson, card: 0 });
});

export const end = () => working(async () => {
  await present({});
  showLens("learn");
});

/** The card before this one is shown with its answer: its action has happened. */
export const back = () => working(async () => {
  const { lesson, card = 0 } = presenter.shown ?? {};
  if (card > 0) await goTo({ lesson, card: card - 1, is_answered: true });
});

/** Carry out the card's action; after that, show the next card. */
export const advance = () => working(async () => {
  const { shown } = presenter;
  const card = cardNow();
  if (!shown || !card || mustWait()) return;
  if (!isOpen()) return goTo({ lesson: shown.lesson, card: shown.card + 1 });
  showLens(card.lens);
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
    if (line.startsWith("/show ")) await runLine(talk, HOME, line);
    else if (isCommand(line)) {
      if ((await runCommand(line)).error) return null;
      if (line.startsWith("/partition ")) await afterCommand(isDecided);
      if (line.startsWith("/skew ") && lens === "clocks") await afterCommand(hasRound);
    } else {
      await until(isSettled);
      const { error, code } = await talk.write(HOME, line);
      outcomes.push({ text: line, code: error ? code || "unknown" : "" });
    }
  }
  return outcomes;
}

/** A coordinator that has not yet noticed that it is alone would take the message, and its fate would depend on a timer. */
function isSettled() {
  const state = app.player.history.newest;
  return quorum(state).enough || (!state.coordinator && talk.lobby.health === "no_majority");
}

/** Whether the side with a majority has the only coordinator. A message that is sent earlier is repeated, and gets two entries. */
function isDecided() {
  const state = app.player.history.newest;
  const { enough, group } = quorum(state);
  const coordinators = servers(state).filter(({ part }) => part === "coordinator");
  return enough ? coordinators.length === 1 && group.includes(coordinators[0].name) : !coordinators.length;
}

/** Whether the clocks were compared since one of them was turned. */
const hasRound = () => roundAt(app.player.history, app.player.history.last) !== undefined;

/** Wait until the latest command has arrived in the frames, and then for its result. @param {() => boolean} holds */
function afterCommand(holds) {
  const frame = () => app.player.history.frames.at(-1)?.number ?? 0;
  const arrived = frame() + FRAMES_LATE;
  return until(() => frame() >= arrived && holds());
}

/** @param {() => boolean} holds */
async function until(holds) {
  const last = Date.now() + SETTLE_MS;
  while (!holds() && Date.now() < last) await new Promise((done) => setTimeout(done, LOOK_MS));
}
