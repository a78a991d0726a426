// A card of a lesson: large under Learn, and as a band above a lens.

import { Icon } from "../base/icons.js";
import { unbroken } from "../base/unbroken.js";
import { html, useState } from "../base/view.js";
import { CardInvitation } from "../chat/register.js";
import { app, page } from "../frame/app.js";
import { Programs } from "../sockets/programs.js";
import { ballotTexts, letterOf } from "../texts/ballot.js";
import { chatTexts, sentenceOf } from "../texts/chat.js";
import { lessonTexts } from "../texts/lessons.js";
import { isAsking, isPrelude } from "./guiding.js";
import { isAlone, learner } from "./learner.js";
import { saveVotes } from "./listing.js";
import { marked } from "./marked.js";
import {
  advance,
  back,
  cardNow,
  isInviting,
  isOpen,
  isSurprised,
  leave,
  lessonNow,
  mayPresent,
  mustWait,
  presenter,
  send,
  showCard,
  skip,
} from "./presenter.js";
import { showPlain } from "./scene.js";

/** @typedef {import("./types.js").Card} Card */
/** @typedef {import("./types.js").Presented} Presented */

const UNREMARKED_VOTES_MAX = 3; // more votes from one address are pointed out

/** @param {number[]} votes */
const totalVotes = (votes) => votes.reduce((sum, count) => sum + count, 0);

/** What the button of a card says before the card is answered. @param {Card} card */
function labelOfOpenCard({ action, facts, choices }) {
  const texts = lessonTexts();
  if (presenter.isWorking && action.length + facts.length) return texts.working;
  if (!action.length) return texts.showAnswer;
  return choices.length ? texts.letAnswer : texts.doIt;
}

/** @param {{ keyName: string }} props */
function Advance({ keyName }) {
  const texts = lessonTexts();
  const card = cardNow();
  if (!card || !mayPresent()) return null;
  const nextLabel = (presenter.shown?.card ?? 0) + 1 === lessonNow()?.cards.length ? texts.toSheet : texts.next;
  let label = nextLabel;
  if (isSurprised()) label = texts.again;
  if (isOpen()) label = labelOfOpenCard(card);
  return html`<div class="lesson-buttons">
    <button class="primary lesson-advance" disabled=${mustWait() || presenter.isWorking} aria-busy=${presenter.isWorking} onClick=${advance}>
      <kbd>${keyName}</kbd>${label}</button>
    ${(isOpen() || isSurprised()) && html`<button class="lesson-skip" onClick=${skip}>${texts.skip}</button>`}</div>`;
}

/** Shows or hides the parts of a lens that the card is not about. */
export function DetailsButton() {
  const toggle = () => {
    learner.hasDetails = !learner.hasDetails;
    if (!learner.hasDetails && isAlone() && cardNow()) showCard();
    app.draw();
  };
  const texts = lessonTexts();
  return html`<button class="lesson-details" onClick=${toggle}>${learner.hasDetails ? texts.fewerDetails : texts.details}</button>`;
}

/** @param {{ card: Card, label?: string }} props */
export function Action({ card, label = lessonTexts().really }) {
  const texts = lessonTexts();
  if (mustWait()) return html`<p class="warn">${texts.notReady}</p>`;
  const lines = card.action.map((line) =>
    line.startsWith("/") ? html`<code>${unbroken(line)}</code>` : html`<q>${line}</q>`,
  );
  return lines.length > 0 && html`<p class="soft lesson-action">${label} ${lines}</p>`;
}

/** Why the card's message was not stored, or "". @param {Pick<Presented, "outcomes">} shown */
export function failureOf({ outcomes }) {
  const code = outcomes.findLast((outcome) => outcome.code)?.code;
  if (!code) return "";
  return `${code === "unknown" ? chatTexts().perhapsNotSent : chatTexts().notSent} ${sentenceOf({ code })}`;
}

/** @param {{ shown: Presented }} props */
function Surprises({ shown }) {
  const sentences = shown.surprises.map(({ kind, names = [], text = "" }) =>
    kind === "refused" ? failureOf(shown) : lessonTexts().surprises[kind]?.(names, text),
  );
  return html`<div class="lesson-surprise" role="alert"><p class="lesson-answer warn">${ballotTexts().surprise}</p>
    <p class="lesson-why">${unbroken(sentences.join(" "))}</p></div>`;
}

