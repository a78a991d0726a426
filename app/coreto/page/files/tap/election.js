// The Election lens for a tapped system: its own calls, answers and announcements, one below the other.

import { Roof } from "../base/icons.js";
import { html, useLayoutEffect, useRef } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { toggleRole } from "../frame/breaking.js";
import { partLook, partOf } from "../frame/roles.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { rolesOf } from "../model/health.js";
import { listOf, timeOfDay } from "../texts/catalogue.js";
import { electionTexts } from "../texts/election.js";
import { tapLensTexts } from "../texts/tap-lenses.js";
import { duration, moment, namedCoordinators, open, receiversOf, sentenceOf, shownMessage, tap } from "./shown.js";

/** @typedef {import("./store.js").Decoded} Decoded */
/** @typedef {{ time: number, message?: Decoded, told?: import("../model/types.js").Told }} Row */

const ROWS_MAX = 60;
const STEPS_MAX = 24;
/** A longer pause is written between two rows. */
const PAUSE_SECONDS = 3;

/** @param {import("../model/types.js").JournalEvent} event */
function concernsElection({ event, name, fault }) {
  if (event === "fault_changed") return !["kill", "restart"].includes(fault);
  const isOfServer = ["role_ended", "role_started"].includes(event) && page.state.roles[name]?.kind === "server";
  return isOfServer || event === "coordinator_named";
}

/** The latest rows up to the shown moment, oldest first. @returns {Row[]} */
function rowsNow() {
  const calls = tap.store.until("election", moment()).slice(-ROWS_MAX);
  const told = app.player.toldUntil().filter(({ event }) => concernsElection(event));
  return [
    ...calls.map((message) => ({ time: message.time, message })),
    ...told.map((one) => ({ time: one.event.time, told: one, message: tap.store.byId.get(one.event.message) })),
  ]
    .sort((one, other) => one.time - other.time)
    .slice(-ROWS_MAX);
}

export const latestOfElection = () => rowsNow().findLast(({ message }) => message)?.message;

/** The latest election, from the fault that came before it. */
export function electionSteps() {
  const all = rowsNow();
  const rows = all.slice(0, all.findLastIndex(({ message, told }) => message ?? told?.event.coordinator) + 1);
  const beginsOne = (/** @type {Row} */ row, /** @type {number} */ place) =>
    place > 0 && rows[place - 1].told?.event.coordinator && row.time - rows[place - 1].time > PAUSE_SECONDS;
  const latest = rows.slice(Math.max(0, rows.findLastIndex(beginsOne))).slice(-STEPS_MAX);
  return latest.map(({ time }, place) => ({ time, phase: place + 1 }));
}

/** @param {Row} row */
function describe({ message, told }) {
  const words = tapLensTexts().election;
  if (told || !message) return told ? `${sentenceOf(told)}.` : "";
  const others = listOf(receiversOf(message)) || words.nobody;
  return (message.pattern === "reply" ? words.answers : words.calls)(message.source, others, message.kind);
}

/** @param {Row[]} rows @param {string[]} named */
function headline(rows, named) {
  const words = tapLensTexts().election;
  if (currentStep() && rows.length) return describe(rows[rows.length - 1]);
  if (named.length) return named.length > 1 ? words.several(named) : words.one(named[0]);
  const last = app.player.toldUntil().findLast(({ event }) => event.coordinator);
  return last ? words.gone(last.event.coordinator) : words.none;
}

/** @param {{ role: import("../model/types.js").Role, isNamed: boolean }} props */
function Head({ role, isNamed }) {
  const words = tapLensTexts();
  const ranked = tap.store.until("rank", moment()).findLast((reply) => receiversOf(reply).includes(role.name));
  return html`<li class=${role.life} data-server=${role.name}>
    <button class="server" title=${role.name} aria-pressed=${page.selected === role.name} onClick=${() => toggleRole(role.name)}><b>${role.name}</b></button>
    ${ranked && html`<span class="soft">≈ rank ${ranked.reading.rank}</span>`}
    ${role.life !== "up" && html`<span class=${partLook(role)}>${partOf(role)}</span>`}
    ${isNamed && html`<${Roof} /><span class="guess">${words.coordinator}</span>`}
  </li>`;
}

/** An arrow from the sender to each receiver. @param {{ row: Row, columns: string[] }} props */
function Arrows({ row: { message, told }, columns }) {
  const words = tapLensTexts();
  const middle = (/** @type {string} */ name) => (100 * (columns.indexOf(name) + 0.5)) / columns.length;
  const source = message?.source ?? told?.event.name;
  const from = middle(source);
  const ends = (message ? receiversOf(message) : []).filter((name) => name !== source && columns.includes(name));
  const places = [from, ...ends.map(middle)];
  const isOpen = message?.pattern === "request" && !message.reply;
  const label = told ? `≈ ${words.election.named(told.event.coordinator)}` : message?.kind;
  const centre = (Math.min(...places) + Math.max(...places)) / 2;
  return html`<span class="tap-arrows ${told ? "announcement" : message?.pattern}" aria-hidden="true">
    ${ends.map(middle).map((to) => html`<i class=${to < from ? "left" : "right"} style=${{ left: `${Math.min(from, to)}%`, width: `${Math.abs(to - from)}%` }} />`)}
    <i class="from" style=${{ left: `${from}%` }} />
    <span style=${{ left: `${centre}%`, translate: `-${centre}%` }}>${label}${isOpen && html` <b class="warn">${words.noAnswer}</b>`}</span>
  </span>`;
}

/** @param {{ rows: Row[], columns: string[] }} props */
function Rows({ rows, columns }) {
  const words = tapLensTexts().election;
  const chosen = shownMessage();
  return rows.map((row, place) => {
    const pause = place ? row.time - rows[place - 1].time : 0;
    const time = html`<time>${timeOfDay(row.time, true)}</time>`;
    return html`${pause > PAUSE_SECONDS && html`<li class="pause soft">${words.later(duration(pause))}</li>`}
      <li>${
        row.told && !row.told.event.coordinator
          ? html`<p>${time}<span class="tap-across ${row.told.event.event}">${sentenceOf(row.told)}</span></p>`
          : html`<button aria-pressed=${Boolean(chosen) && row.message === chosen} onClick=${() => open(row.message)}>
              ${time}<span class="unseen">${describe(row)}</span><${Arrows} row=${row} columns=${columns} /></button>`
      }</li>`;
  });
}

export function TappedElection() {
  const words = tapLensTexts().election;
  const box = useRef(/** @type {Element | null} */ (null));
  const rows = rowsNow();
  const named = namedCoordinators();
  const involved = rows.flatMap(({ message, told }) => [
    told?.event.name,
    message?.source,
    ...(message && message.pattern !== "publication" ? receiversOf(message) : []),
  ]);
  const shown = rolesOf(page.state).filter(({ kind, name }) => kind === "server" || involved.includes(name));
  useLayoutEffect(() => void box.current?.scrollTo(0, box.current.scrollHeight), [rows.at(-1)?.time]);
  return html`<div class="headline"><h1 aria-live="polite">${headline(rows, named)}</h1><${NextButton} begin=${electionTexts().begin} /></div>
    <div class="card tap-sheet tap-election" ref=${box} tabindex="0" role="region" aria-label=${words.title} style=${{ "--columns": String(shown.length || 1) }}>
      <ul>${shown.map((role) => html`<${Head} role=${role} isNamed=${named.includes(role.name)} />`)}</ul>
      <ol><${Rows} rows=${rows} columns=${shown.map(({ name }) => name)} /></ol>
    </div>
    <p class="soft tap-limit">${words.limit}</p>`;
}
