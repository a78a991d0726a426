// The Log lens: a row of entries for each server, and the commit line.

import { hueClass } from "../base/colours.js";
import { Icon, Roof } from "../base/icons.js";
import { html, useSize, useState } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { toggleRole } from "../frame/breaking.js";
import { addTab } from "../frame/registry.js";
import { partLook, partOf, wearsRoof } from "../frame/roles.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { majorityOf, quorum, servers } from "../model/health.js";
import { columnsOf, commitOf, entryOf, focusOf, isMessage, lengthOf, standingAt, standingOf } from "../model/log.js";
import { frameTexts } from "../texts/frame.js";
import { logTexts } from "../texts/log.js";
import { journeySteps, labelOf } from "./entries.js";

/** @typedef {import("../model/types.js").Role} Role */
/** @typedef {import("../model/types.js").Entry} Entry */

const HEAD_REM = 9.5; // the column of names
const COLUMN_REM = 9.2;
const ROOMY_MAX = 4; // with more servers, an entry has one line

/** Two candidates can use one number, so the hue also depends on the server. @param {Entry} entry @param {Entry[]} epochs */
const hueOf = (entry, epochs) => hueClass(entry.epoch + 3 * epochs.filter(({ epoch }) => epoch === entry.epoch).findIndex(({ owner }) => owner === entry.owner));

/** @param {import("../model/log.js").Standing} standing */
function sentenceOf({ entry, disks, voters, verdict }) {
  const user = isMessage(entry) && !page.isScript ? entry.user : "";
  return logTexts().verdicts[verdict]({ ...entry, user, disks: disks.length, voters, majority: majorityOf(voters) });
}

/** @param {{ role: Role, entry: Entry, epochs: Entry[] }} props */
function Cell({ role, entry, epochs }) {
  const { text, isText } = labelOf(entry);
  const { verdict } = standingOf(page.state, entry);
  const isUnwritten = entry.index > (role.log?.durable ?? 0);
  const who = entry.user ? (page.isScript ? "" : entry.user) : ["open", "noop"].includes(entry.kind) ? entry.kind : "";
  const epoch = entry.epoch ? frameTexts().epoch(entry.epoch) : "";
  return html`<div class="entry ${hueOf(entry, epochs)} ${verdict === "committed" ? "" : `open ${verdict}`} ${role.life === "down" ? "off" : ""} ${isUnwritten ? "unwritten" : ""} ${who && !entry.user ? "bare" : ""}" title="${who} ${text}, ${epoch}">
    <b class="who">${who}</b><span class="epoch">${epoch}</span><span class="number" aria-hidden="true">${entry.epoch || ""}</span>
    <span class="text ${isText ? "" : "kind"}">${isUnwritten ? logTexts().notOnDisk : text}</span>
  </div>`;
}

/** @param {{ role: Role, indexes: number[], epochs: Entry[], commit: number }} props */
function Row({ role, indexes, epochs, commit }) {
  const words = logTexts();
  const held = indexes.filter((index) => index <= lengthOf(role));
  const lacking = indexes.slice(held.length);
  const owed = lacking.filter((index) => index <= commit);
  const lack = !held.length && role.log ? words.endsAt(lengthOf(role)) : role.life === "down" ? words.copiesLater : words.lacks;
  const line = (/** @type {number | undefined} */ index) => (index === commit ? "line" : "");
  return html`<tr data-server=${role.name}>
    <th scope="row"><button class="server" onClick=${() => toggleRole(role.name)} aria-pressed=${page.selected === role.name}>
      <b>${role.name}</b>${wearsRoof(role) && html`<${Roof} />`}<span class=${partLook(role)}>${partOf(role)}</span></button></th>
    ${held.map((index) => {
      const entry = entryOf(page.state, role, index);
      return html`<td class=${line(index)} data-index=${index}>${entry ? html`<${Cell} role=${role} entry=${entry} epochs=${epochs} />` : "…"}</td>`;
    })}
    ${owed.length > 0 && html`<td class="lack soft ${line(owed.at(-1))}" colspan=${owed.length}>${lack}</td>`}
    ${lacking.length > owed.length && html`<td colspan=${lacking.length - owed.length}></td>`}
  </tr>`;
}

/** @param {{ index: number, commit: number }} props */
function Count({ index, commit }) {
  const standing = standingAt(page.state, index);
  const isCommitted = standing?.verdict === "committed";
  return html`<td class="count strong ${isCommitted ? "ok" : "warn"} ${index === commit ? "line" : ""}" data-index=${index}>
    ${isCommitted && "✓ "}${standing && frameTexts().of(standing.disks.length, standing.voters)}</td>`;
}

