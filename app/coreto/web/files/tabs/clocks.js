// The Clocks tab: a round of Berkeley's algorithm, held step by step.

import { unbroken } from "../base/unbroken.js";
import { html, useState } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { canBreak } from "../frame/breaking.js";
import { addTab } from "../frame/registry.js";
import { partOf, unknownSentences, wearsRoof } from "../frame/roles.js";
import { NextButton, Phases, currentStep } from "../frame/walk.js";
import { NARROW_SECONDS, NOTABLE_SECONDS, commonError, isStopped, roundAt, roundOf, strays, turnedAt, withLiars } from "../model/clocks.js";
import { servers, unknownServers } from "../model/cluster.js";
import { decimal, timeOfDay } from "../texts/catalogue.js";
import { clockTexts, signed } from "../texts/clocks.js";
import { Dials } from "./dials.js";

/** @typedef {import("../model/clocks.js").Round} Round */
/** @typedef {import("../model/clocks.js").Clock} Clock */

const ROOMY_MAX = 4; // with more servers, the table has lower rows, and sums are short
const FRESH_SECONDS = 15; // the age of an older round stands out
const [ASK, TRIP, STRIKE, AVERAGE, ADJUST, OVER] = [1, 2, 3, 4, 5, 6];

const shownEvent = () => {
  const { history, at } = app.player;
  const step = currentStep();
  return step ? history.rounds.find(({ time }) => time === step.time) : roundAt(history, at);
};

const areAllStopped = () => servers(page.state).length > 0 && servers(page.state).every(isStopped);

/** "✕ down: s1, s2 · ‖ paused: s3", or "". */
function stoppedServers() {
  const stopped = servers(page.state).filter(isStopped);
  return [...new Set(stopped.map(partOf))].map((part) => `${part}: ${stopped.filter((role) => partOf(role) === part).map(({ name }) => name).join(", ")}`).join(" · ");
}

const dialsNow = () => servers(page.state).flatMap((role) => (role.ahead === null || isStopped(role) ? [] : [{ name: role.name, ahead: role.ahead, hasRoof: wearsRoof(role) }]));

/** @param {Clock} clock */
const wasMoved = ({ correction }) => Math.abs(correction ?? 0) > NOTABLE_SECONDS;

/** Where a clock stood before a lesson's card turned it. @param {{ name: string, ahead: number }} dial */
function beforeCard({ name, ahead }) {
  const earlier = page.cardActed ? (app.player.history.stateAt(page.cardActed).roles[name]?.ahead ?? ahead) : ahead;
  return Math.abs(earlier - ahead) > NARROW_SECONDS ? earlier : undefined;
}

/** Whether a card has turned every clock. A round that was under way then has seen only some of them move, and explains nothing. */
function hasCardTurnedAll() {
  const { history, at } = app.player;
  const turns = history.spans.faults.filter(({ told, since }) => told.event.fault === "skew" && since > page.cardActed && since <= at);
  return page.cardActed > 0 && dialsNow().every(({ name }) => turns.some(({ told }) => told.event.target === name));
}

function whyNoRound() {
  const { history, at } = app.player;
  const lastRoundAt = history.rounds.findLast(({ time }) => time <= at)?.time ?? 0;
  if (turnedAt(history, at) > lastRoundAt) return clockTexts().turned;
  return lastRoundAt ? clockTexts().otherServers : clockTexts().noRound;
}

/** @param {Round | undefined} round @param {number} phase @param {boolean} isSupposed whether the liar counts */
function sentenceOf(round, phase, isSupposed) {
  const words = clockTexts();
  if (phase === OVER && areAllStopped()) return words.noServer;
  const off = strays(dialsNow()).map(({ name }) => name);
  if (phase === OVER && off.length && round?.average !== null) return words.stray(off);
  const error = phase === OVER && !isSupposed ? commonError(dialsNow()) : 0;
  if (error && dialsNow().length === 1) return words.onlyWrong(dialsNow()[0].name, error);
  if (error && !round?.liars.length) return words.allWrong(error);
  if (!round && unknownServers(page.state).length) return words.lost(unknownServers(page.state).map(({ name }) => name));
  if (!round) return whyNoRound();
  const liars = round.liars.map(({ name }) => name);
  if (phase < STRIKE) return phase === ASK ? words.ask(round.coordinator) : words.trip;
  if (round.average === null) return words.noMajority;
  if (phase === AVERAGE || phase === ADJUST) return phase === AVERAGE ? words.average(round.average) : words.adjust;
  if (isSupposed) return words.supposed;
  if (error) return words.movedWrong(round.number, liars, error);
  if (phase === OVER && round.clocks.some(wasMoved) && !hasCardTurnedAll()) return words.corrected(round.number, liars);
  if (phase === OVER) return dialsNow().some((dial) => beforeCard(dial) !== undefined) ? words.setFromOutside : words.quiet;
  if (round.tolerance > NARROW_SECONDS && !liars.length) return words.wide(NARROW_SECONDS, round.tolerance);
  return liars.length ? words.strike(liars) : words.noLiar;
}

