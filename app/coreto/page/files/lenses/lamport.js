// The Lamport lens: events with their numbers, each with its sum.

import { html, useSize } from "../base/view.js";
import { app, change, page } from "../frame/app.js";
import { addTab } from "../frame/registry.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { PROGRAMS_LATE_SECONDS, PeopleCounter, ProgramsCounter, latestOf } from "../model/happenings.js";
import { inOrder } from "../model/health.js";
import { count, counterExample } from "../model/lamport.js";
import { lamportTexts } from "../texts/lamport.js";
import { isBot, labelOf, pinned } from "./entries.js";
import { LANE_MIN, Lanes, laneClass, receiptSum } from "./lamport-lanes.js";
import { PLAYERS, SandboxControls, sandboxEvents } from "./lamport-sandbox.js";

/** @typedef {import("../model/lamport.js").Counted} Counted */
/** @typedef {import("../model/lamport.js").Rule} Rule */
/** @typedef {"people" | "programs" | "sandbox"} Source */

const STEPS_MAX = 6;
const LANES = { people: 3, programs: 4, max: 6 }; // at least, and at most if the screen has room
const AROUND_REM = 6.5; // the height of the diagram's buttons and legend

/** How many lanes the screen has room for. */
let room = 0;

/** What the viewer has chosen. `since`: the moment from which events are counted. @type {{ source: Source | "", rule: Rule | "", selected: string, since: number, moves: string[], holdsCard: boolean }} */
const chosen = { source: "", rule: "", selected: "", since: 0, moves: [], holdsCard: false };

/** The counters of each history, by source, rule and start. @type {WeakMap<object, Map<string, any>>} */
const counters = new WeakMap();

/** @param {Partial<typeof chosen>} changes */
function choose(changes) {
  Object.assign(chosen, changes);
  change({ walk: null });
}

/** For a card: its moves in the sandbox, or else what people did up to its message. @param {Rule} rule @param {string[]} moves */
export function showLamport(rule, moves) {
  const source = moves.length || rule === "vector" ? "sandbox" : "people";
  choose({ source, rule, moves, selected: "", holdsCard: true });
}

export const sandboxMoves = () => chosen.moves;

/** A script and an older journal do not tell what people did. */
const hasPeople = () =>
  !page.isScript && (page.isLive || app.player.history.writes.all.some(({ entry }) => entry.user));

/** @returns {Source[]} */
const sources = () => (hasPeople() ? ["people", "programs", "sandbox"] : ["programs", "sandbox"]);
const source = () => sources().find((one) => one === chosen.source) ?? sources()[0];

/** @returns {Rule[]} */
function rules() {
  if (source() !== "programs") return source() === "sandbox" ? ["book", "course", "vector"] : ["book", "course"];
  // A script can deliver a message long after its send, which would change every count since then.
  if (page.isScript) return ["wire"];
  return ["book", "course", "wire"];
}

const rule = () => rules().find((one) => one === chosen.rule) ?? rules()[0];

/** All events of people or programs that the page knows. @returns {Counted[]} */
function counted() {
  const { history, at: moment } = app.player;
  const since = chosen.since <= moment ? chosen.since : 0;
  const known = counters.get(history) ?? new Map();
  const key = [source(), rule(), since].join();
  const counter = known.get(key) ?? new (source() === "people" ? PeopleCounter : ProgramsCounter)(rule());
  counters.set(history, known.set(key, counter));
  if (counter instanceof PeopleCounter) return counter.follow(history.writes.changes, since);
  const isWhole = page.isScript || history.frames.at(-1)?.number === page.recording?.frames;
  const until = isWhole ? Infinity : history.last - PROGRAMS_LATE_SECONDS;
  return counter.follow(history.deliveries, { since, until });
}

/** The index of the card's own message, while the lens ends with it. */
const heldIndex = () =>
  chosen.holdsCard && source() === "people" && pinned()?.isOwn ? pinned()?.stored.at(-1)?.index : undefined;

function drawnEvents() {
  if (source() === "sandbox") return count(sandboxEvents(chosen.moves), rule(), PLAYERS);
  const all = counted();
  const held = heldIndex();
  const own = held ? all.findLastIndex(({ entry }) => entry?.index === held) : -1;
  const events = all.slice(0, 1 + (own >= 0 ? own : all.findLastIndex(({ time = 0 }) => time <= app.player.at)));
  const most = Math.min(LANES.max, Math.max(room, source() === "people" ? LANES.people : LANES.programs));
  if (source() === "programs") return latestOf(events, most, ({ sent }) => sent !== undefined);
  const isHuman = (/** @type {Counted} */ { entry }) => entry !== undefined && !isBot(entry);
  const hasHumans = events.some(isHuman);
  const last = (own >= 0 && held) || Infinity;
  /** @param {Counted} event */
  const isAct = (event) =>
    event.type !== "receive" && (isHuman(event) || !hasHumans) && (event.entry?.index ?? 0) <= last;
  const drawn = latestOf(events, most, isAct);
  for (const event of drawn) if (event.entry) event.label = labelOf(event.entry).text; // a text may come later
  return drawn;
}

/** @param {number[]} vector */
const written = (vector) => `(${vector.join(",")})`;

