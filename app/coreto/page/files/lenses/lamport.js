// The Lamport lens: events counted from 0, each with its sum.

import { html, useSize } from "../base/view.js";
import { app, change, page } from "../frame/app.js";
import { addTab } from "../frame/registry.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { ofPeople, ofPrograms } from "../model/happenings.js";
import { inOrder } from "../model/health.js";
import { count, counterExample } from "../model/lamport.js";
import { lamportTexts } from "../texts/lamport.js";
import { isBot, labelOf } from "./entries.js";
import { LANE_MIN, Lanes, laneClass, receiptSum } from "./lamport-lanes.js";
import { PLAYERS, SandboxControls, moves } from "./lamport-sandbox.js";

/** @typedef {import("../model/lamport.js").Counted} Counted */
/** @typedef {import("../model/lamport.js").Rule} Rule */
/** @typedef {"people" | "programs" | "sandbox"} Source */

const STEPS_MAX = 6;
const LANES = { people: 3, programs: 4, max: 6 }; // at least, and at most if the screen has room
const AROUND_REM = 6.5; // the height of the diagram's buttons and legend

/** How many lanes the screen has room for. */
let room = 0;

/** What the viewer has chosen. `since`: the moment from which events are counted. @type {{ source: Source | "", rule: Rule | "", selected: string, since: number }} */
const chosen = { source: "", rule: "", selected: "", since: 0 };

/** @param {Partial<typeof chosen>} changes */
function choose(changes) {
  Object.assign(chosen, changes);
  change({ walk: null });
}

/** For a lesson that has just taught that rule. */
export const countPeopleByCourse = () => choose({ source: "people", rule: "course", selected: "" });

/** A script, a tapped system and an older journal do not tell what people did. */
const hasPeople = () => !page.isScript && page.state.source.hasChat && (page.isLive || app.player.history.writes.all.some(({ entry }) => entry.user));

/** @returns {Source[]} */
const sources = () => (hasPeople() ? ["people", "programs", "sandbox"] : ["programs", "sandbox"]);
const source = () => sources().find((one) => one === chosen.source) ?? sources()[0];

/** @returns {Rule[]} */
const rules = () => (source() !== "programs" ? ["book", "course"] : !page.state.source.hasParts ? ["wire", "book", "course"] : ["book", "course", "wire"]);
const rule = () => rules().find((one) => one === chosen.rule) ?? rules()[0];

function happenings() {
  if (source() === "sandbox") return moves;
  const { history, at: moment } = app.player;
  const since = chosen.since <= moment ? chosen.since : 0;
  const most = Math.min(LANES.max, Math.max(room, source() === "people" ? LANES.people : LANES.programs));
  if (source() === "programs") {
    // The broker and the proxy of a tapped system pass messages on unchanged, so they have no counter.
    const isLane = (/** @type {string} */ name) => page.state.source.hasFixedRoles || !["broker", "proxy"].includes(page.state.roles[name]?.kind);
    return ofPrograms(history.deliveries, { since, moment, most, isLane });
  }
  const writes = history.writes.until(moment);
  const human = writes.filter(({ entry }) => !isBot(entry));
  const hasHumans = human.some(({ entry }) => entry.user);
  return ofPeople(hasHumans ? human : writes, { since, moment, most, labelOf: (entry) => labelOf(entry).text });
}

/** The sum of the selected event. @param {{ event: Counted, lanes: string[] }} props */
function SumCard({ event, lanes }) {
  const words = lamportTexts();
  const { who, type, before, came, value, sent } = event;
  const own = html`<b class="tinted ${laneClass(lanes, who)}">${before}</b>`;
  const title = html`<h2><span class="tinted ${laneClass(lanes, who)}">${who}</span> ${words.does[type](event.label)}</h2>`;
  if (sent) {
    const theirs = html`<b class="tinted ${laneClass(lanes, sent.who)}">${came}</b>`;
    return html`<div class="card selected">${title}<p class="sum">max(${own}, ${theirs})${rule() === "book" && " + 1"} <span class="result">= ${value}</span></p>
      ${rule() === "wire" ? html`<p>${words.atLeast}</p>` : html`<p>${own} ${words.wasOnCounter}</p><p>${theirs} ${words.cameWith(sent.who)}</p>`}</div>`;
  }
  if (rule() === "wire") {
    const note = !value ? words.noValue : value <= before ? words.tooLow(before) : words.carried;
    return html`<div class="card selected">${title}<p class="sum">${value || "?"}</p><p class=${value && value <= before ? "bad" : ""}>${note}</p></div>`;
  }
  return html`<div class="card selected">${title}<p class="sum">${own}${value > before && ` + 1 = ${value}`}</p>
    <p>${type === "send" ? words.addsOne : words.ownEvent[rule()]}</p>${source() === "people" && type === "send" && html`<p class="soft">${words.inLog(event.stamp)}</p>`}</div>`;
}

