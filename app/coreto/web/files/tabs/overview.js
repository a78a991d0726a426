// The Overview: the servers, and the latest message on its way to their disks.

import { personClass } from "../base/colours.js";
import { CONDITION_LOOKS, Icon, Roof } from "../base/icons.js";
import { html, useSize } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { toggleRole } from "../frame/breaking.js";
import { addTab } from "../frame/registry.js";
import { Host, lookOf, partLook, partOf, unknownSince, wearsRoof } from "../frame/roles.js";
import { summarySentence } from "../frame/status.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { majorityOf, servers, votersOf } from "../model/cluster.js";
import { health, isCutOff, partitionOf, summaryOf } from "../model/health.js";
import { isSame } from "../model/log-tail.js";
import { entryOf, hasLateReport, standingOf } from "../model/log.js";
import { drawnServers, hasSeveralMachines, isExternal, isLearner } from "../model/machines.js";
import { seat } from "../model/seating.js";
import { timeOfDay } from "../texts/catalogue.js";
import { logTexts } from "../texts/log.js";
import { journeySteps, labelOf, latestMessage } from "./entries.js";
import { FirstSteps, SeeHow, hasFirstSteps } from "./first-steps.js";

/** @typedef {import("../model/types.js").Role} Role */
/** @typedef {import("../model/log.js").Standing} Standing */

/** The room for one server, in rem: the least, and that from which the picture grows. */
const PLACE = { widthMin: 7.6, width: 9.6, height: 13, label: 2.7 };
const SCALE_MAX = 1.7;

/** The text of a message, unless it is private or a bot's. @param {Standing["entry"]} entry @param {string} substitute */
function textOr(entry, substitute) {
  const { text, isText } = labelOf(entry);
  return isText ? text : substitute;
}

/** @param {Role} role @param {Standing | undefined} standing */
const isOnDisk = (role, standing) =>
  standing?.disks.includes(role.name) || Boolean(standing && (role.log?.durable ?? 0) >= standing.entry.index && isSame(entryOf(page.state, role, standing.entry.index), standing.entry));

/** @param {{ role: Role, standing?: Standing }} props */
function Server({ role, standing }) {
  const has = isOnDisk(role, standing);
  const isUnreported = !role.log || (role.life === "up" && standing && hasLateReport(standing));
  let lack = isUnreported ? "…" : logTexts().overview.notYet;
  if (isExternal(page.state, role.name)) lack = logTexts().overview.noCopy;
  const text = unknownSince(role) || (!standing ? "" : has ? textOr(standing.entry, logTexts().overview.hasCopy) : lack);
  return html`<div class="machine ${lookOf(role)}" data-server=${role.name}>
    ${wearsRoof(role) ? html`<${Roof} />` : html`<${Copy} role=${role} standing=${standing} />`}
    <button class="server" aria-pressed=${page.selected === role.name} onClick=${() => toggleRole(role.name)}><b>${role.name}</b><span class=${partLook(role)}>${partOf(role)}</span></button>
    <div class="disk ${has ? "has" : ""}">
      <svg viewBox="0 0 160 94" preserveAspectRatio="none" aria-hidden="true"><path d="M3 18v58a77 15 0 0 0 154 0V18" /><ellipse cx="80" cy="18" rx="77" ry="15" /></svg>
      <span>${text}</span></div>
  </div>`;
}

/** Whether a follower has its copy. @param {{ role: Role, standing?: Standing }} props */
function Copy({ role, standing }) {
  const words = logTexts().overview;
  if (!standing || !page.state.coordinator || role.life !== "up" || standing.entry.owner === role.name || isExternal(page.state, role.name)) return null;
  const has = isOnDisk(role, standing);
  if (!has && (isCutOff(page.state, role.name) || role.contact || !role.log)) return null;
  return html`<p class="copy ${has ? "ok" : "soft"}">${has ? words.copied(standing.entry.owner) : words.copying}</p>`;
}

/** One side of a partition, or else neighbours on one machine. @param {{ roles: Role[], columns: number, standing?: Standing }} props */
function Frame({ roles, columns, standing }) {
  const { state } = page;
  const sides = partitionOf(state);
  const side = sides.find(({ names }) => names.includes(roles[0].name));
  const isMachine = !sides.length && hasSeveralMachines(state);
  const look = side ? `partition-side ${side.isMajority ? "ok" : "bad"}` : isMachine && "computer";
  return html`<div class="neighbours ${look || ""} ${roles.length > columns ? "wraps" : ""}" style=${{ "--servers": String(Math.min(roles.length, columns)) }} data-side=${side?.names.join()}>
    ${roles.map((role) => html`<${Server} role=${role} standing=${standing} />`)}
    ${side && html`<b class="host">${logTexts().overview.side(side.voterCount, votersOf(state).length, side.isMajority)}</b>`}
    ${isMachine && html`<${Host} role=${roles[0]} />`}</div>`;
}