/** @param {{ event: Counted, events: Counted[] }} props */
function VectorSum({ event, events }) {
  const words = lamportTexts().vectors;
  const { who, sent, vector } = event;
  const before = events.slice(0, events.indexOf(event)).findLast((other) => other.who === who);
  const own = written(before?.vector ?? vector.map(() => 0));
  const step = written(PLAYERS.map((lane) => Number(lane === who)));
  return html`<p class="sum vectors">${sent ? `max(${own}, ${written(sent.vector)})` : own} <span class="result">+ ${step} = ${written(vector)}</span></p>
    <p>${sent ? words.receives : words.adds}</p>`;
}

/** The sum of the selected event. @param {{ event: Counted, events: Counted[], lanes: string[] }} props */
function SumCard({ event, events, lanes }) {
  const words = lamportTexts();
  const { who, type, before, came, value, sent } = event;
  const own = html`<b class="tinted ${laneClass(lanes, who)}">${before}</b>`;
  const title = html`<h2><span class="tinted ${laneClass(lanes, who)}">${who}</span> ${words.does[type](event.label)}</h2>`;
  if (rule() === "vector")
    return html`<div class="card selected">${title}<${VectorSum} event=${event} events=${events} /></div>`;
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
  const example = selected && rule() !== "wire" ? counterExample(events, selected, rule()) : undefined;
  const other = rule() === "book" ? "course" : "book";
  return html`<div class="cards">
    ${selected && html`<${SumCard} event=${selected} events=${events} lanes=${lanes} />`}
    <div class="card rule-choice"><p class="either" role="group" aria-label=${words.rule}>
      ${rules().map((one) => html`<button aria-pressed=${one === rule()} onClick=${() => choose({ rule: one })}>${words.rules[one]}</button>`)}</p>
      ${selected?.sent && rule() !== "vector" && html`<p class="other-rule">${words.other[rule()]} <b>${receiptSum(selected, other)} = ${Math.max(selected.before, selected.came) + (other === "book" ? 1 : 0)}</b></p>`}</div>
    ${
      selected &&
      example &&
      rule() === "vector" &&
      html`<div class="card"><h2>${words.zones.concurrent}</h2>
      <p>${words.vectors.concurrent(written(selected.vector), written(example.vector))}</p></div>`
    }
    ${
      selected &&
      example &&
      rule() !== "vector" &&
      html`<div class="card"><h2>${words.reverse}</h2>
      <p>${example.value < selected.value ? words.smaller(example.who, example.value, selected.value) : words.unrelated(example.who, example.value)}</p></div>`
    }
  </div>`;
}

/** Whether a counter grew between two drawn events of a lane. @param {Counted[]} events */
const hasGaps = (events) =>
  events.some(
    ({ who, before }, place) => before !== (events.slice(0, place).findLast((one) => one.who === who)?.value ?? before),
  );

function LamportLens() {
  const words = lamportTexts();
  const { ref, height, rem } = useSize();
  room = Math.floor((height / rem - AROUND_REM) / LANE_MIN);
  const all = drawnEvents();
  const step = currentStep();
  const events = step ? all.slice(0, step.phase) : all;
  const own = events.find(({ type, entry }) => type === "send" && entry && entry.index === heldIndex());
  const selected = step ? events.at(-1) : (events.find(({ id }) => id === chosen.selected) ?? own ?? events.at(-1));
  const lanes = source() === "sandbox" ? PLAYERS : [...new Set(all.map(({ who }) => who))].sort(inOrder);
  /** @param {string} id */
  const select = (id) => {
    if (source() === "programs" && !page.isScript) app.player.goTo(app.player.at); // their events would be gone in a moment
    choose({ selected: id });
  };
  const again = () => {
    if (source() === "sandbox") return choose({ selected: "", moves: [] });
    const known = counters.get(app.player.history);
    for (const key of known?.keys() ?? []) if (!key.endsWith(",0")) known?.delete(key);
    return choose({ selected: "", since: app.player.at, holdsCard: false });
  };
  return html`<div class="headline"><h1>${words.headlines[rule()]}</h1><${NextButton} begin=${words.begin} /></div>
    <div class="with-cards" ref=${ref}>
      <div class="card diagram">
        <div class="row diagram-tools"><span class="either" role="group" aria-label=${words.source}>
          ${sources().map((one) => html`<button aria-pressed=${one === source()} onClick=${() => choose({ source: one, selected: "", holdsCard: false })}>${words.sources[one]}</button>`)}</span>
          <button class="end" onClick=${again}>${words.again}</button></div>
        ${!events.length && html`<p class="soft">${words.empty[source()]}</p>`}
        <${Lanes} events=${events} lanes=${lanes} selected=${selected} rule=${rule()} select=${select} />
        <ul class="legend zones"><li><i class="past" /><b class="act">${words.zones.past}</b> ${words.pastHelp}</li><li><i class="future" /><b class="ok">${words.zones.future}</b></li>
          <li><i class="hatched" /><b>${words.zones.concurrent}</b> ${words.concurrentHelp}</li>
          ${source() !== "sandbox" && hasGaps(events) && html`<li class="soft">${words.gaps}</li>`}</ul>
        ${source() === "sandbox" && html`<${SandboxControls} lines=${chosen.moves} set=${(/** @type {string[]} */ moves) => choose({ selected: "", moves })} />`}
      </div>
      <${Cards} events=${events} selected=${selected} lanes=${lanes} />
    </div>`;
}

/** The latest events, one after the other; `phase` is the number of events that are shown. */
const steps = () =>
  source() === "sandbox"
    ? []
    : drawnEvents()
        .map((_, place) => ({ time: app.player.at, phase: place + 1 }))
        .slice(-STEPS_MAX);

addTab({ name: "lamport", order: 50, key: "t", label: () => "Lamport", View: LamportLens, steps });
