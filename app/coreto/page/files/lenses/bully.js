// The sandbox of the Election lens: Bully beside Coreto's election, with the same moves.

import { Roof } from "../base/icons.js";
import { html } from "../base/view.js";
import { app } from "../frame/app.js";
import { RANKED, coordinatorsOf, playBoth } from "../model/bully.js";
import { bullyTexts } from "../texts/bully.js";

/** @typedef {ReturnType<typeof playBoth>} Played */

const MOVES_MAX = 100;

/** The moves so far; null while the lens shows the cluster. @type {string[] | null} */
let moves = null;

export const isBullyShown = () => moves !== null;

/** Show the sandbox after these moves, or with null the cluster. @param {string[] | null} wanted */
export function showBully(wanted) {
  moves = wanted && wanted.slice(0, MOVES_MAX);
  app.draw();
}

/** @param {{ played: Played, followed: Record<string, string> }} props */
function Servers({ played: { down, cut }, followed }) {
  const words = bullyTexts();
  /** @param {string} name */
  const part = (name) => {
    if (down.has(name)) return words.down;
    return followed[name] === name ? words.coordinates : followed[name] ? words.follows(followed[name]) : words.waits;
  };
  return html`<div class="machines">${RANKED.map(
    (name) => html`<div class="machine ${down.has(name) ? "down" : "up"}" data-server=${name}>
      ${followed[name] === name && html`<${Roof} />`}
      <p class="server"><b>${name}</b><span class=${down.has(name) ? "bad" : ""}>${part(name)}</span></p>
      <p class="bad strong">${cut.has(name) ? words.cutOff : "\u00a0"}</p></div>`,
  )}</div>`;
}

/** @param {{ messages: Played["messages"] }} props */
function Messages({ messages }) {
  const words = bullyTexts();
  const sent = messages.filter(({ targets }) => targets.length);
  if (!sent.length) return html`<p class="soft">${words.quiet}</p>`;
  /** @param {{ name: string, arrives: boolean }} target @param {number} place */
  const receiver = ({ name, arrives }, place) =>
    html`${place ? ", " : ""}${arrives ? name : html`<span class="bad">${name} (${words.lost})</span>`}`;
  return html`<ol class="listed sent">${sent.map(
    ({ source, kind, targets }) => html`<li>${source} → ${targets.map(receiver)}: <b>${kind}</b></li>`,
  )}</ol>`;
}

/** @param {{ played: Played }} props */
function Controls({ played: { down, cut } }) {
  const words = bullyTexts().moves;
  const made = moves ?? [];
  /** @param {"kill" | "restart" | "cut" | "call"} verb @param {string} name */
  const button = (verb, name, isOff = false) =>
    html`<button aria-label="${words[verb]}: ${name}" disabled=${isOff} onClick=${() => showBully([...made, `${verb} ${name}`])}>${words[verb]}</button>`;
  return html`<div class="sandbox">
    ${RANKED.map(
      (name) => html`<span class="row"><b>${name}</b>${button(down.has(name) ? "restart" : "kill", name)}
        ${button("cut", name, cut.has(name))}${button("call", name, down.has(name))}</span>`,
    )}
    <span class="row"><button disabled=${!cut.size} onClick=${() => showBully([...made, "heal"])}>${words.heal}</button>
      <button disabled=${!made.length} onClick=${() => showBully(made.slice(0, -1))}>${words.undo}</button></span>
  </div>`;
}

export function BullySandbox() {
  const words = bullyTexts();
  const played = playBoth(moves ?? []);
  const [bullies, elected] = [played.bully, played.majority].map(coordinatorsOf);
  return html`<div class="headline"><h1 aria-live="polite">${words.headline(bullies, elected)}</h1>
      <button onClick=${() => showBully(null)}>${words.leave}</button></div>
    <div class="rivals">
      <section class="card ${bullies.length > 1 ? "split" : ""}" data-rule="bully"><h2>${words.bully}</h2>
        <${Servers} played=${played} followed=${played.bully} /><${Messages} messages=${played.messages} /></section>
      <section class="card" data-rule="majority"><h2>${words.majority}</h2>
        <${Servers} played=${played} followed=${played.majority} /><p class="soft">${words.majorityRule}</p></section>
    </div>
    <${Controls} played=${played} />`;
}
