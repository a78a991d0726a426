// Real messages as dots that move across the stage, and what a clicked one carries.

import { html } from "../base/view.js";
import { change, page } from "../frame/app.js";
import { messageWatchers } from "../frame/stream.js";
import { CLIENTS, cornersOf } from "../model/stage.js";
import { sortOf } from "../model/traffic.js";
import { frameTexts } from "../texts/frame.js";
import { networkTexts } from "../texts/network.js";

/** @typedef {import("../model/types.js").Message} Message */

const FLIGHT_MS = 700; // as in network.css
const ON_A_LINE_MAX = 3;
const DOTS_MAX = 60;

export const stageChoices = { hasPlumbing: false };

/** @type {{ message: Message, begun: number, key: number }[]} */
let dots = [];
let launched = 0;

/** @param {Message} message */
export const isShown = ({ kind }) => stageChoices.hasPlumbing || sortOf(kind, page.state.source) !== "plumbing";

const flying = () => dots.filter(({ begun }) => performance.now() - begun < FLIGHT_MS);

messageWatchers.push((messages) => {
  dots = flying();
  for (const message of messages.filter(isShown)) {
    const onLine = dots.filter((dot) => dot.message.source === message.source && dot.message.target === message.target);
    if (onLine.length < ON_A_LINE_MAX && dots.length < DOTS_MAX) dots.push({ message, begun: performance.now(), key: (launched += 1) });
  }
});

/** @param {{ plan: import("../model/stage.js").Plan, rem: number }} props */
export const Dots = ({ plan, rem }) =>
  html`<div aria-hidden="true">${flying().map(({ message, key }) => {
    const corners = cornersOf(plan, [message.source, message.target]);
    const [from, to] = corners;
    // A straight flight costs the browser less than one along a path.
    const style = corners.length > 2
      ? { offsetPath: `path("M${corners.map(([x, y]) => [x * rem, y * rem]).join("L")}")` }
      : to && { left: `${from[0]}rem`, top: `${from[1]}rem`, "--across": `${to[0] - from[0]}rem`, "--down": `${to[1] - from[1]}rem` };
    return style && html`<i key=${key} class="dot ${sortOf(message.kind, page.state.source)} ${corners.length > 2 ? "routed" : ""}" style=${style} onPointerDown=${() => change({ message })} />`;
  })}</div>`;

/** @param {string} name */
export function shownName(name) {
  if (name === CLIENTS) return networkTexts().people;
  return name === "reference" && page.state.source.hasFixedRoles ? networkTexts().tap.kinds.reference : name;
}

/** A card about something that was clicked. @param {{ title: string, lines: (string | number)[], close: () => void }} props */
export const About = ({ title, lines, close }) =>
  html`<div class="card about" role="status"><b>${title}</b>${lines.filter(Boolean).map((line) => html`<p>${line}</p>`)}<button onClick=${close}>${frameTexts().close}</button></div>`;

/** @param {{ message: Message }} props */
export function AboutMessage({ message: { source, target, kind, stamp, first, last } }) {
  const words = networkTexts();
  const title = Object.hasOwn(words.kinds, kind) && page.state.source.hasFixedRoles ? words.kinds[kind] : kind;
  const lines = [words.way(shownName(source), shownName(target)), last && words.entries(first, last), stamp && words.stamp(stamp)];
  return html`<${About} title=${title} lines=${lines} close=${() => change({ message: null })} />`;
}
