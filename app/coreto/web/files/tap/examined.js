// What the findings rest on: the traffic that was examined, and what was not seen. Silence is no good news.

import { html } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { programsOf } from "../model/health.js";
import { tapTexts } from "../texts/tap.js";
import { findings, tap } from "./shown.js";

/** Several findings need this much traffic (`REFUSED_SECONDS` in projects/tap/findings/connecting.py). */
const ENOUGH_SECONDS = 10;
const NAMES_SHOWN = 5;

/** The number of findings; without one, how many messages were examined. */
export function findingsTitle() {
  const texts = tapTexts();
  const count = findings().length;
  return count ? texts.findings(count) : texts.noFinding(tap.store.counts.messages);
}

/** The same in two words, which stay as they are while messages arrive: a screen reader says each change. */
export function findingsStatus() {
  const texts = tapTexts();
  const count = findings().length;
  return count || tap.store.counts.messages ? texts.findings(count) : texts.noFinding(0);
}

/** Each sort of traffic with its count in the whole run. @returns {[string, number][]} */
function examined() {
  const { counts, hasActs } = tap.store;
  const announcements = app.player.history.told.filter(({ event }) => event.event === "coordinator_named").length;
  /** @type {Record<string, number>} */
  const countBySort = { ...counts, announcements };
  const countedSorts = Object.entries(tapTexts().sorts).filter(([sort]) => hasActs || sort !== "heartbeats");
  return countedSorts.map(([sort, name]) => [name, countBySort[sort]]);
}

/** Sentences on what the traffic cannot show. */
function gaps() {
  const texts = tapTexts();
  const { counts, hosts, seconds } = tap.store;
  if (!counts.messages) return [texts.nothingExamined];
  const absent = examined().flatMap(([name, count]) => (count ? [] : [name]));
  const idle = programsOf(page.state)
    .flatMap(({ name }) => (hosts.has(name) ? [] : [name]))
    .sort();
  return [
    absent.length && texts.unrecognised(absent.join(", ")),
    idle.length && texts.idle(idle.slice(0, NAMES_SHOWN).join(", ") + (idle.length > NAMES_SHOWN ? " …" : "")),
    seconds < ENOUGH_SECONDS && texts.tooShort(ENOUGH_SECONDS),
  ].filter(Boolean);
}

export function Examined() {
  const texts = tapTexts();
  const counts = examined().flatMap(([name, count]) => (count ? [`${name}\u00a0${count}`] : []));
  return html`<div class="tap-examined">
    ${counts.length > 0 && html`<p>${texts.examined(counts.join(", "))}</p>`}
    ${gaps().map((sentence) => html`<p>${sentence}</p>`)}
    <p class="soft">${page.isLive && !page.onlyWatches ? texts.moreAtPrompt : texts.moreInSummary}</p>
  </div>`;
}
