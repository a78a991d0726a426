// The Overview: what Coreto is, three steps to begin with, and the latest message on its way to the disks.

import { personClass } from "../base/colours.js";
import { CONDITION_LOOKS, Icon, Roof } from "../base/icons.js";
import { unbroken } from "../base/unbroken.js";
import { html } from "../base/view.js";
import { listing } from "../cards/listing.js";
import { app, change, page, runCommand, showTab } from "../frame/app.js";
import { breakByKey, canBreak, toggleRole } from "../frame/breaking.js";
import { addTab } from "../frame/registry.js";
import { Host, lookOf, partLook, partOf, unknownSince, wearsRoof } from "../frame/roles.js";
import { detailSentences, isStale, summarySentence } from "../frame/status.js";
import { NextButton, currentStep, nextStep } from "../frame/walk.js";
import { inOrder, majorityOf, servers, votersOf } from "../model/cluster.js";
import { health, isCutOff, partitionOf, summaryOf } from "../model/health.js";
import { isSame } from "../model/log-tail.js";
import { entryOf, hasLateReport, isReported, standingOf } from "../model/log.js";
import { hasSeveralMachines, isExternal, isLearner, machinesOf } from "../model/machines.js";
import { logTexts } from "../texts/log.js";
import { journeySteps, labelOf, latestMessage } from "./entries.js";

/** @typedef {import("../model/types.js").Role} Role */
/** @typedef {import("../model/log.js").Standing} Standing */

const ROOMY_MAX = 3; // more servers are drawn smaller
const SLOW_DISK = "1200ms";

/** The text of a message, unless it is private or a bot's. @param {Standing["entry"]} entry @param {string} substitute */
function textOr(entry, substitute) {
  const { text, isText } = labelOf(entry);
  return isText ? text : substitute;
}
const REPORT_MS = 3000; // maximum wait for the frames that show the message

/** How far this visitor has come. */
const progress = { wrote: "", slowed: "", isSending: false, hasWatched: false };

const userName = () => app.chat?.user() ?? "";

/** Disks on one machine are equally fast, so one is slowed: otherwise the ✓ may come only when all have the message. @param {string} text */
async function publish(text) {
  const { state } = page;
  const voters = votersOf(state);
  const maySlow = canBreak() && health(state).level === "healthy" && !state.hasStream && voters.length > majorityOf(voters.length);
  const slow = (maySlow && voters.find((name) => name !== state.coordinator)) || "";
  progress.slowed = slow && !(await runCommand(`/slow-disk ${slow} ${SLOW_DISK}`)).error ? slow : "";
  const answer = await (app.chat?.publish(text) ?? runCommand(`/publish geral ${text}`));
  if (!progress.slowed) return answer;
  for (const last = Date.now() + REPORT_MS; answer.index && !isReported(app.player.history.newest, answer.index) && Date.now() < last; ) {
    await new Promise((done) => setTimeout(done, 50));
  }
  await runCommand(`/slow-disk ${slow} 0`);
  return answer;
}

/** @param {SubmitEvent} event */
async function write(event) {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  const [name, text] = ["name", "text"].map((field) => String(new FormData(form).get(field) ?? "").trim());
  if (!text || progress.isSending) return;
  progress.isSending = true;
  app.draw();
  const entered = userName() ? {} : await (app.chat?.enter(name) ?? runCommand(`/login "${name.replaceAll('"', "")}"`));
  const { error = "" } = entered.error ? entered : await publish(text);
  Object.assign(progress, { wrote: error ? "" : text, isSending: false });
  change({ notice: error });
}

function WriteForm() {
  const words = logTexts().overview;
  return html`<form onSubmit=${write}>
    ${!userName() && html`<input name="name" defaultValue=${listing.user} required maxlength="40" aria-label=${words.name} placeholder=${words.name} autocomplete="off" autocapitalize="none" />`}
    <input name="text" required maxlength="200" aria-label=${words.text} placeholder=${words.text} autocomplete="off" />
    <button class="primary" disabled=${progress.isSending}>${words.send}</button>
  </form>`;
}

/** A step shows no number, because the fault keys below have numbers. @param {{ number: number, now: number, title: string, children: import("../base/view.js").View }} props */
const Step = ({ number, now, title, children }) => html`<li class="card step ${number < now ? "done" : number === now ? "now" : ""}">
  <span class="num" aria-hidden="true">${number < now ? "✓" : number === now ? "→" : ""}</span><h2>${title}</h2>${children}</li>`;