/** @param {{ real?: Round, round?: Round, phase: number }} props */
function Picture({ real, round, phase }) {
  const words = clockTexts();
  /** Where a clock stood before the round moved it. @param {Round | undefined} which @param {string} name */
  const before = (which, name) => {
    const clock = which?.clocks.find((one) => one.name === name && wasMoved(one));
    return which && clock && which.ahead + (clock.offset ?? 0);
  };
  if (!round || !real || phase === OVER) {
    const isCorrected = real?.clocks.some(wasMoved) && !hasCardTurnedAll();
    const now = dialsNow().map((dial) => ({ ...dial, before: isCorrected ? before(real, dial.name) : beforeCard(dial) }));
    const stopped = stoppedServers();
    const seconds = real ? Math.max(0, Math.floor(app.player.at - real.time)) : 0;
    const age = real && html` <span class="round-age ${seconds > FRESH_SECONDS ? "warn strong" : "soft"}">${words.round(real.number)}, ${words.ago(seconds)}</span>`;
    return html`${stopped ? html`<p class="stopped-servers strong">${stopped}${age}</p>` : html`<p class="soft dials-title">${words.dialsNow}${age}</p>`}
      ${!areAllStopped() && html`<${Dials} dials=${now} markers=${[]} label=${words.dialsNow} />`}
      ${unknownSentences().map((text) => html`<p class="bad strong">? ${text}</p>`)}`;
  }
  const dials = round.clocks.flatMap((clock) => {
    const ahead = round.ahead + (clock.offset ?? 0) + (phase === ADJUST ? (clock.correction ?? 0) : 0);
    const dial = { name: clock.name, ahead, hasRoof: clock.name === round.coordinator, isLiar: phase >= STRIKE && phase < ADJUST && round.liars.includes(clock) };
    return clock.offset === null ? [] : [{ ...dial, before: phase === ADJUST ? before(round, clock.name) : undefined }];
  });
  const markers = phase < AVERAGE || real.average === null ? [] : [{ ahead: real.ahead + real.average, text: words.averageMark, look: "act" }];
  if (markers.length && real.liars.length) markers.push({ ahead: real.ahead + (withLiars(real).average ?? 0), text: words.withLiarMark, look: "warn" });
  const label = phase === ADJUST ? words.dialsAfter : words.dialsBefore;
  return html`<p class="soft dials-title">${label}</p><${Dials} dials=${dials} markers=${markers} label=${label} />`;
}

/** @param {{ round: Round, clock: Clock, phase: number }} props */
function Row({ round, clock, phase }) {
  const words = clockTexts();
  const { name, offset, leftOut, correction } = clock;
  if (offset === null) return html`<tr data-server=${name}><th scope="row">${name}</th><td colspan="5" class="soft">${words.leftOut[leftOut] ?? leftOut}</td></tr>`;
  return html`<tr class=${phase >= STRIKE && round.liars.includes(clock) ? "liar" : ""} data-server=${name}>
    <th scope="row">${name}</th>
    <td class="reading" data-title=${words.columns.reading}>${timeOfDay(clock.reading, true)}</td>
    <td class="trip" data-title=${words.columns.trip}>${phase >= TRIP && (name === round.coordinator ? html`<span class="soft">${words.own}</span>` : `${decimal(clock.halfTrip, 3)}\u00a0s`)}</td>
    <td class="offset" data-title=${words.columns.offset}>${phase >= TRIP && signed(offset)}</td>
    <td class="counted strong ${leftOut ? "bad" : "ok"}" data-title=${words.columns.counted}>${phase >= STRIKE && (leftOut ? words.no : words.yes)}</td>
    <td class="correction strong" data-title=${words.columns.correction}>${phase >= ADJUST && (correction === null ? "–" : signed(correction))}</td>
  </tr>`;
}

/** @param {{ round: Round, phase: number }} props */
function Table({ round, phase }) {
  const words = clockTexts();
  return html`<div class="round" tabindex="0" role="group" aria-label=${words.round(round.number)}><table data-round=${round.number} data-time=${round.time}>
    <thead><tr><th scope="col">${words.round(round.number)}</th>${Object.values(words.columns).map((title) => html`<th scope="col">${title}</th>`)}</tr></thead>
    <tbody>${round.clocks.map((clock) => html`<${Row} key=${clock.name} round=${round} clock=${clock} phase=${phase} />`)}</tbody>
  </table></div>
  <p class="rules soft"><span>${unbroken(words.offsetRule(round.coordinator))}</span><span>${words.correctionRule}</span></p>`;
}

