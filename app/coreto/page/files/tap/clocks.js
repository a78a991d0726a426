// The Clocks lens for a tapped system: its own requests for the time, with their answers.

import { html } from "../base/view.js";
import { page } from "../frame/app.js";
import { servers } from "../model/health.js";
import { listOf, timeOfDay } from "../texts/catalogue.js";
import { tapLensTexts } from "../texts/tap-lenses.js";
import { duration, moment, open, receiversOf, shownMessage, tap } from "./shown.js";

/** @typedef {import("./store.js").Decoded} Decoded */

const LISTED_MAX = 40;

const requests = () => tap.store.until("time", moment()).filter(({ pattern }) => pattern !== "reply");

/** The answer, if it has come by the shown moment. @param {Decoded} request */
const answerTo = ({ reply }) => (reply && reply.time <= moment() ? reply : undefined);

export function latestOfClocks() {
  const request = requests().at(-1);
  return request && (answerTo(request) ?? request);
}

/** @param {Decoded} message */
function timeIn({ reading: { time, refused } }) {
  if (refused) return tapLensTexts().clocks.refused;
  return time === undefined ? "?" : timeOfDay(time, !Number.isInteger(time));
}

/** The time in the answer minus the timestamp of the request. @param {Decoded} request */
function difference(request) {
  const [asked, told] = [request.reading.time, answerTo(request)?.reading.time];
  if (asked === undefined || told === undefined) return "?";
  const isRounded = Number.isInteger(asked) || Number.isInteger(told);
  if (isRounded && Math.abs(told - asked) < 1) return tapLensTexts().clocks.underOneSecond;
  return (told > asked ? "+" : "") + duration(told - asked);
}

/** @param {{ request: Decoded }} props */
function Exchange({ request }) {
  const { clocks: words, noAnswer } = tapLensTexts();
  const answer = answerTo(request);
  const chosen = shownMessage();
  /** @param {Decoded} message @param {string} side @param {string} about */
  const arrow = (
    message,
    side,
    about,
  ) => html`<button aria-pressed=${message === chosen} onClick=${() => open(message)}>
    <span class="tap-arrows ${message.pattern}"><i class=${side} />
      <span>${message.kind} · ${about}: <b>${timeIn(message)}</b></span></span></button>`;
  return html`<div class="card tap-exchange">
    <b>${request.source}</b>
    <div>${arrow(request, "right", request.pattern === "request" ? words.timestamp : words.carried)}
      ${answer ? arrow(answer, "left", words.told) : request.pattern === "request" && html`<p class="warn strong">${noAnswer}</p>`}</div>
    <b>${listOf(receiversOf(request))}</b>
    ${answer && html`<p>${words.roundTrip}: <b>${duration(answer.time - request.time)}</b> · ${words.difference}: <b>${difference(request)}</b></p>`}
  </div>`;
}

/** @param {{ all: Decoded[] }} props */
function Askers({ all }) {
  const names = new Set([...servers(page.state).map(({ name }) => name), ...all.map(({ source }) => source)]);
  return html`<table class="tap-askers">
    <thead><tr>${tapLensTexts().clocks.columns.map((title) => html`<th>${title}</th>`)}</tr></thead>
    <tbody>${[...names].map((name) => {
      const own = all.filter(({ source }) => source === name);
      const last = own.at(-1);
      return html`<tr><th scope="row">${name}${name === page.state.coordinator && html` <span class="guess">${tapLensTexts().coordinator}</span>`}</th>
        <td>${own.length}</td><td>${last && last.pattern !== "request" ? "–" : own.filter(answerTo).length}</td>
        <td>${last ? `${listOf(receiversOf(last))} · ${timeOfDay(last.time)}` : "–"}</td></tr>`;
    })}</tbody>
  </table>`;
}

/** @param {{ all: Decoded[], chosen: Decoded }} props */
function Latest({ all, chosen }) {
  const { clocks: words, noAnswer } = tapLensTexts();
  return html`<table class="tap-requests">
    <thead><tr><th>${words.latest}</th><th>${words.told}</th><th>${words.roundTrip}</th><th>${words.difference}</th></tr></thead>
    <tbody>${all
      .slice(-LISTED_MAX)
      .reverse()
      .map((request) => {
        const answer = answerTo(request);
        return html`<tr><td><button aria-pressed=${request === chosen} onClick=${() => open(answer ?? request)}>
            ${timeOfDay(request.time)} ${request.source} → ${listOf(receiversOf(request))}</button></td>
          ${
            answer
              ? html`<td>${timeIn(answer)}</td><td>${duration(answer.time - request.time)}</td><td>${difference(request)}</td>`
              : html`<td colspan="3" class=${request.pattern === "request" ? "warn" : ""}>${request.pattern === "request" ? noAnswer : request.kind}</td>`
          }</tr>`;
      })}</tbody>
  </table>`;
}

/** A publication has no answer, and may as well tell the time as ask for it. @param {Decoded} message */
function headline(message) {
  const words = tapLensTexts().clocks;
  if (message.pattern !== "request") return words.tells(message.source, message.kind);
  return words.asks(message.source, listOf(receiversOf(message)));
}

export function TappedClocks() {
  const words = tapLensTexts().clocks;
  const all = requests();
  const shown = shownMessage();
  const chosen = all.findLast((request) => shown && (request === shown || request.reply === shown)) ?? all.at(-1);
  return html`<div class="headline"><h1>${chosen ? headline(chosen) : words.none}</h1></div>
    ${chosen && html`<${Exchange} request=${chosen} />`}
    <div class="card tap-sheet" tabindex="0" role="region" aria-label=${words.latest}>
      <${Askers} all=${all} />${chosen && html`<${Latest} all=${all} chosen=${chosen} />`}
    </div>
    <p class="soft tap-limit">${words.limit}</p>`;
}
