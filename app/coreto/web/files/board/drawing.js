// The drawing that puzzles and the Election tab share: logs, the wires between servers, and messages that travel.
// An element with `data-place` is somewhere that a message can come from or go to.

import { hueClass } from "../base/colours.js";
import { html, useLayoutEffect, useRef } from "../base/view.js";
import { boardTexts } from "../texts/board.js";

/** @typedef {import("../puzzles/types.js").Tile} Tile */

const TRAVEL_MS = 450;
const prefersReducedMotion = () => matchMedia("(prefers-reduced-motion: reduce)").matches;

/** @param {Element} element */
function centreOf(element) {
  const { x, y, width, height } = element.getBoundingClientRect();
  return { x: x + width / 2, y: y + height / 2 };
}

/** @param {Element} boardElement any element of the board @param {string} name */
const endpointElement = (boardElement, name) =>
  boardElement.closest(".board")?.querySelector(`[data-place="${CSS.escape(name)}"]`);

/** A keyframe in which a message is inside a place. @param {Element} letter @param {Element} endpoint */
function keyframeInside(letter, endpoint) {
  const from = centreOf(letter);
  const to = centreOf(endpoint);
  return { translate: `${to.x - from.x}px ${to.y - from.y}px`, scale: 0.01 };
}

/** Let a copy of a message fly into its receiver, or without one, fall. @param {HTMLElement} letter @param {string} target */
export function seeOff(letter, target) {
  if (prefersReducedMotion()) return;
  const endpoint = endpointElement(letter, target);
  const { left, top, width } = letter.getBoundingClientRect();
  const copy = /** @type {HTMLElement} */ (letter.cloneNode(true));
  copy.inert = true;
  for (const button of copy.querySelectorAll("button")) ["move", "key"].forEach((name) => delete button.dataset[name]);
  Object.assign(copy.style, { position: "fixed", left: `${left}px`, top: `${top}px`, width: `${width}px` });
  letter.closest(".board")?.querySelector(".in-flight")?.append(copy);
  const lastKeyframe = endpoint
    ? keyframeInside(letter, endpoint)
    : { translate: "0 5rem", rotate: "25deg", opacity: 0 };
  const flight = copy.animate([{ opacity: 1, scale: 0.9, offset: 0.6 }, lastKeyframe], {
    duration: TRAVEL_MS,
    easing: "ease-in",
  });
  flight.onfinish = () => copy.remove();
}

/** A message. It comes out of its sender, and points at its receiver. @param {{ source: string, target: string, look: string, children: unknown }} props */
export function Letter({ source, target, look, children }) {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => {
    const letter = ref.current;
    const [sender, receiver] = [source, target].map((name) => letter && endpointElement(letter, name));
    if (!letter || !sender || !receiver) return;
    const from = centreOf(letter);
    const to = centreOf(receiver);
    letter.style.setProperty("--heading", `${Math.atan2(to.y - from.y, to.x - from.x)}rad`);
    letter.dataset.side = to.x < from.x ? "left" : "right";
    if (prefersReducedMotion()) return;
    const keyframes = [keyframeInside(letter, sender), { scale: 0.8, offset: 0.3 }, { translate: "0 0", scale: 1 }];
    letter.animate(keyframes, { duration: TRAVEL_MS, delay: TRAVEL_MS / 2, easing: "ease-out", fill: "backwards" });
  }, []);
  return html`<div class="letter ${look}" ref=${ref}>${children}
    <svg class="bearing" viewBox="0 0 20 20" aria-hidden="true"><path d="M4 10h11m-5-5 5 5-5 5" /></svg></div>`;
}

/** @param {SVGElement} svg */
function positionWires(svg) {
  const origin = svg.getBoundingClientRect();
  for (const line of svg.querySelectorAll("line")) {
    [line.dataset.from, line.dataset.to].forEach((name, endIndex) => {
      const { x, y } = centreOf(endpointElement(svg, name ?? "") ?? svg);
      line.setAttribute(`x${endIndex + 1}`, String(x - origin.x));
      line.setAttribute(`y${endIndex + 1}`, String(y - origin.y));
    });
  }
}

/** Lines between places. A `busy` one flows from its first end. @param {{ wires: { ends: string[], look: string }[] }} props */
export function Wires({ wires }) {
  const ref = useRef(/** @type {SVGElement | null} */ (null));
  const reposition = () => void (ref.current && positionWires(ref.current));
  useLayoutEffect(reposition);
  useLayoutEffect(() => {
    addEventListener("resize", reposition);
    return () => removeEventListener("resize", reposition);
  }, []);
  return html`<svg class="wires" ref=${ref} aria-hidden="true">
    ${wires.map(({ ends, look }) => html`<line class=${look} data-from=${ends[0]} data-to=${ends[1]} />`)}</svg>`;
}

/** The end of a log. @param {{ log: Tile[], durable: number, commit: number, most: number }} props */
export function LogTiles({ log, durable, commit, most }) {
  const texts = boardTexts();
  /** @param {Tile} tile */
  const drawTile = ({ index, epoch, text, epochName = String(epoch), hue = epoch }) => {
    let state = /** @type {keyof typeof texts.states} */ (index <= commit ? "committed" : "disk");
    if (index > durable) state = "memory";
    return html`<li key="${index} ${epoch}" class="log-tile in-${state} ${hueClass(hue)}" title=${texts.states[state]}>
      <b>${text || "noop"}</b><small>${state === "memory" ? texts.memory : texts.epoch(epochName)}</small>
      <span class="unseen">${texts.states[state]}</span></li>`;
  };
  return html`<ol class="log-tiles">${log.length > most && html`<li class="soft">…</li>`}${log.slice(-most).map(drawTile)}</ol>`;
}

export const Legend = () =>
  html`<ul class="tile-legend soft">${Object.entries(boardTexts().states).map(([state, text]) => html`<li><i class="log-tile hue1 in-${state}" />${text}</li>`)}</ul>`;
