// A card of a lesson: large under Learn, and as a band above a lens.

import { Icon } from "../base/icons.js";
import { html, useState } from "../base/view.js";
import { Invitation } from "../chat/invitation.js";
import { page } from "../frame/app.js";
import { ballotTexts, letterOf } from "../texts/ballot.js";
import { chatTexts, sentenceOf } from "../texts/chat.js";
import { lessonTexts } from "../texts/lessons.js";
import { saveVotes } from "./listing.js";
import { marked } from "./marked.js";
import {
  advance,
  back,
  cardNow,
  end,
  isInviting,
  isOpen,
  lessonNow,
  mayPresent,
  mustWait,
  presenter,
  showCard,
  toggleOneEach,
} from "./presenter.js";
import { showPlain } from "./scene.js";

/** @typedef {import("./types.js").Card} Card */
/** @typedef {import("./types.js").Presented} Presented */

const NEIGHBOURS_MAX = 3; // more votes from one address are pointed out

/** @param {number[]} votes */
const total = (votes) => votes.reduce((sum, count) => sum + count, 0);

/** @param {{ keyName: string }} props */
function Advance({ keyName }) {
  const words = lessonTexts();
  const card = cardNow();
  if (!card || !mayPresent()) return null;
  const next = card === lessonNow()?.cards.at(-1) ? words.toSheet : words.next;
  const act = !card.action.length ? words.showAnswer : card.choices.length ? words.letAnswer : words.doIt;
  const label = !isOpen() ? next : presenter.isWorking && card.action.length ? words.working : act;
  return html`<button class="primary lesson-advance" disabled=${mustWait() || presenter.isWorking} aria-busy=${presenter.isWorking} onClick=${advance}>
    <kbd>${keyName}</kbd>${label}</button>`;
}

/** @param {{ card: Card }} props */
function Action({ card }) {
  const words = lessonTexts();
  if (mustWait()) return html`<p class="warn">${words.notReady}</p>`;
  const lines = card.action.map((line) => (line.startsWith("/") ? html`<code>${line}</code>` : html`<q>${line}</q>`));
  return lines.length > 0 && html`<p class="soft lesson-action">${words.really} ${lines}</p>`;
}

/** @param {import("./types.js").Outcome} outcome */
function fateOf({ text, code }) {
  const look = code ? "bad" : "ok";
  const failure = `${code === "unknown" ? chatTexts().perhapsNotSent : chatTexts().notSent} ${sentenceOf({ code })}`;
  return html` <span class="lesson-outcome ${look}"><q>${text}</q> <${Icon} name=${look} /> ${code ? failure : lessonTexts().stored}</span>`;
}

/** @param {{ card: Card, shown: Presented }} props */
function Result({ card: { answer, choices, result }, shown: { votes, outcomes } }) {
  const hasVotes = answer !== null && total(votes) > 0;
  const right =
    answer !== null &&
    html`<b class="ok">${ballotTexts().answer(letterOf(answer))} ${marked(choices[answer].replace(/\.$/, ""))}. </b>`;
  return html`<p class="lesson-result" role="status">${right}${marked(result)}
    ${hasVotes && html` <b class="act">${lessonTexts().wereRight(votes[answer], total(votes))}</b>`}${outcomes.map(fateOf)}</p>`;
}

/** The bars come with the answer, so that nobody votes with the crowd. @param {{ card: Card, shown: Presented }} props */
function Choices({ card, shown: { votes, is_answered: isAnswered } }) {
  const most = Math.max(1, ...votes);
  /** @param {string} text @param {number} number */
  const choice = (text, number) => {
    const isRight = isAnswered && number === card.answer;
    const bar = html`<span class="row lesson-bar"><i style=${{ width: `${(80 * votes[number]) / most}%` }} /><b>${votes[number]}</b></span>`;
    return html`<li class=${isRight ? "right" : ""}><span class="num">${letterOf(number)}</span>
      <span>${marked(text)} ${isRight && html`<${Icon} name="ok" />`}</span>${isAnswered && bar}</li>`;
  };
  return html`<ol class="lesson-bars ${isAnswered ? "" : "open"}">${card.choices.map(choice)}</ol>`;
}

