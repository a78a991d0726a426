// Requests for protected names: a device without the code asks and shows four digits, and the teacher answers.

import { html, useEffect, useState } from "../base/view.js";
import { nameTexts } from "../texts/names.js";
import { codeOf, keepCode, unconfirmed } from "./codes.js";
import { Name } from "./messages.js";

/** @typedef {import("./talk.js").Talk} Talk */
/** @typedef {{ user: string, code: string, digits: number, until: number }} Waiting `until` is in Unix milliseconds */

const POLL_MS = 2000; // between two questions whether the teacher has agreed

/** Send a request with the code that this browser has for the name, or with a new one. @param {Talk} talk @param {string} user @returns {Promise<Waiting | null>} */
async function claim(talk, user) {
  const storedCode = user === talk.user ? codeOf(user) : codeOf(unconfirmed(user));
  const code = storedCode || (await talk.attempt("code")).name_code;
  if (!code) return null;
  if (!storedCode) keepCode(unconfirmed(user), code);
  const { error, digits, seconds } = await talk.attempt("claim", { user, name_code: code });
  return error ? null : { user, code, digits, until: Date.now() + seconds * 1000 };
}

/** Log in if the teacher has agreed; return whether the wait is over. @param {Talk} talk @param {Waiting} waiting */
async function isAnswered(talk, { user, code, until }) {
  if ((await talk.ask("granted", { user, name_code: code })).is_granted) {
    const failure = await talk.enter(user, { code });
    if (!failure.error && talk.right === "chat") talk.change({ freshCode: code });
    return !failure.error;
  }
  if (Date.now() > until) talk.change({ notice: nameTexts().expired });
  return Date.now() > until;
}

/** The button that asks the teacher for a name, and then the digits. @param {{ talk: Talk, user: string }} props */
export function AskTeacher({ talk, user }) {
  const texts = nameTexts();
  const [waiting, setWaiting] = useState(/** @type {Waiting | null} */ (null));
  useEffect(() => {
    if (!waiting || user === talk.user) return undefined; // an admitted device is logged in already
    const timer = setTimeout(
      async () => setWaiting((await isAnswered(talk, waiting)) ? null : { ...waiting }),
      POLL_MS,
    );
    return () => clearTimeout(timer);
  }, [waiting]);
  const ask = async () => setWaiting(await claim(talk, user));
  if (!waiting) return html`<button type="button" onClick=${ask}>${texts.ask}</button>`;
  return html`<div role="status"><p>${texts.showDigits}</p><p class="chat-code chat-digits">${waiting.digits}</p></div>`;
}

/** @param {Talk} talk @param {{ action: string, whom?: string, amount?: number }} decision */
const decide = (talk, decision) => talk.attempt("moderate", decision);

/** The teacher's list. @param {{ talk: Talk }} props */
export function NameRequests({ talk }) {
  const texts = nameTexts();
  const { nameRequests, lobby } = talk;
  const uncontestedCount = nameRequests.filter((request) => !request.contested).length;
  /** @param {import("./types.js").NameRequest} request */
  const row = ({ user, digits, contested }) => {
    const label = `${user} ${digits}`;
    return html`<div key=${label} class="row chat-wrap" role="group" aria-label=${label}><${Name} user=${user} />
      <b class="num">${digits}</b>${contested && html`<span class="warn">${texts.contested}</span>`}
      <button class="end" onClick=${() => decide(talk, { action: "confirm", whom: user, amount: digits })}>${texts.confirm}</button></div>`;
  };
  if (!nameRequests.length)
    return lobby.admitted.length > 0 && html`<p class="soft">${texts.admitted(lobby.admitted.join(", "))}</p>`;
  const admit = html`<p>${texts.admitHelp}</p>
    <button class="primary" onClick=${() => decide(talk, { action: "admit" })}>${texts.admit(uncontestedCount)}</button>`;
  return html`<div class="chat-login chat-requests">${uncontestedCount > 0 && admit}<p>${texts.confirmHelp}</p>${nameRequests.map(row)}</div>`;
}

/** Tells the teacher in the chat that somebody is waiting. @param {{ talk: Talk }} props */
export const WaitingRequests = ({ talk }) =>
  html`<p><button class="chat-link" onClick=${() => talk.change({ sheet: { kind: "names" }, notice: "" })}>${nameTexts().waiting(talk.nameRequests.length)}</button></p>`;