/** @param {{ indexes: number[], epochs: Entry[], scroll: import("../base/view.js").View }} props */
function Grid({ indexes, epochs, scroll }) {
  const words = logTexts();
  const all = servers(page.state);
  const commit = commitOf(page.state);
  const done = indexes.filter((index) => index <= commit).length;
  return html`<table class="log-grid ${all.length > ROOMY_MAX ? "tight" : ""}" aria-label=${words.table}>
    <colgroup><col class="names" /><col span=${indexes.length} /></colgroup>
    <thead>
      <tr class="zones"><td>${scroll}</td>
        ${done > 0 && html`<td colspan=${done} class="commit ok strong ${indexes.includes(commit) ? "line" : ""}"><span>${words.committedUpTo(commit)}</span></td>`}
        ${done < indexes.length && html`<td colspan=${indexes.length - done} class="soft strong">${words.mayBeLost}</td>`}</tr>
      <tr><th scope="col" class="soft">${words.index}</th>${indexes.map((index) => html`<th scope="col" class=${index === commit ? "line" : ""}>${index}</th>`)}</tr>
    </thead>
    <tbody>${all.map((role) => html`<${Row} key=${role.name} role=${role} indexes=${indexes} epochs=${epochs} commit=${commit} />`)}</tbody>
    <tfoot><tr><th scope="row" class="soft">${words.onDisks}</th>${indexes.map((index) => html`<${Count} index=${index} commit=${commit} />`)}</tr></tfoot>
  </table>`;
}

/** @param {{ epochs: Entry[], isSkipping: boolean, isReplaced: boolean, warning: string }} props */
function Legend({ epochs, isSkipping, isReplaced, warning }) {
  const words = logTexts().legend;
  return html`<ul class="legend">
    ${epochs.filter(({ epoch }) => epoch).map((entry) => html`<li><i class="entry ${hueOf(entry, epochs)}" />${words.epoch(entry.epoch, entry.owner)}</li>`)}
    <li><i class="entry open" />${words.open}</li>
    ${isReplaced && html`<li><s>abc</s>${words.replaced}</li>`}
    ${servers(page.state).some(({ life }) => life === "down") && html`<li><i class="entry off" />${words.down}</li>`}
    ${isSkipping && html`<li class="soft">${words.skipped}</li>`}
    ${warning && html`<li class="bad strong">${warning}</li>`}
  </ul>`;
}

function LogLens() {
  const words = logTexts();
  const { state } = page;
  const { ref, width, rem } = useSize();
  const [end, setEnd] = useState(0); // the last index that is shown; 0 follows the log
  const isNarrow = width < 30 * rem;
  const count = Math.max(2, Math.floor((width / rem - HEAD_REM) / (COLUMN_REM * (page.isScript ? 0.8 : servers(state).length > ROOMY_MAX ? 1.2 : 1))));
  const followed = currentStep()?.subject ?? 0;
  const { indexes, older, newer } = columnsOf(state, count, followed || end);
  const focus = followed ? standingAt(state, followed) : focusOf(state, indexes);
  const entries = servers(state).flatMap((role) => indexes.flatMap((index) => entryOf(state, role, index) ?? []));
  const epochs = [...new Map(entries.map((entry) => [`${entry.epoch} ${entry.owner}`, entry])).values()].sort((one, other) => one.epoch - other.epoch || one.owner.localeCompare(other.owner));
  const isReplaced = entries.some((entry) => standingOf(state, entry).verdict === "replaced");
  const isSkipping = indexes.some((index, place) => place > 0 && index > indexes[place - 1] + 1);
  const { voters, together, enough } = quorum(state);
  const refusal = !page.isScript && voters > 0 && !enough ? words.refused(together, majorityOf(voters)) : "";
  const isRefusalFirst = refusal && !followed && (!focus || focus.verdict === "committed");
  const scroll = html`<span class="row">
    <button aria-label=${words.older} disabled=${!older || followed > 0} onClick=${() => setEnd(older)}><${Icon} name="back" /></button>
    <button aria-label=${words.newer} disabled=${!newer || followed > 0} onClick=${() => setEnd(end && !columnsOf(state, count, newer).newer ? 0 : newer)}><${Icon} name="next" /></button></span>`;
  return html`<div class="headline"><h1>${isRefusalFirst ? refusal : focus ? sentenceOf(focus) : words.empty}</h1><${NextButton} begin=${words.follow} /></div>
    <div class="card log-card ${isNarrow ? "narrow" : ""}" ref=${ref}>${indexes.length > 0 && html`<${Grid} indexes=${indexes} epochs=${epochs} scroll=${scroll} />`}</div>
    <${Legend} epochs=${epochs} isSkipping=${isSkipping} isReplaced=${isReplaced} warning=${isRefusalFirst ? "" : refusal} />`;
}

addTab({
  name: "log",
  order: 20,
  key: "d",
  label: () => "Log",
  isOffered: () => page.isLive || page.isScript || servers(app.player.history.newest).some(({ log }) => log),
  View: LogLens,
  steps: journeySteps,
});