/** One computer can invent voters, but a whole class may also share an address. @param {{ shown: Presented }} props */
function Addresses({ shown: { most_from_one: most, is_one_each: isOneEach } }) {
  const words = lessonTexts();
  if (most <= NEIGHBOURS_MAX && !isOneEach) return null;
  return html`<label class="row lesson-addresses soft">
    ${mayPresent() && html`<input type="checkbox" role="switch" checked=${isOneEach} disabled=${presenter.isWorking} onChange=${toggleOneEach} />`}
    <span>${words.fromOne(most)} ${isOneEach ? words.countsOne : mayPresent() && words.countOne}</span></label>`;
}

/** @param {{ lesson: import("./types.js").Lesson }} props */
function Sheet({ lesson }) {
  const [opened, setOpened] = useState(/** @type {number[]} */ ([]));
  /** @param {[string, string]} item @param {number} number */
  const question = ([text, answer], number) => {
    const button = html`<button onClick=${() => setOpened([...opened, number])}>${lessonTexts().showAnswer}</button>`;
    return html`<li><span class="num">${number + 1}</span><div><b>${marked(text)}</b>${" "}
      ${opened.includes(number) ? html`<p>${marked(answer)}</p>` : answer && mayPresent() && button}</div></li>`;
  };
  return html`<ol class="lesson-sheet">${lesson.sheet.map(question)}</ol>`;
}

/** @param {{ lesson: import("./types.js").Lesson, shown: Presented }} props */
function Top({ lesson, shown }) {
  const words = lessonTexts();
  const card = cardNow();
  const hasVotes = lesson.cards.some(({ choices }) => choices.length);
  const buttons = html`<span class="end row">
    ${card && card.lens !== "learn" && !isOpen() && html`<button onClick=${showCard}>${words.toLens}</button>`}
    ${!card && hasVotes && html`<button onClick=${() => saveVotes(lesson.name)}>${words.saveVotes}</button>`}
    <button disabled=${!shown.card || presenter.isWorking} onClick=${back}>${words.back}</button>
    <button onClick=${end}>${words.end}</button></span>`;
  return html`<p class="row lesson-top"><span class="soft">${marked(lesson.title)}${card && ` · ${words.card(shown.card + 1, lesson.cards.length)}`}</span>
    ${mayPresent() && buttons}</p>`;
}

export function LargeCard() {
  const words = lessonTexts();
  const [lesson, card, { shown }] = [lessonNow(), cardNow(), presenter];
  if (!lesson || !shown) return null;
  const [count, phones] = [total(shown.votes), page.here.phones ?? 0];
  const isVote = Boolean(card?.choices.length);
  const invitation = html`<div class="lesson-invitation ${isVote ? "" : "alone"}">${mayPresent() && html`<${Invitation} />`}
    ${isVote && html`<p role="status"><b>${words.voted(count, Math.max(count, phones))}</b></p>`}</div>`;
  return html`<section class="lesson-card" data-card=${shown.card}><${Top} lesson=${lesson} shown=${shown} />
    <div class="lesson-middle"><div class="lesson-main"><h1>${card ? marked(card.sentence) : lesson.sheet.length ? words.sheet : words.over}</h1>
        ${card?.shown && html`<pre tabindex="0"><code>${card.shown}</code></pre>`}
        ${card ? isVote && html`<${Choices} card=${card} shown=${shown} />` : html`<${Sheet} lesson=${lesson} />`}
        ${card && !isOpen() && html`<${Result} card=${card} shown=${shown} />`}</div>
      ${isInviting() && invitation}</div>
    ${
      card &&
      html`<div class="row lesson-bottom"><${Advance} keyName=${words.space} />${isOpen() && html`<${Action} card=${card} />`}
        ${isVote && html`<${Addresses} shown=${shown} />`}</div>`
    }
  </section>`;
}

export function Band() {
  const words = lessonTexts();
  const [lesson, card, { shown }] = [lessonNow(), cardNow(), presenter];
  if (!lesson || !shown) return null;
  const rest = card && (isOpen() ? html`<${Action} card=${card} />` : html`<${Result} card=${card} shown=${shown} />`);
  return html`<section class="lesson-band row" aria-label=${lesson.title} data-card=${shown.card}>
    <button aria-label=${words.toCard} title=${words.toCard} onClick=${() => showPlain("learn")}>${card ? `${shown.card + 1}/${lesson.cards.length}` : words.sheet}</button>
    <div>${card ? html`<b>${marked(card.sentence)} </b>${rest}` : lesson.title}</div>
    <${Advance} keyName="N" />
  </section>`;
}
