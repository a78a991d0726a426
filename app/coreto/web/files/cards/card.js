// The parts of a lesson's card.

import { unbroken } from "../base/unbroken.js";
import { html, useEffect } from "../base/view.js";
import { CardInvitation } from "../chat/register.js";
import { app, page } from "../frame/app.js";
import { ballotTexts, letterOf } from "../texts/ballot.js";
import { language } from "../texts/catalogue.js";
import { chatTexts, sentenceOf } from "../texts/chat.js";
import { learnerTexts } from "../texts/learner.js";
import { lessonTexts } from "../texts/lessons.js";
import { marked } from "./marked.js";
import { cardNow, isInviting, isOpen, isSurprised, mayPresent, mustWait } from "./presenter.js";
import { presenter, send, showCard } from "./presenter.js";

/** @typedef {import("./types.js").Card} Card */
/** @typedef {import("./types.js").Presented} Presented */

const UNREMARKED_VOTES_MAX = 3; // more votes from one address are pointed out

/** Shows or hides the parts of a tab that the card is not about. */
export function DetailsButton() {
  const toggle = () => {
    page.hasDetails = !page.hasDetails;
    if (!page.hasDetails && cardNow()) showCard();
    app.draw();
  };
  const texts = lessonTexts();
  return html`<button class="lesson-details" onClick=${toggle}>${page.hasDetails ? texts.fewerDetails : texts.details}</button>`;
}

/** @param {{ card: Card }} props */
export function Action({ card }) {
  const texts = lessonTexts();
  if (mustWait()) return html`<p class="warn">${texts.notReady}</p>`;
  const lines = card.action.map((line) =>
    line.startsWith("/") ? html`<code>${unbroken(line)}</code>` : html`<q>${line}</q>`,
  );
  return lines.length > 0 && html`<p class="soft lesson-action">${learnerTexts().willType} ${lines}</p>`;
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
export function Result({ card: { answer, choices, result, facts, tab }, shown }) {
  if (isSurprised()) return html`<${Surprises} shown=${shown} />`;
  const message = shown.outcomes.at(-1);
  const hasUnseenTick = tab === "network" && message && message.index > 0; // that tab draws no messages of the chat
  return html`<div class="lesson-result" role="status">
    ${answer !== null && html`<p class="lesson-answer ok">${ballotTexts().answer(letterOf(answer))} ${marked(choices[answer])}</p>`}
    <p class="lesson-why">${hasUnseenTick && html`<b class="ok lesson-stored">“${message.text}” ✓ </b>`}${marked(result)}</p>
    ${!facts.length && failureOf(shown) && html`<p class="bad">${failureOf(shown)}</p>`}</div>`;
}

/** The votes as upright bars. @param {{ card: Card, votes: number[] }} props */
function Tally({ card, votes }) {
  const mostVotes = Math.max(1, ...votes);
  /** @param {number} count @param {number} choiceIndex */
  const bar = (count, choiceIndex) =>
    html`<li class=${choiceIndex === card.answer ? "right" : ""} title=${card.choices[choiceIndex]}>
      <span>${letterOf(choiceIndex)}${choiceIndex === card.answer && " ✓"}</span><i style=${{ "--share": count / mostVotes }} /><b>${count}</b></li>`;
  return html`<ol class="lesson-tally" aria-label=${lessonTexts().votes}>${votes.map(bar)}</ol>`;
}

/** One computer can invent voters, but a whole class may also share an address. @param {{ shown: Presented }} props */
function AddressWarning({ shown: { most_from_one: most, is_one_each: isOneEach } }) {
  const texts = lessonTexts();
  if (most <= UNREMARKED_VOTES_MAX && !isOneEach) return null;
  return html`<label class="row lesson-addresses soft">
    ${mayPresent() && html`<input type="checkbox" role="switch" checked=${isOneEach} disabled=${presenter.isWorking} onChange=${() => send("toggleOneEach")} />`}
    <span>${texts.fromOne(most)} ${isOneEach ? texts.countsOne : mayPresent() && texts.countOne}</span></label>`;
}

/** The class's part of a card. The bars come with the answer, so that nobody votes with the crowd. @param {{ card: Card, shown: Presented }} props */
export function Voting({ card, shown }) {
  const count = shown.votes.reduce((sum, votes) => sum + votes, 0);
  const voters = Math.max(count, page.here.phones ?? 0);
  const isVote = card.choices.length > 0;
  const isClosed = isVote && isOpen() && !shown.is_voting_open;
  return html`${isClosed && html`<p class="lesson-closed" role="status"><b>${ballotTexts().closed}</b> ${count > 0 && lessonTexts().voted(count, voters)}</p>`}
    ${isInviting() && html`<div class="lesson-invitation">${mayPresent() && html`<${CardInvitation} />`}${isVote && voters > 0 && html`<b role="status">${lessonTexts().voted(count, voters)}</b>`}</div>`}
    ${!isOpen() && count > 0 && html`<${Tally} card=${card} votes=${shown.votes} />`}
    ${isVote && html`<${AddressWarning} shown=${shown} />`}`;
}

/** @param {{ lesson: import("./types.js").Lesson, shown: Presented }} props */
export function Sheet({ lesson, shown }) {
  const answers = shown.sheet_answers[language()];
  const latest = shown.revealed.at(-1) ?? -1;
  useEffect(() => void document.querySelectorAll(".lesson-sheet li")[latest]?.scrollIntoView(), [latest]);
  /** @param {[string, string]} item @param {number} questionIndex */
  const question = ([text, answer], questionIndex) => {
    const button = html`<button onClick=${() => send("revealAnswer", questionIndex)}>${lessonTexts().showAnswer}</button>`;
    return html`<li><span class="num">${questionIndex + 1}</span><div><b>${marked(text)}</b>${" "}
      ${answers[questionIndex] ? html`<p>${marked(answers[questionIndex])}</p>` : answer && mayPresent() && button}</div></li>`;
  };
  return html`<ol class="lesson-sheet">${lesson.sheet.map(question)}</ol>`;
}

/** @param {{ term: import("./types.js").Term, label: string }} props */
export const CodeLink = ({ term, label }) =>
  term.is_link_dead
    ? html`<span class="soft lesson-dead-link">${lessonTexts().deadLink(label)}</span>`
    : html`<a href="manual/app/coreto/${term.code}?lang=${language()}" target="_blank">${label}</a>`;

/** @param {{ lesson: import("./types.js").Lesson }} props */
export function Terms({ lesson: { terms } }) {
  /** @param {(typeof terms)[0]} term */
  const item = (term) =>
    html`<li><b>${marked(term.name)}:</b> ${marked(term.meaning)}${" "}
      ${term.code && html`<${CodeLink} term=${term} label=${term.is_link_dead ? term.code : term.code.split("/").at(-1)} />`}</li>`;
  return terms.length > 0 && html`<ul class="lesson-terms" aria-label=${lessonTexts().terms}>${terms.map(item)}</ul>`;
}
