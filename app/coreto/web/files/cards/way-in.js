// How somebody alone comes to a lesson: by the one button of the first screen, or by `/learn NAME` at the prompt.

import { keepInTab, keptInTab } from "../base/tab-storage.js";
import { html } from "../base/view.js";
import { app, page, showTab } from "../frame/app.js";
import { addKey, addListener, addPanel } from "../frame/registry.js";
import { servers } from "../model/cluster.js";
import { hasSeveralMachines } from "../model/machines.js";
import { learnerTexts } from "../texts/learner.js";
import { logTexts } from "../texts/log.js";
import { bookmark } from "./guiding.js";
import { isAlone, player } from "./learner.js";
import { listing, loadLessons } from "./listing.js";
import { marked } from "./marked.js";
import { mayPresent, presenter, resume, start } from "./presenter.js";
import { until } from "./waiting.js";

const lessonIn = (address = "") => /[#&]lesson=([\w-]+)/.exec(address)?.[1] ?? "";

/** The lesson that the address names. It is read before the key is removed from there. */
let requestedLesson = lessonIn(globalThis.location?.hash);
let isExploring = Boolean(keptInTab("exploring"));
/** Whether Coreto has said which card it shows. A page without lessons never does. */
let hasLessons = false;

function leaveFirstScreen() {
  isExploring = true;
  keepInTab("exploring", "yes");
}

function isFirstScreen() {
  if (!isExploring && (page.tab !== "overview" || hasSeveralMachines(page.state))) leaveFirstScreen();
  const hasNext = !listing.en.length || Boolean(bookmark());
  return hasLessons && !isExploring && hasNext && isAlone() && mayPresent() && !player.shown;
}

/** @param {string} name @param {(name: string) => Promise<void>} open */
async function begin(name, open) {
  await open(name);
  if (player.misfit.obstacles.length) showTab("learn");
}

function FirstScreen() {
  const texts = learnerTexts();
  const savedPosition = bookmark();
  const serverCount = servers(page.state).length;
  const { lesson, number = 0, card = 0 } = savedPosition ?? {};
  const toOverview = () => {
    leaveFirstScreen();
    app.draw();
  };
  const button =
    lesson &&
    html`<button class="primary" disabled=${presenter.isWorking} onClick=${() => begin(lesson.name, resume)}>
      <span>${listing.progress.lesson ? texts.goOn : texts.begin} ${number > 0 && `${texts.lesson(number)}: `}${marked(lesson.title)}${card > 0 && card < lesson.cards.length && ` · ${texts.place(card + 1, lesson.cards.length)}`}</span></button>`;
  return html`<section class="lesson-invite" aria-label=${texts.title}><h1>${serverCount ? logTexts().overview.headline(serverCount) : "Coreto"}</h1>
    ${button}<button class="lesson-explore" onClick=${toOverview}>${texts.explore}</button></section>`;
}

async function startRequestedLesson() {
  const name = requestedLesson;
  requestedLesson = "";
  await loadLessons();
  await until(() => !presenter.isWorking);
  if (listing.en.some((lesson) => lesson.name === name) && player.shown?.lesson !== name) await begin(name, start);
}

addPanel({ name: "way in", place: "top", isShown: isFirstScreen, View: FirstScreen });
addKey((key) => /^[\d ]$|^arrow(left|right)$/.test(key) && isFirstScreen()); // the fault keys and the timeline are hidden
addListener((line) => {
  if (!("card" in line)) return;
  if ((!hasLessons || requestedLesson) && page.right === "teach") startRequestedLesson();
  hasLessons = true;
});
globalThis.addEventListener?.("hashchange", ({ newURL }) => (requestedLesson = lessonIn(newURL)));