/** "(5.000 − 0.200 + 0.000) ÷ 3 = +1.600 s" @param {{ round: Round, look: string }} props */
function Sum({ round, look }) {
  const terms = round.clocks.filter(({ leftOut }) => !leftOut).map(({ offset }) => decimal(offset ?? 0, 3));
  const sum = terms.map((term, place) => (!place ? term : term.startsWith("−") ? ` − ${term.slice(1)}` : ` + ${term}`)).join("");
  const total = decimal(round.clocks.reduce((all, { offset, leftOut }) => all + (leftOut ? 0 : (offset ?? 0)), 0), 3);
  return html`<p class="sum">${round.clocks.length > ROOMY_MAX ? `${clockTexts().sum} ${total}` : `(${sum})`}${"\u00a0÷\u00a0"}${terms.length} <span class="result">=${"\u00a0"}<span class=${look}>${signed(round.average ?? 0)}</span></span></p>`;
}

/** The other way to count. @param {{ real: Round, isSupposed: boolean, toggle: () => void }} props */
function WhatIf({ real, isSupposed, toggle }) {
  const words = clockTexts();
  const other = isSupposed ? real : withLiars(real);
  const isOutvoted = real.liars.every(({ offset }) => Math.abs(real.ahead + (offset ?? 0)) < Math.abs(real.ahead + (real.average ?? 0)));
  return html`<div class="card what-if">
    <label class="row"><input type="checkbox" role="switch" checked=${isSupposed} onChange=${toggle} /><b>${words.countLiar}</b></label>
    <p class="soft">${isSupposed ? words.really : words.wouldBe}</p><${Sum} round=${other} look="warn" />
    ${other.clocks.length <= ROOMY_MAX && html`<p class="corrections"><span class="soft">${words.corrections}</span>
      ${other.clocks.map(({ name, correction }) => correction !== null && html`<span data-server=${name}><b>${name}</b> ${signed(correction)}</span>`)}</p>`}
    <p>${isOutvoted ? words.outvoted : words.drags}</p>
  </div>`;
}

function ClocksTab() {
  const words = clockTexts();
  const [wantsLiar, setWantsLiar] = useState(false);
  const event = shownEvent();
  const phase = currentStep()?.phase ?? OVER;
  const real = event && !(phase === OVER && areAllStopped()) ? roundOf(event) : undefined;
  const hasLiar = Boolean(real?.liars.length) && phase >= AVERAGE;
  const isSupposed = wantsLiar && hasLiar;
  const round = real && isSupposed ? withLiars(real) : real;
  const counted = round?.clocks.filter(({ leftOut }) => !leftOut).map(({ name }) => name) ?? [];
  return html`<div class="headline"><h1 aria-live="polite">${unbroken(sentenceOf(round, phase, isSupposed))}</h1><${NextButton} begin=${words.begin} /></div>
    <${Phases} names=${words.phases} now=${round ? phase : 0} />
    <div class="with-cards ${phase >= AVERAGE && round?.average !== null ? "averaged" : ""}">
      <div class="card clocks ${servers(page.state).length > ROOMY_MAX ? "many" : ""} ${phase < OVER ? "walking" : ""} ${phase < STRIKE ? "measuring" : ""}"><${Picture} real=${real} round=${round} phase=${phase} />${round && html`<${Table} round=${round} phase=${phase} />`}</div>
      <div class="cards">
        ${round && html`<div class="card average">
          ${phase < AVERAGE || round.average === null
            ? html`<p>${phase === TRIP ? words.estimate : phase < AVERAGE ? words.averageLater : words.noMajority}</p>`
            : html`<h2>${unbroken(words.averageOf(counted))}</h2><${Sum} round=${round} look="act" />`}
          ${phase === ADJUST && html`<p>${words.whyDifference}</p>`}
          ${phase >= STRIKE && phase !== ADJUST && round.tolerance > 0 && !isSupposed && html`<p class="tolerance">${words.agree(round.tolerance)}</p>`}</div>`}
        ${hasLiar && html`<${WhatIf} real=${real} isSupposed=${isSupposed} toggle=${() => setWantsLiar(!wantsLiar)} />`}
        ${!round && !areAllStopped() && turnedAt(app.player.history, app.player.at) > 0 && html`<p class="card average">${words.waiting}</p>`}
        ${!hasLiar && !areAllStopped() && canBreak() && html`<p class="card soft">${words.tryIt}</p>`}
      </div>
    </div>`;
}

function steps() {
  const event = shownEvent();
  const phases = event?.agreed ? [ASK, TRIP, STRIKE, AVERAGE, ADJUST] : [ASK, TRIP, STRIKE];
  return event ? phases.map((phase) => ({ time: event.time, phase })) : [];
}

addTab({
  name: "clocks",
  order: 40,
  key: "c",
  label: () => clockTexts().tab,
  isOffered: () => (page.isLive && !page.isScript) || app.player.history.rounds.length > 0,
  View: ClocksTab,
  steps,
});