/** The answer, and why. A card without a check cannot tell whether a failed message was meant to fail. @param {{ card: Card, shown: Presented }} props */
export function Result({ card: { answer, choices, result, facts, lens }, shown }) {
  if (isSurprised()) return html`<${Surprises} shown=${shown} />`;
  const message = shown.outcomes.at(-1);
  const hasUnseenTick = lens === "network" && message && message.index > 0; // that lens draws no messages of the chat
  return html`<div class="lesson-result" role="status">
    ${answer !== null && html`<p class="lesson-answer ok">${ballotTexts().answer(letterOf(answer))} ${marked(choices[answer])}</p>`}
    <p class="lesson-why">${hasUnseenTick && html`<b class="ok lesson-stored">“${message.text}” ✓ </b>`}${marked(result)}</p>
    ${!facts.length && failureOf(shown) && html`<p class="bad">${failureOf(shown)}</p>`}</div>`;
}

/** The votes as upright bars, for the band. @param {{ card: Card, votes: number[] }} props */
function Tally({ card, votes }) {
  const mostVotes = Math.max(1, ...votes);
  /** @param {number} count @param {number} choiceIndex */
  const bar = (count, choiceIndex) =>
    html`<li class=${choiceIndex === card.answer ? "right" : ""} title=${card.choices[choiceIndex]}>
      <span>${letterOf(choiceIndex)}${choiceIndex === card.answer && " ✓"}</span><i style=${{ "--share": count / mostVotes }} /><b>${count}</b></li>`;
  return html`<ol class="lesson-tally" aria-label=${lessonTexts().votes}>${votes.map(bar)}</ol>`;
}

/** The bars come with the answer, so that nobody votes with the crowd. @param {{ card: Card, shown: Presented }} props */
function Choices({ card, shown: { votes, is_answered: isAnswered } }) {
  const mostVotes = Math.max(1, ...votes);
  /** @param {string} text @param {number} choiceIndex */
  const choice = (text, choiceIndex) => {
    const isRight = isAnswered && choiceIndex === card.answer;
    const bar = html`<span class="row lesson-bar"><i style=${{ width: `${(80 * votes[choiceIndex]) / mostVotes}%` }} /><b>${votes[choiceIndex]}</b></span>`;
    return html`<li class=${isRight ? "right" : ""}><span class="num">${letterOf(choiceIndex)}</span>
      <span>${marked(text)} ${isRight && html`<${Icon} name="ok" />`}</span>${isAnswered && bar}</li>`;
  };
  return html`<ol class="lesson-bars ${isAnswered ? "" : "open"}">${card.choices.map(choice)}</ol>`;
}

/** One computer can invent voters, but a whole class may also share an address. @param {{ shown: Presented }} props */
function AddressWarning({ shown: { most_from_one: most, is_one_each: isOneEach } }) {
  const texts = lessonTexts();
  if (most <= UNREMARKED_VOTES_MAX && !isOneEach) return null;
  return html`<label class="row lesson-addresses soft">
    ${mayPresent() && html`<input type="checkbox" role="switch" checked=${isOneEach} disabled=${presenter.isWorking} onChange=${() => send("toggleOneEach")} />`}
    <span>${texts.fromOne(most)} ${isOneEach ? texts.countsOne : mayPresent() && texts.countOne}</span></label>`;
}

/** @param {{ lesson: import("./types.js").Lesson }} props */
export function Sheet({ lesson }) {
  const [revealed, setRevealed] = useState(/** @type {number[]} */ ([]));
  /** @param {[string, string]} item @param {number} questionIndex */
  const question = ([text, answer], questionIndex) => {
    const button = html`<button onClick=${() => setRevealed([...revealed, questionIndex])}>${lessonTexts().showAnswer}</button>`;
    return html`<li><span class="num">${questionIndex + 1}</span><div><b>${marked(text)}</b>${" "}
      ${revealed.includes(questionIndex) ? html`<p>${marked(answer)}</p>` : answer && mayPresent() && button}</div></li>`;
  };
  return html`<ol class="lesson-sheet">${lesson.sheet.map(question)}</ol>`;
}

/** @param {{ lesson: import("./types.js").Lesson }} props */
export function Terms({ lesson: { terms } }) {
  /** @param {(typeof terms)[0]} term */
  const item = ({ name, meaning, code }) =>
    html`<li><b>${marked(name)}:</b> ${marked(meaning)}${" "}
      ${code && html`<a href="code?file=${code}" target="_blank">${code.split("/").at(-1)}</a>`}</li>`;
  return terms.length > 0 && html`<ul class="lesson-terms" aria-label=${lessonTexts().terms}>${terms.map(item)}</ul>`;
}

