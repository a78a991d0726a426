// The vote on a phone. It needs neither a name nor a majority.

import { Icon } from "../base/icons.js";
import { randomName } from "../base/link.js";
import { recall, remember } from "../base/preferences.js";
import { html, useEffect, useState } from "../base/view.js";
import { ballotTexts, letterOf } from "../texts/ballot.js";
import { language } from "../texts/catalogue.js";
import { marked } from "./marked.js";

/** The name under which this browser votes, from all its tabs. */
function voter() {
  if (!recall("voter")) remember("voter", randomName());
  return recall("voter");
}

/** @param {{ poll: import("./types.js").Poll, post: (path: string, data: object) => Promise<any> }} props */
export function Ballot({ poll: { round, texts, answer, is_closed: isClosed, is_void: isVoid }, post }) {
  const words = ballotTexts();
  const { question, choices } = texts[language()];
  const [mine, setMine] = useState(-1);
  const [state, setState] = useState(/** @type {"" | "sending" | "failed" | "late"} */ (""));
  const [isFolded, setFolded] = useState(false);
  useEffect(() => {
    if (!recall("voter")) return; // this browser has never voted
    // A tap may be faster than the answer.
    post("vote/mine", { round, voter: voter() }).then(({ choice }) => setMine((tapped) => (tapped < 0 ? (choice ?? -1) : tapped)));
  }, [round]);
  /** @param {number} wanted */
  const vote = async (wanted) => {
    setState("sending");
    const told = await post("vote", { round, voter: voter(), choice: wanted });
    setState(told.error === "closed" ? "late" : told.error ? "failed" : "");
    if (told.error) return;
    setMine(told.choice);
  };
  const lateNote = state === "late" && html` <b class="bad">${words.late}</b>`;
  if (isVoid) return html`<p class="poll-result wrong" role="status">${marked(question)} <b>${words.surprise}</b>${lateNote}</p>`;
  if (answer !== null) {
    const look = mine < 0 ? "" : mine === answer ? "right" : "wrong";
    return html`<p class="poll-result ${look}" role="status">${marked(question)} <b>${words.answer(letterOf(answer))}</b> ${marked(choices[answer].replace(/\.$/, ""))}. ${mine >= 0 && (mine === answer ? words.right : words.voted(letterOf(mine)))}${lateNote}</p>`;
  }
  if (isClosed) return html`<p class="poll-result" role="status">${marked(question)} ${lateNote || html`<b>${words.closed}</b>`} ${mine >= 0 && words.voted(letterOf(mine))}</p>`;
  if (isFolded) return html`<button class="primary poll-return" onClick=${() => setFolded(false)}>${words.toVote}</button>`;
  return html`<section class="poll" aria-label=${words.vote}><h1>${marked(question)}</h1>
    ${choices.map((text, number) => html`<button class="poll-choice" aria-pressed=${number === mine} onClick=${() => vote(number)}><span class="num">${letterOf(number)}</span><span>${marked(text)}</span></button>`)}
    <p class="poll-state" role="status">${state ? html`<b class=${state === "sending" ? "soft" : "bad"}>${words[state]}</b>`
      : mine >= 0 && html`<b class="ok"><${Icon} name="ok" /> ${words.voted(letterOf(mine))}</b><br /><span class="soft">${words.change}</span>`}</p>
    <button onClick=${() => setFolded(true)}>${words.toChat}</button>
  </section>`;
}