/** The servers in as few rows as possible, and as large as their room allows. @param {{ standing?: Standing }} props */
function Machines({ standing }) {
  const { ref, width, height, rem } = useSize();
  const all = drawnServers(page.state);
  const sides = partitionOf(page.state);
  const columnsMax = width ? Math.max(1, Math.floor(width / rem / PLACE.widthMin)) : all.length;
  const evenColumns = Math.ceil(all.length / Math.ceil(all.length / columnsMax));
  const columns = Math.min(columnsMax, Math.max(evenColumns, ...sides.map(({ names }) => names.length)));
  const rows = seat(all, sides, columns);
  const rowCount = rows.reduce((count, groups) => count + Math.ceil(groups.flat().length / columns), 0);
  const hasLabels = sides.length > 0 || hasSeveralMachines(page.state);
  const placeHeight = PLACE.height + (hasLabels ? PLACE.label : 0);
  const [across, down] = [width / rem / columns / PLACE.width, height / rem / rowCount / placeHeight];
  const style = { fontSize: `${Math.max(1, Math.min(SCALE_MAX, across, down))}rem`, "--rows": String(rowCount), "--columns": String(columns) };
  return html`<div class="machines ${across < 1 ? "slim" : ""} ${down < 1 ? "low" : ""}" ref=${ref} style=${style}>
    ${rows.map((groups) => html`<div class="rack">${groups.map((roles) => html`<${Frame} roles=${roles} columns=${columns} standing=${standing} />`)}</div>`)}</div>`;
}

/** @param {{ standing?: Standing }} props */
function Bubble({ standing }) {
  const words = logTexts().overview;
  if (!standing) return html`<p class="bubble">${words.nobody}</p>`;
  const { entry, verdict } = standing;
  return html`<p class="bubble"><b class="tinted ${personClass(entry.user)}">${entry.user}</b><span>${textOr(entry, words.wroteMessage)}</span>
    <span class=${verdict === "committed" ? "ok" : "soft"}><${Icon} name=${verdict === "committed" ? "ok" : "wait"} /></span></p>`;
}

/** In place of the latest message, while no message is stored. @param {{ since: number }} props when that one was written */
function Refusal({ since }) {
  const words = logTexts().overview;
  const time = app.player.history.refusalAt(app.player.at);
  return html`<p class="bubble refusal"><${Icon} name="bad" /><b>${time > since ? words.refusedAt(timeOfDay(time)) : words.refusing}</b></p>`;
}

/** @param {{ standing: Standing }} props */
function Outcome({ standing: { verdict, count, voters, isLeast } }) {
  const words = logTexts().overview;
  const { state } = page;
  const hasLearners = servers(state).some(({ name }) => isLearner(state, name));
  const isWiped = verdict === "committed" && !state.hasStream && count < majorityOf(voters);
  const onDisks = isLeast ? words.onKnownDisks : hasLearners ? words.onVotersDisks : words.onDisks;
  return html`<p class="outcome"><b class=${verdict === "committed" ? "ok" : "warn"}>${onDisks(count, voters)}</b> ${isWiped ? words.wiped : words.because[verdict]}</p>`;
}

function Picture() {
  const words = logTexts().overview;
  const { state } = page;
  const followed = currentStep()?.subject;
  const latest = latestMessage();
  const write = followed && followed !== latest?.entry.index ? app.player.history.writes.until(app.player.at).findLast(({ entry }) => entry.index === followed) : latest;
  // In a busy chat, the message soon leaves the ends of the logs.
  const settled = new Map(write && write.committed < Infinity ? [[write.entry.index, write.entry]] : []);
  const standing = write && standingOf({ ...state, settled }, write.entry);
  // An earlier message keeps its ✓, but from the back of a room that would say that all is well.
  const isStopped = CONDITION_LOOKS[health(state).level][0] === "bad" && !followed;
  const isRefusing = isStopped && summaryOf(state).writes === "refused" && (standing?.verdict ?? "committed") === "committed";
  const isKept = isRefusing && !servers(state).some(({ hasLostDisk }) => hasLostDisk);
  return html`<div class="card journey ${isStopped ? "stopped" : ""}">
    ${isRefusing ? html`<${Refusal} since=${write?.added ?? 0} />` : html`<${Bubble} standing=${standing} />`}
    <${Machines} standing=${standing} />
    <div class="headline">${standing && (isKept ? html`<p class="outcome soft">${words.kept}</p>` : html`<${Outcome} standing=${standing} />`)}
      <${SeeHow} />${!hasFirstSteps() && html`<${NextButton} begin=${words.follow} />`}</div>
  </div>`;
}

/** What keeps the broker, the proxy or the reference from its job, or "". @param {string} name */
function troubleOf(name) {
  const words = logTexts().overview;
  const { roles, measured } = page.state;
  if (roles[name].life !== "up" || roles[name].contact) return partOf(roles[name]);
  if (name === "broker") return ["unsent", "misrouted"].includes(summaryOf(page.state).writes) ? words.brokerFails : "";
  const cutNames = name === "proxy" ? measured?.cut_from_proxy : measured?.cut_from_reference;
  return cutNames?.length ? words.cutFrom(cutNames) : "";
}

function Overview() {
  const words = logTexts().overview;
  const count = servers(page.state).length;
  if (!count) return html`<h1>${summarySentence()}</h1>`;
  const isNew = hasFirstSteps();
  const services = Object.entries(words.services).filter(([name]) => page.state.roles[name] && (isNew || troubleOf(name)));
  return html`<h1 class=${isNew ? "welcome" : "unseen"}>${isNew ? words.headline(count) : words.tab}</h1>
    <div class="overview">${isNew && html`<${FirstSteps} />`}<${Picture} /></div>
    ${services.length > 0 && html`<p class="services soft">${services.map(([name, job]) => html`<span><b>${name}</b> ${troubleOf(name) ? html`<b class="bad">${troubleOf(name)}</b>` : job}</span>`)}</p>`}`;
}

addTab({
  name: "overview",
  order: 10,
  key: "o",
  label: () => logTexts().overview.tab,
  isOffered: () => !page.isScript && (page.isLive || app.player.history.newest.epoch > 0),
  View: Overview,
  steps: journeySteps,
});
