// The Clocks tab for a tapped system: its own requests for the time, with their answers.

import { html } from "../base/view.js";
import { page } from "../frame/app.js";
import { servers } from "../model/cluster.js";
import { listOf, timeOfDay } from "../texts/catalogue.js";
import { tapTabTexts } from "../texts/tap-tabs.js";
import { duration, moment, namedCoordinators, open, receiversOf, shownMessage, tap } from "./shown.js";
import { tableCell } from "./table.js";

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
  if (refused) return tapTabTexts().clocks.refused;
  return time === undefined ? "?" : timeOfDay(time, !Number.isInteger(time));
}

/** @param {{ request: Decoded }} props */
function Exchange({ request }) {
  const { clocks: texts, noAnswer } = tapTabTexts();
  const answer = answerTo(request);
  const selectedMessage = shownMessage();
  /** @param {Decoded} message @param {string} side @param {string} label */
  const arrow = (
    message,
    side,
    label,
  ) => html`<button aria-pressed=${message === selectedMessage} onClick=${() => open(message)}>
    <span class="tap-arrows ${message.pattern}"><i class=${side} />
      <span>${message.kind} · ${label}: <b>${timeIn(message)}</b></span></span></button>`;
  return html`<div class="card tap-exchange">
    <b>${request.source}</b>
    <div>${arrow(request, "right", request.pattern === "request" ? texts.timestamp : texts.carried)}
      ${answer ? arrow(answer, "left", texts.told) : request.pattern === "request" && html`<p class="warn strong">${noAnswer}</p>`}</div>
    <b>${listOf(receiversOf(request))}</b>
    ${answer && html`<p>${texts.roundTrip}: <b>${duration(answer.time - request.time)}</b></p>`}
  </div>`;
}

/** @param {{ all: Decoded[] }} props */
function Askers({ all }) {
  const names = new Set([...servers(page.state).map(({ name }) => name), ...all.map(({ source }) => source)]);
  const coordinators = namedCoordinators();
  return html`<table class="tap-askers">
    <thead><tr>${tapTabTexts().clocks.columns.map((title) => html`<th>${title}</th>`)}</tr></thead>
    <tbody>${[...names].map((name) => {
      const ownRequests = all.filter(({ source }) => source === name);
      const lastRequest = ownRequests.at(-1);
      return html`<tr><th scope="row">${name}${coordinators.includes(name) && html` <span class="guess">${tapTabTexts().coordinator}</span>`}</th>
        <td>${ownRequests.length}</td><td>${lastRequest && lastRequest.pattern !== "request" ? "–" : ownRequests.filter(answerTo).length}</td>
        <td>${lastRequest ? `${listOf(receiversOf(lastRequest))} · ${timeOfDay(lastRequest.time)}` : "–"}</td>
        <td>${tableCell("clock", name)?.text ?? "?"}</td></tr>`;
    })}</tbody>
  </table>`;
}

/** @param {{ all: Decoded[], chosen: Decoded }} props */
function Latest({ all, chosen }) {
  const { clocks: texts, noAnswer } = tapTabTexts();
  return html`<table class="tap-requests">
    <thead><tr><th>${texts.latest}</th><th>${texts.told}</th><th>${texts.roundTrip}</th></tr></thead>
    <tbody>${all
      .slice(-LISTED_MAX)
      .reverse()
      .map((request) => {
        const answer = answerTo(request);
        return html`<tr><td><button aria-pressed=${request === chosen} onClick=${() => open(answer ?? request)}>
            ${timeOfDay(request.time)} ${request.source} → ${listOf(receiversOf(request))}</button></td>
          ${
            answer
              ? html`<td>${timeIn(answer)}</td><td>${duration(answer.time - request.time)}</td>`
              : html`<td colspan="2" class=${request.pattern === "request" ? "warn" : ""}>${request.pattern === "request" ? noAnswer : request.kind}</td>`
          }</tr>`;
      })}</tbody>
  </table>`;
}

/** A publication has no answer, and may as well tell the time as ask for it. @param {Decoded} message */
function headline(message) {
  const texts = tapTabTexts().clocks;
  if (message.pattern !== "request") return texts.tells(message.source, message.kind);
  return texts.asks(message.source, listOf(receiversOf(message)));
}

export function TappedClocks() {
  const texts = tapTabTexts().clocks;
  const allRequests = requests();
  const shown = shownMessage();
  const chosen =
    allRequests.findLast((request) => shown && (request === shown || request.reply === shown)) ?? allRequests.at(-1);
  return html`<div class="headline"><h1>${chosen ? headline(chosen) : texts.none}</h1></div>
    ${chosen && html`<${Exchange} request=${chosen} />`}
    <div class="card tap-sheet" tabindex="0" role="region" aria-label=${texts.latest}>
      <${Askers} all=${allRequests} />${chosen && html`<${Latest} all=${allRequests} chosen=${chosen} />`}
    </div>
    <p class="soft tap-limit">${texts.limit}</p>`;
}
