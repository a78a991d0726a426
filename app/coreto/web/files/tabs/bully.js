// The sandbox of the Election tab: Bully beside Coreto's election, with the same moves.

import { Roof } from "../base/icons.js";
import { html } from "../base/view.js";
import { app, goLive, page } from "../frame/app.js";
import { NextButton, currentStep } from "../frame/walk.js";
import { RANKED, coordinatorsOf, playBoth } from "../model/bully.js";
import { bullyTexts } from "../texts/bully.js";
import { frameTexts } from "../texts/frame.js";

/** @typedef {ReturnType<typeof playBoth>} Played */

const MOVES_MAX = 100;

/** The moves so far; null while the tab shows the cluster. @type {string[] | null} */
let moves = null;

export const isBullyShown = () => moves !== null;

/** Show the sandbox after these moves, or with null the cluster. @param {string[] | null} newMoves */
export function showBully(newMoves) {
  if (page.walk && page.isLive) goLive();
  page.walk = null; // its steps belong to the earlier moves
  moves = newMoves && newMoves.slice(0, MOVES_MAX);
  app.draw();
}

/** The messages after the last move, for Space; `phase` is the number of those that are shown. */
export const bullySteps = () =>
  playBoth(moves ?? []).steps.map((_step, index) => ({ time: app.player.at, phase: index + 1 }));

/** @param {{ name: string, played: Played, follows: string, otherwise: string }} props `otherwise`: its state without a coordinator */
function Server({ name, played: { down, cut }, follows, otherwise }) {
  const texts = bullyTexts();
  let roleText = otherwise;
  if (follows) roleText = follows === name ? texts.coordinates : texts.follows(follows);
  return html`<div class="rival ${down.has(name) ? "down" : ""} ${cut.has(name) ? "cut-off" : ""}" data-server=${name}>
    ${follows === name && html`<${Roof} />`}
    <p class="server"><b>${name}</b>${down.has(name) ? html`<span class="bad">${texts.down}</span>` : html`<span>${roleText}</span>`}
      ${cut.has(name) && html`<span class="bad strong" role="img" aria-label=${texts.cutOff} title=${texts.cutOff}>✂</span>`}</p></div>`;
}

/** An arrow between the lines of two servers. @param {{ step: import("../model/bully.js").Step, look: string }} props */
function Arrow({ step: { source, target, kind, arrives }, look }) {
  const texts = bullyTexts();
  const from = RANKED.indexOf(source);
  const to = RANKED.indexOf(target);
  const style = { "--first": Math.min(from, to), "--span": Math.abs(to - from) };
  if (kind === "wins") return html`<li class="wins ${look}" style=${style}><b>${texts.wins(source)}</b></li>`;
  let colour = kind === "OK" ? "ok" : "act";
  if (!arrives) colour = "lost bad";
  return html`<li class="${to > from ? "forward" : "backward"} ${colour} ${look}" style=${style}>
    <b><span class="unseen">${source} → ${target}: </span>${kind}${!arrives && html`<span class="fate"> (${texts.lost})</span>`}</b></li>`;
}

/** A sequence diagram: time runs downwards. @param {{ played: Played, count: number }} props `count`: the steps to show, or 0 for all */
function Sequence({ played, count }) {
  const texts = bullyTexts();
  const followed = played.steps[count - 1]?.followed ?? played.bully;
  /** @param {number} index */
  const classAt = (index) => {
    if (index + 1 === count) return "now";
    return count && index >= count ? "later" : "";
  };
  return html`<section class="card ${coordinatorsOf(followed).length > 1 ? "split" : ""}" data-rule="bully"><h2>${texts.bully}</h2>
    <div class="heads">${RANKED.map((name) => html`<${Server} name=${name} played=${played} follows=${followed[name]} otherwise=${texts.elects} />`)}</div>
    <ol class="sent">${played.steps.map((step, index) => html`<${Arrow} step=${step} look=${classAt(index)} />`)}
      ${!played.steps.length && html`<li class="quiet soft"><b>${texts.quiet}</b></li>`}</ol></section>`;
}

/** @param {{ played: Played }} props */
function ByMajority({ played }) {
  const texts = bullyTexts();
  /** @param {string} name */
  const server = (name) => {
    const reachableCount = RANKED.filter((other) => played.reaches(name, other)).length;
    return html`<div class="row"><${Server} name=${name} played=${played} follows=${played.majority[name]} otherwise=${texts.waits} />
      ${reachableCount > 0 && html`<b class=${played.majority[name] ? "ok" : "warn"}><span class="reaches">${texts.reaches} </span>${frameTexts().of(reachableCount, RANKED.length)}</b>`}</div>`;
  };
  return html`<section class="card" data-rule="majority"><h2>${texts.majority}</h2>${RANKED.map(server)}
    <p class="soft">${texts.majorityRule}</p></section>`;
}

/** @param {{ played: Played }} props */
function Controls({ played: { down, cut } }) {
  const texts = bullyTexts().moves;
  const movesSoFar = moves ?? [];
  /** @param {"kill" | "restart" | "cut" | "call"} verb @param {string} name */
  const button = (verb, name, isDisabled = false) =>
    html`<button aria-label="${texts[verb]}: ${name}" disabled=${isDisabled} onClick=${() => showBully([...movesSoFar, `${verb} ${name}`])}>${texts[verb]}</button>`;
  return html`<div class="sandbox">
    ${RANKED.map(
      (name) => html`<span class="row"><b>${name}</b>${button(down.has(name) ? "restart" : "kill", name)}
        ${button("cut", name, cut.has(name))}${button("call", name, down.has(name))}</span>`,
    )}
    <span class="row"><button disabled=${!cut.size} onClick=${() => showBully([...movesSoFar, "heal"])}>${texts.heal}</button>
      <button disabled=${!movesSoFar.length} onClick=${() => showBully(movesSoFar.slice(0, -1))}>${texts.undo}</button></span>
  </div>`;
}

export function BullySandbox() {
  const texts = bullyTexts();
  const played = playBoth(moves ?? []);
  const [bullyCoordinators, majorityCoordinators] = [played.bully, played.majority].map(coordinatorsOf);
  const count = currentStep()?.phase ?? 0;
  const step = played.steps[count - 1];
  const headline = step
    ? texts.steps[step.arrives ? step.kind : "lost"](step)
    : texts.headline(bullyCoordinators, majorityCoordinators);
  return html`<div class="headline"><h1 aria-live="polite">${headline}</h1>
      <button onClick=${() => showBully(null)}>${texts.leave}</button><${NextButton} begin=${texts.begin} /></div>
    <div class="rivals"><${Sequence} played=${played} count=${count} /><${ByMajority} played=${played} /></div>
    <${Controls} played=${played} />`;
}
