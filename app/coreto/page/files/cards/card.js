// A card of a lesson: large under Learn, and as a band above a lens.

import { Icon } from "../base/icons.js";
import { html, useState } from "../base/view.js";
import { Invitation } from "../chat/invitation.js";
import { page, showTab } from "../frame/app.js";
import { ballotTexts, letterOf } from "../texts/ballot.js";
import { withUnits } from "../texts/catalogue.js";
import { chatTexts, sentenceOf } from "../texts/chat.js";
import { lessonTexts } from "../texts/lessons.js";
import { advance, back, cardNow, end, isOpen, lessonNow, mayPresent, mustWait, presenter } from "./presenter.js";

/** @typedef {import("./types.js").Card} Card */
/** @typedef {import("./types.js").Presented} Presented */

/** The plans mark code with backticks, and stress with asterisks. @param {string} text */
export const marked = (text) => text.split("`").map((part, place) => (place % 2 ? html`<code>${part}</code>` : withUnits(part.replaceAll("*", ""))));

/** @param {number[]} votes */
const total = (votes) => votes.reduce((sum, count) => sum + count, 0);

/** @param {{ keyName: string }} props */
function Advance({ keyName }) {
  const words = lessonTexts();
  const card = cardNow();
  if (!card || !mayPresent()) return null;
  const next = card === lessonNow()?.cards.at(-1) ? words.toSheet : words.next;
  const label = !isOpen() ? next : !card.action.length ? words.showAnswer : card.choices.length ? words.letAnswer : words.doIt;
  return html`<button class="primary lesson-advance" disabled=${mustWait()} aria-busy=${presenter.isWorking} onClick=${advance}>
    <kbd>${keyName}</kbd>${presenter.isWorking && isOpen() ? words.working : label}</button>`;
}

/** @param {{ card: Card }} props */
function Action({ card }) {
  const words = lessonTexts();
  if (mustWait()) return html`<p class="warn">${words.notReady}</p>`;
  return card.action.length > 0 && html`<p class="soft lesson-action">${words.really} ${card.action.map((line) => (line.startsWith("/") ? html`<code>${line}</code>` : html`<q>${line}</q>`))}</p>`;
}

/** @param {{ card: Card, shown: Presented }} props */
function Result({ card: { answer, result }, shown: { votes, outcomes } }) {
  const words = lessonTexts();
  /** @param {Presented["outcomes"][0]} outcome */
  const fate = ({ text, code }) => html` <span class="lesson-outcome ${code ? "bad" : "ok"}"><q>${text}</q> <${Icon} name=${code ? "bad" : "ok"} />
    ${" "}${code ? `${code === "unknown" ? chatTexts().perhapsNotSent : chatTexts().notSent} ${sentenceOf({ code })}` : words.stored}</span>`;
  return html`<p class="lesson-result" role="status">${answer !== null && html`<b>${ballotTexts().answer(letterOf(answer))} </b>`}${marked(result)}
    ${answer !== null && total(votes) > 0 && html` <b class="act">${words.wereRight(votes[answer], total(votes))}</b>`}${outcomes.map(fate)}</p>`;
}

/** @param {{ card: Card, shown: Presented }} props */
function Bars({ card, shown: { votes, is_answered: isAnswered } }) {
  const most = Math.max(1, ...votes);
  return html`<ol class="lesson-bars">${card.choices.map((text, number) => html`<li class=${isAnswered && number === card.answer ? "right" : ""}>
    <span class="num">${letterOf(number)}</span><span>${marked(text)} ${isAnswered && number === card.answer && html`<${Icon} name="ok" />`}</span>
    <span class="row lesson-bar"><i style=${{ width: `${(80 * votes[number]) / most}%` }} /><b>${votes[number]}</b></span></li>`)}</ol>`;
}

/** @param {{ lesson: import("./types.js").Lesson }} props */
function Sheet({ lesson }) {
  const [opened, setOpened] = useState(/** @type {number[]} */ ([]));
  return html`<ol class="lesson-sheet">${lesson.sheet.map(([question, answer], number) => html`<li><span class="num">${number + 1}</span>
    <div><b>${marked(question)}</b> ${opened.includes(number) ? html`<p>${marked(answer)}</p>`
      : mayPresent() && html`<button onClick=${() => setOpened([...opened, number])}>${lessonTexts().showAnswer}</button>`}</div></li>`)}</ol>`;
}

export function LargeCard() {
  const words = lessonTexts();
  const [lesson, card, { shown }] = [lessonNow(), cardNow(), presenter];
  if (!lesson || !shown) return null;
  const count = total(shown.votes);
  return html`<section class="lesson-card" data-card=${shown.card}>
    <p class="row lesson-top"><span class="soft">${lesson.title}${card && ` · ${words.card(shown.card + 1, lesson.cards.length)}`}</span>
      ${mayPresent() && html`<span class="end row"><button disabled=${!shown.card} onClick=${back}>${words.back}</button><button onClick=${end}>${words.end}</button></span>`}</p>
    <div class="lesson-middle"><div class="lesson-main"><h1>${card ? marked(card.sentence) : words.sheet}</h1>
        ${card?.shown && html`<pre tabindex="0"><code>${card.shown}</code></pre>`}
        ${card ? card.choices.length > 0 && html`<${Bars} card=${card} shown=${shown} />` : html`<${Sheet} lesson=${lesson} />`}
        ${card && !isOpen() && html`<${Result} card=${card} shown=${shown} />`}</div>
      ${card && card.choices.length > 0 && isOpen() && html`<div class="lesson-invitation">${mayPresent() && html`<${Invitation} />`}
        <p role="status"><b>${words.voted(count, Math.max(count, page.here.phones ?? 0))}</b></p></div>`}</div>
    ${card && html`<div class="row lesson-bottom"><${Advance} keyName=${words.space} />${isOpen() && html`<${Action} card=${card} />`}</div>`}
  </section>`;
}

export function Band() {
  const words = lessonTexts();
  const [lesson, card, { shown }] = [lessonNow(), cardNow(), presenter];
  if (!lesson || !shown) return null;
  const hasSentence = card && (isOpen() || !card.choices.length);
  return html`<section class="lesson-band row" aria-label=${lesson.title} data-card=${shown.card}>
    <button aria-label=${words.toCard} title=${words.toCard} onClick=${() => showTab("learn")}>${card ? `${shown.card + 1}/${lesson.cards.length}` : words.sheet}</button>
    <div>${hasSentence && html`<b>${marked(card.sentence)} </b>`}${card ? (isOpen() ? html`<${Action} card=${card} />` : html`<${Result} card=${card} shown=${shown} />`) : lesson.title}</div>
    <${Advance} keyName="N" />
  </section>`;
}
