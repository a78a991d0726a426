// The Election tab for a tapped system: its own calls, answers and announcements, one below the other.

import { Roof } from "../base/icons.js";
import { html, useLayoutEffect, useRef } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { toggleRole } from "../frame/breaking.js";
import { partLook, partOf } from "../frame/roles.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { rolesOf } from "../model/cluster.js";
import { listOf, timeOfDay } from "../texts/catalogue.js";
import { electionTexts } from "../texts/election.js";
import { tapTabTexts } from "../texts/tap-tabs.js";
import { duration, moment, namedCoordinators, open, receiversOf, sentenceOf, shownMessage, tap } from "./shown.js";
import { tableCell } from "./table.js";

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
    ...told.map((stateEvent) => ({
      time: stateEvent.event.time,
      told: stateEvent,
      message: tap.store.byId.get(stateEvent.event.message),
    })),
  ]
    .sort((first, second) => first.time - second.time)
    .slice(-ROWS_MAX);
}

export const latestOfElection = () => rowsNow().findLast(({ message }) => message)?.message;

/** The latest election, from the fault that came before it. */
export function electionSteps() {
  const allRows = rowsNow();
  const rows = allRows.slice(0, allRows.findLastIndex(({ message, told }) => message ?? told?.event.coordinator) + 1);
  const beginsElection = (/** @type {Row} */ row, /** @type {number} */ index) =>
    index > 0 && rows[index - 1].told?.event.coordinator && row.time - rows[index - 1].time > PAUSE_SECONDS;
  const latest = rows.slice(Math.max(0, rows.findLastIndex(beginsElection))).slice(-STEPS_MAX);
  return latest.map(({ time }, index) => ({ time, phase: index + 1 }));
}

/** @param {Row} row */
function describe({ message, told }) {
  const texts = tapTabTexts().election;
  if (told || !message) return told ? `${sentenceOf(told)}.` : "";
  const others = listOf(receiversOf(message)) || texts.nobody;
  return (message.pattern === "reply" ? texts.answers : texts.calls)(message.source, others, message.kind);
}

/** @param {Row[]} rows @param {string[]} named */
function headline(rows, named) {
  const texts = tapTabTexts().election;
  if (currentStep() && rows.length) return describe(rows[rows.length - 1]);
  if (named.length) return named.length > 1 ? texts.several(named) : texts.one(named[0]);
  const lastAnnouncement = app.player.toldUntil().findLast(({ event }) => event.coordinator);
  return lastAnnouncement ? texts.gone(lastAnnouncement.event.coordinator) : texts.none;
}

/** @param {{ role: import("../model/types.js").Role, isNamed: boolean }} props */
function Head({ role, isNamed }) {
  const texts = tapTabTexts();
  const rank = tableCell("rank", role.name);
  return html`<li class=${role.life} data-server=${role.name}>
    <button class="server" title=${role.name} aria-pressed=${page.selected === role.name} onClick=${() => toggleRole(role.name)}><b>${role.name}</b></button>
    ${rank && html`<span class="soft">≈ rank ${rank.text}</span>`}
    ${role.life !== "up" && html`<span class=${partLook(role)}>${partOf(role)}</span>`}
    ${isNamed && html`<${Roof} /><span class="guess">${texts.coordinator}</span>`}
  </li>`;
}

/** An arrow from the sender to each receiver. @param {{ row: Row, columns: string[] }} props */
function Arrows({ row: { message, told }, columns }) {
  const texts = tapTabTexts();
  const centreOfColumn = (/** @type {string} */ name) => (100 * (columns.indexOf(name) + 0.5)) / columns.length;
  const source = message?.source ?? told?.event.name;
  const from = centreOfColumn(source);
  const receivers = (message ? receiversOf(message) : []).filter((name) => name !== source && columns.includes(name));
  const positions = [from, ...receivers.map(centreOfColumn)];
  const isOpen = message?.pattern === "request" && !message.reply;
  const label = told ? `≈ ${texts.election.named(told.event.coordinator)}` : message?.kind;
  const centre = (Math.min(...positions) + Math.max(...positions)) / 2;
  return html`<span class="tap-arrows ${told ? "announcement" : message?.pattern}" aria-hidden="true">
    ${receivers.map(centreOfColumn).map((to) => html`<i class=${to < from ? "left" : "right"} style=${{ left: `${Math.min(from, to)}%`, width: `${Math.abs(to - from)}%` }} />`)}
    <i class="from" style=${{ left: `${from}%` }} />
    <span style=${{ left: `${centre}%`, translate: `-${centre}%` }}>${label}${isOpen && html` <b class="warn">${texts.noAnswer}</b>`}</span>
  </span>`;
}

/** @param {{ rows: Row[], columns: string[] }} props */
function Rows({ rows, columns }) {
  const texts = tapTabTexts().election;
  const selectedMessage = shownMessage();
  return rows.map((row, index) => {
    const pause = index ? row.time - rows[index - 1].time : 0;
    const time = html`<time>${timeOfDay(row.time, true)}</time>`;
    return html`${pause > PAUSE_SECONDS && html`<li class="pause soft">${texts.later(duration(pause))}</li>`}
      <li>${
        row.told && !row.told.event.coordinator
          ? html`<p>${time}<span class="tap-across ${row.told.event.event}">${sentenceOf(row.told)}</span></p>`
          : html`<button aria-pressed=${Boolean(selectedMessage) && row.message === selectedMessage} onClick=${() => open(row.message)}>
              ${time}<span class="unseen">${describe(row)}</span><${Arrows} row=${row} columns=${columns} /></button>`
      }</li>`;
  });
}

export function TappedElection() {
  const texts = tapTabTexts().election;
  const box = useRef(/** @type {Element | null} */ (null));
  const rows = rowsNow();
  const named = namedCoordinators();
  const involved = rows.flatMap(({ message, told }) => [
    told?.event.name,
    message?.source,
    ...(message && message.pattern !== "publication" ? receiversOf(message) : []),
  ]);
  const columnRoles = rolesOf(page.state).filter(({ kind, name }) => kind === "server" || involved.includes(name));
  useLayoutEffect(() => void box.current?.scrollTo(0, box.current.scrollHeight), [rows.at(-1)?.time]);
  return html`<div class="headline"><h1 aria-live="polite">${headline(rows, named)}</h1><${NextButton} begin=${electionTexts().begin} /></div>
    <div class="card tap-sheet tap-election" ref=${box} tabindex="0" role="region" aria-label=${texts.title} style=${{ "--columns": String(columnRoles.length || 1) }}>
      <ul>${columnRoles.map((role) => html`<${Head} role=${role} isNamed=${named.includes(role.name)} />`)}</ul>
      <ol><${Rows} rows=${rows} columns=${columnRoles.map(({ name }) => name)} /></ol>
    </div>
    <p class="soft tap-limit">${texts.limit}</p>`;
}