/** @param {{ events: Counted[], selected?: Counted, lanes: string[] }} props */
function Cards({ events, selected, lanes }) {
  const words = lamportTexts();
  const example = selected && rule() !== "wire" ? counterExample(events, selected) : undefined;
  const other = rule() === "book" ? "course" : "book";
  return html`<div class="cards">
    ${selected && html`<${SumCard} event=${selected} lanes=${lanes} />`}
    <div class="card"><p class="either" role="group" aria-label=${words.rule}>
      ${rules().map((one) => html`<button aria-pressed=${one === rule()} onClick=${() => choose({ rule: one })}>${words.rules[one]}</button>`)}</p>
      ${selected?.sent && html`<p class="other-rule">${words.other[rule()]} <b>${receiptSum(selected, other)} = ${Math.max(selected.before, selected.came) + (other === "book" ? 1 : 0)}</b></p>`}</div>
    ${selected && example && html`<div class="card"><h2>${words.reverse}</h2>
      <p>${example.value < selected.value ? words.smaller(example.who, example.value, selected.value) : words.unrelated(example.who, example.value)}</p></div>`}
  </div>`;
}

function LamportLens() {
  const words = lamportTexts();
  const { ref, height, rem } = useSize();
  room = Math.floor((height / rem - AROUND_REM) / LANE_MIN);
  const all = count(happenings(), rule());
  const step = currentStep();
  const events = step ? all.slice(0, step.phase) : all;
  const selected = step ? events.at(-1) : (events.find(({ id }) => id === chosen.selected) ?? events.at(-1));
  const lanes = source() === "sandbox" ? PLAYERS : [...new Set(all.map(({ who }) => who))].sort(inOrder);
  /** @param {string} id */
  const select = (id) => {
    if (source() === "programs" && !page.isScript) app.player.goTo(app.player.at); // their events would be gone in a moment
    choose({ selected: id });
  };
  const again = () => {
    if (source() === "sandbox") moves.length = 0;
    choose({ selected: "", since: source() === "sandbox" ? chosen.since : app.player.at });
  };
  return html`<div class="headline"><h1>${words.headlines[rule()]}</h1><${NextButton} begin=${words.begin} /></div>
    <div class="with-cards" ref=${ref}>
      <div class="card diagram">
        <div class="row diagram-tools"><span class="either" role="group" aria-label=${words.source}>
          ${sources().map((one) => html`<button aria-pressed=${one === source()} onClick=${() => choose({ source: one, selected: "" })}>${words.sources[one]}</button>`)}</span>
          <button class="end" onClick=${again}>${words.again}</button></div>
        ${!events.length && html`<p class="soft">${words.empty[source()]}</p>`}
        <${Lanes} events=${events} lanes=${lanes} selected=${selected} rule=${rule()} select=${select} />
        <ul class="legend zones"><li><i class="past" /><b class="act">${words.zones.past}</b> ${words.pastHelp}</li><li><i class="future" /><b class="ok">${words.zones.future}</b></li>
          <li><i class="hatched" /><b>${words.zones.concurrent}</b> ${words.concurrentHelp}</li></ul>
        ${source() === "sandbox" && html`<${SandboxControls} changed=${() => choose({ selected: "" })} />`}
      </div>
      <${Cards} events=${events} selected=${selected} lanes=${lanes} />
    </div>`;
}

/** The latest events, one after the other; `phase` is the number of events that are shown. */
const steps = () => (source() === "sandbox" ? [] : happenings().map((_, place) => ({ time: app.player.at, phase: place + 1 })).slice(-STEPS_MAX));

addTab({ name: "lamport", order: 50, key: "t", label: () => "Lamport", View: LamportLens, steps });
