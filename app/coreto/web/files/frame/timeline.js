// The bottom of the page: who coordinated, what was broken, and the playhead.

import { hueClass } from "../base/colours.js";
import { Icon } from "../base/icons.js";
import { widthOf } from "../base/measure.js";
import { html, useSize } from "../base/view.js";
import { SPEEDS } from "../model/player.js";
import { stretches } from "../model/spans.js";
import { language, timeOfDay } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { app, change, goLive, page } from "./app.js";
import { isStale } from "./status.js";

/** @typedef {import("../model/spans.js").Span} Span */

const LABEL_MARGIN = 0.7; // rem
const WINDOW_SECONDS = 300; // of a running cluster
const POSITIONS = 2000; // of the slider
const BARS = 120;

/** Hold a moment. @param {number} moment */
export function hold(moment) {
  app.player.goTo(moment);
  change({ walk: null });
}

/** Go to the next state event (1) or the previous one (−1). @param {number} direction */
export const stepByEvent = (direction) => hold(app.player.neighbour(direction) ?? app.player.at);

export function togglePlaying() {
  const { player } = app;
  if (player.playing) return hold(player.at);
  if (!page.isLive && player.at >= player.history.last) player.goTo(player.history.first);
  player.playing = true;
  return change({ walk: null });
}

/** The labels of a fault, longest first. @param {import("../model/types.js").Told} told */
function faultLabels({ event, words }) {
  if (event.event === "role_ended" || event.event === "halted") return [`✕ ${frameTexts().timeline.down(event.name)}`, `✕ ${event.name}`, "✕"];
  const short = frameTexts().timeline.faults[event.fault];
  return [`▲ ${words[language()]}`, ...(short ? [`▲ ${short}`] : []), "▲"];
}

/** The longest label that fits whole. @param {{ epoch?: Span, fault?: Span }} stretch @param {number} room in rem */
function labelOf({ epoch, fault }, room) {
  const words = frameTexts().timeline;
  const number = epoch?.told.event.epoch;
  const reign = epoch ? [number ? words.epoch(number, epoch.key) : words.announced(epoch.key), epoch.key] : [];
  const trouble = fault ? faultLabels(fault.told) : [];
  const labels = epoch ? reign.flatMap((one) => [...trouble.slice(0, -1).map((other) => `${one} · ${other}`), one]) : trouble;
  return labels.find((label) => widthOf(label, 550) + LABEL_MARGIN <= room) ?? "";
}

/** @param {import("../model/types.js").Told} told */
const faultLook = ({ event }) => (event.event === "fault_changed" ? "note" : "down");

/** The requests of each period, as the outline of a shape 100 wide and 1 high. @param {number} from @param {number} to */
function load(from, to) {
  const sums = Array(BARS).fill(0);
  for (const [second, count] of app.player.history.spans.counts) {
    if (second >= from && second < to) sums[Math.floor(((second - from) / (to - from)) * BARS)] += count;
  }
  const most = Math.max(1, ...sums);
  return sums.map((sum, place) => (sum ? `M${place} 1v${-sum / most}h1V1z` : "")).join("");
}

function Track() {
  const { player } = app;
  const { first, last: to, spans } = player.history;
  const words = frameTexts().timeline;
  const from = page.isLive ? Math.max(first, Math.min(to - WINDOW_SECONDS, player.at - 10)) : first;
  const share = (/** @type {number} */ time) => Math.min(1, Math.max(0, (time - from) / (to - from || 1)));
  const { ref, width, rem } = useSize();
  const parts = stretches(spans, from, to);
  // A fault cuts an epoch into several stretches; only the longest is named, so that it does not look like two epochs.
  const longest = new Map([...parts.stretches].sort((one, other) => one.until - one.since - (other.until - other.since)).map(({ epoch, since }) => [epoch, since]));
  /** @param {typeof parts.stretches[number]} stretch */
  const draw = ({ since, until, epoch, fault }) => {
    const number = epoch?.told.event.epoch;
    const room = ((share(until) - share(since)) * width) / rem;
    const look = `${epoch ? hueClass(number ?? spans.epochs.indexOf(epoch)) : "vacant"} ${fault ? faultLook(fault.told) : ""}`;
    const style = { left: `${100 * share(since)}%`, width: `${100 * (share(until) - share(since))}%` };
    return html`<span class=${look} style=${style}>${room > LABEL_MARGIN && labelOf({ epoch: longest.get(epoch) === since ? epoch : undefined, fault }, room)}</span>`;
  };
  /** @param {{ target: HTMLInputElement }} event */
  const seek = ({ target }) => hold(from + (Number(target.value) / POSITIONS) * (to - from));
  return html`<div class="track" ref=${ref}>
    <div class="spans" aria-hidden="true">
      ${parts.stretches.map(draw)}${parts.instants.map(({ since, told }) => html`<b class=${faultLook(told)} style=${{ left: `${100 * share(since)}%` }} />`)}
    </div>
    <svg viewBox="0 0 ${BARS} 1" preserveAspectRatio="none" aria-hidden="true"><path d=${load(from, to)} /></svg>
    <input type="range" min="0" max=${POSITIONS} value=${Math.round(share(player.at) * POSITIONS)} aria-label=${words.label} aria-valuetext=${timeOfDay(player.at)} onInput=${seek} />
    <i style=${{ left: `${100 * share(player.at)}%` }} />
  </div>`;
}

export function Timeline() {
  const { player } = app;
  const words = frameTexts().timeline;
  // A recording follows its newest frame only while it loads. Before Coreto has answered, the page may be either.
  const liveLabel = page.isLive && page.right ? words.live : words.loading;
  /** @param {{ target: HTMLSelectElement }} event */
  const setSpeed = ({ target }) => (player.speed = Number(target.value));
  return html`<div class="timeline row ${(player.live && !isStale()) || page.walk ? "" : "past"}">
    <button class="mode" title=${player.playing ? words.hold : words.play} onClick=${togglePlaying}>
      <${Icon} name=${player.playing ? "pause" : "play"} />${isStale() ? words.stale : player.live ? liveLabel : player.playing ? words.playing : words.held}
    </button>
    <button aria-label=${words.back} title=${words.back} onClick=${() => stepByEvent(-1)}><${Icon} name="back" /></button>
    <button aria-label=${words.on} title=${words.on} disabled=${player.live} onClick=${() => stepByEvent(1)}><${Icon} name="next" /></button>
    <${Track} />
    ${!player.live && html`<select aria-label=${words.speed} value=${String(player.speed)} onChange=${setSpeed}>
      ${SPEEDS.map((speed) => html`<option value=${String(speed)}>× ${speed < 1 ? `1/${1 / speed}` : speed}</option>`)}
    </select>`}
    <time class="soft">${player.at > 0 && timeOfDay(player.at, !player.playing)}</time>
    ${page.isLive && !player.live && html`<button class="to-live" onClick=${goLive}>${words.toLive}</button>`}
  </div>`;
}