function Steps() {
  const words = logTexts().overview;
  const voters = votersOf(page.state).length;
  const canWrite = page.isLive && !page.play;
  const isReplaced = page.state.epoch > 1 && page.state.coordinator !== "" && new Set(app.player.history.stories.map(({ winner }) => winner).filter(Boolean)).size > 1;
  progress.hasWatched ||= page.walk !== null;
  const now = page.walk ? 2 : canWrite && !progress.wrote ? 1 : !progress.hasWatched ? 2 : isReplaced ? 4 : 3;
  const seeHow = () => {
    showTab("election");
    nextStep();
  };
  return html`<ol class="steps">
    <${Step} number=${1} now=${now} title=${words.write}>
      ${canWrite && !progress.wrote && !page.walk ? html`<${WriteForm} />` : html`<p class="soft">${progress.wrote ? words.wrote(progress.wrote) : words.others}</p>`}<//>
    <${Step} number=${2} now=${now} title=${words.watch(majorityOf(voters), voters)}>
      ${now === 2 && html`<p>${words.survives(voters - majorityOf(voters))} ${!page.walk && progress.slowed && unbroken(words.slowed(progress.slowed))}</p><${NextButton} begin=${words.follow} />`}<//>
    <${Step} number=${3} now=${now} title=${words.kill}>
      <p class="row"><span class="soft">${isReplaced ? unbroken(words.tookOver(page.state.coordinator)) : words.who}</span>
        ${isReplaced && html`<button onClick=${seeHow}>${words.how}</button>`}</p>
      ${now === 3 && canBreak() && html`<button class="primary" disabled=${!page.state.coordinator} onClick=${() => breakByKey("1")}><kbd>1</kbd>${words.killNow}</button>`}<//>
  </ol>`;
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

function Picture() {
  const words = logTexts().overview;
  const { state } = page;
  const followed = currentStep()?.subject;
  const latest = latestMessage();
  const write = followed && followed !== latest?.entry.index ? app.player.history.writes.until(app.player.at).findLast(({ entry }) => entry.index === followed) : latest;
  // In a busy chat, the message soon leaves the ends of the logs.
  const settled = new Map(write && write.committed < Infinity ? [[write.entry.index, write.entry]] : []);
  const standing = write && standingOf({ ...state, settled }, write.entry);
  const all = servers(state);
  const isCommitted = standing?.verdict === "committed";
  const draw = (/** @type {Role} */ role) => html`<${Server} role=${role} standing=${standing} />`;
  const framed = (/** @type {Role[]} */ roles) => html`<div class="computer" style=${{ "--servers": roles.length }}>${roles.map(draw)}<${Host} role=${roles[0]} /></div>`;
  /** @param {(role: Role) => boolean} isDrawn */
  const drawAll = (isDrawn) => {
    const machines = machinesOf(state).map((roles) => roles.filter(isDrawn)).filter((roles) => roles.length);
    return hasSeveralMachines(state) && !sides.length ? machines.map(framed) : machines.flat().map(draw);
  };
  const sides = partitionOf(state).sort((first, second) => inOrder(first.names[0], second.names[0])); // servers keep their places
  /** @param {typeof sides[number]} side */
  const drawSide = ({ names, voterCount, isMajority }) => html`<div class="computer partition-side ${isMajority ? "ok" : "bad"}" style=${{ "--servers": names.length }} data-side=${names.join()}>
    ${drawAll(({ name }) => names.includes(name))}<b class="host">${words.side(voterCount, votersOf(state).length, isMajority)}</b></div>`;
  const hasLearners = all.some(({ name }) => isLearner(state, name));
  const isWiped = isCommitted && !state.hasStream && standing.count < majorityOf(standing.voters);
  const onDisks = standing?.isLeast ? words.onKnownDisks : hasLearners ? words.onVotersDisks : words.onDisks;
  return html`<div class="card journey">
    <p class="bubble">${standing
      ? html`<b class="tinted ${personClass(standing.entry.user)}">${standing.entry.user}</b><span>${textOr(standing.entry, words.wroteMessage)}</span>
          <span class=${isCommitted ? "ok" : "soft"}><${Icon} name=${isCommitted ? "ok" : "wait"} /></span>`
      : words.nobody}</p>
    <div class="machines ${all.length > ROOMY_MAX ? "many" : ""}">${sides.map(drawSide)}${drawAll(({ name }) => !sides.some(({ names }) => names.includes(name)))}</div>
    ${standing && html`<p class="outcome"><b class=${isCommitted ? "ok" : "warn"}>${onDisks(standing.count, standing.voters)}</b> ${isWiped ? words.wiped : words.because[standing.verdict]}</p>`}
    <p class="status soft">${unbroken(detailSentences())}</p>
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
  const services = Object.entries(words.services).filter(([name]) => page.state.roles[name]);
  return html`<h1 class="welcome">${count ? words.headline(count) : summarySentence()}</h1>
    ${count > 0 && html`<p class="chat-works strong ${isStale() ? "" : CONDITION_LOOKS[health(page.state).level][0]}" role="status">${unbroken(summarySentence())}</p>`}
    ${count > 0 && html`<div class="overview"><${Steps} /><${Picture} />
      <p class="services soft">${services.map(([name, job]) => html`<span><b>${name}</b> ${troubleOf(name) ? html`<b class="bad">${troubleOf(name)}</b>` : job}</span>`)}</p>
    </div>`}`;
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