/** @param {{ lesson: import("./types.js").Lesson, shown: Presented }} props */
function CardHeader({ lesson, shown }) {
  const texts = lessonTexts();
  const card = cardNow();
  const hasVotes = lesson.cards.some(({ choices }) => choices.length);
  const buttons = html`<span class="end row">
    ${card && card.lens !== "learn" && !isOpen() && html`<button onClick=${showCard}>${texts.toLens}</button>`}
    ${!card && hasVotes && html`<button onClick=${() => saveVotes(lesson.name)}>${texts.saveVotes}</button>`}
    <button disabled=${!shown.card || presenter.isWorking} onClick=${back}>${texts.back}</button>
    <button onClick=${leave}>${texts.end}</button></span>`;
  return html`<p class="row lesson-top"><span class="soft">${marked(lesson.title)}${card && ` · ${texts.card(shown.card + 1, lesson.cards.length)}`}</span>
    ${mayPresent() && buttons}</p>`;
}

export function LargeCard() {
  const texts = lessonTexts();
  const lesson = lessonNow();
  const card = cardNow();
  const { shown } = presenter;
  if (!lesson || !shown) return null;
  const count = totalVotes(shown.votes);
  const phones = page.here.phones ?? 0;
  const isVote = Boolean(card?.choices.length);
  const invitation = html`<div class="lesson-invitation ${isVote ? "" : "alone"}">${mayPresent() && html`<${CardInvitation} />`}
    ${isVote && html`<p role="status"><b>${texts.voted(count, Math.max(count, phones))}</b></p>`}</div>`;
  return html`<section class="lesson-card" data-card=${shown.card}><${CardHeader} lesson=${lesson} shown=${shown} />
    <div class="lesson-middle"><div class="lesson-main"><h1>${card ? marked(card.sentence) : lesson.sheet.length ? texts.sheet : texts.over}</h1>
        ${card?.shown && (card.lens.startsWith("sockets") ? html`<${Programs} code=${card.shown} />` : html`<pre tabindex="0"><code>${card.shown}</code></pre>`)}
        ${card ? isVote && html`<${Choices} card=${card} shown=${shown} />` : html`<${Sheet} lesson=${lesson} />`}
        ${card && !isOpen() && html`<${Result} card=${card} shown=${shown} />`}</div>
      ${isInviting() && invitation}
      ${!card && lesson.terms.length > 0 && html`<div class="lesson-glossary"><h2>${texts.terms}</h2><${Terms} lesson=${lesson} /></div>`}</div>
    ${
      card &&
      html`<div class="row lesson-bottom"><${Advance} keyName=${texts.space} />${isOpen() && html`<${Action} card=${card} />`}
        ${isVote && html`<${AddressWarning} shown=${shown} />`}</div>`
    }
  </section>`;
}

export function Band() {
  const texts = lessonTexts();
  const lesson = lessonNow();
  const card = cardNow();
  const { shown } = presenter;
  if (!lesson || !shown) return null;
  const actionOrResult =
    card && (isOpen() ? html`<${Action} card=${card} />` : html`<${Result} card=${card} shown=${shown} />`);
  const hasVerdict = !isOpen() && (isSurprised() || Boolean(card?.choices.length));
  const classNames = [
    isSurprised() && "surprised",
    isAsking() && "voting",
    isPrelude() && "prelude",
    !learner.hasDetails && "lesson-focus",
  ];
  return html`<section class="lesson-band row ${classNames.filter(Boolean).join(" ")}" aria-label=${lesson.title} data-card=${shown.card}>
    <div class="lesson-buttons"><button title=${texts.toCard} onClick=${() => showPlain("learn")}><span class="unseen">${texts.toCard} </span>${card ? `${shown.card + 1}/${lesson.cards.length}` : texts.sheet}</button>
      <${DetailsButton} /></div>
    <div class="lesson-words"><p class=${hasVerdict ? "lesson-asked" : "lesson-sentence"}>${marked(card?.sentence ?? lesson.title)}</p>${actionOrResult}</div>
    ${card && hasVerdict && totalVotes(shown.votes) > 0 && html`<${Tally} card=${card} votes=${shown.votes} />`}
    <${Advance} keyName="N" />
  </section>`;
}
