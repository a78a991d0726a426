// The dials of the Clocks tab, above an axis of seconds ahead of the machine's time.

import { ROOF } from "../base/icons.js";
import { widthOf } from "../base/measure.js";
import { html, useSize } from "../base/view.js";
import { axisOf } from "../model/clocks.js";
import { clockTexts, signed } from "../texts/clocks.js";

/** @typedef {{ name: string, ahead: number, before?: number, isLiar?: boolean, hasRoof: boolean }} Dial `before`: where it stood before its correction. */
/** @typedef {{ ahead: number, text: string, look: string }} Marker */

// All lengths are in rem.
const HEIGHT = 9.6;
const SCALE_MAX = 1.6;
const AXIS = 6.5;
const BESIDE = 12; // a dial with this much room has its label beside it
const SLOT_MIN = 4.7;
const WAS_SLOT_MIN = 7; // for a label such as "was +5.00 s"
const LABEL_GAP = 0.8;
const DEGREES_PER_SECOND = 6;
const DEGREES_MAX = 170;

/** @param {number} seconds */
const short = (seconds) => signed(seconds, Math.abs(seconds) < 100 ? 2 : 0);

/** Where there is no room for all dials, the others are only points on the axis. @param {Dial} dial */
const interestOf = ({ ahead, before = ahead, hasRoof }) => (hasRoof ? Infinity : Math.round(Math.max(Math.abs(ahead), Math.abs(before)) * 20));

/** A correction, as an arrow along the axis. @param {{ from: number, to: number }} props */
function Move({ from, to }) {
  const way = Math.sign(to - from);
  return Math.abs(to - from) > 1.5 && html`<g class="move"><path d="M${from} ${AXIS}H${to - way}" /><path fill="currentColor" d="M${to - 0.4 * way} ${AXIS}l${-0.7 * way} -0.33v0.66z" />
    <circle cx=${from} cy=${AXIS} r="0.3" /></g>`;
}

/** The grey hand is the machine's time; the dark one is a second hand. @param {{ dial: Dial, x: number, slot: number, spot: number }} props */
function Face({ dial, x, slot, spot }) {
  const isBeside = slot >= BESIDE;
  const [radius, y, middle] = isBeside ? [2.2, 2.4, x - 3.3] : [1.25, 3.9, x];
  const turn = Math.max(-DEGREES_MAX, Math.min(DEGREES_MAX, dial.ahead * DEGREES_PER_SECOND));
  const [left, top] = isBeside ? [middle + radius + 0.6, y - 0.3] : [x, 1];
  return html`<g class="dial ${dial.isLiar ? "liar" : ""}" data-server=${dial.name}>
    <path class="thread" d="M${middle} ${y + radius}C${middle} ${AXIS - 0.4} ${spot} ${y + radius + 0.3} ${spot} ${AXIS}" /><circle class="spot" cx=${spot} cy=${AXIS} r="0.35" />
    <g transform="translate(${middle} ${y}) scale(${radius})">
      <circle class="face" r="1" /><circle class="marks" r="0.82" pathLength="120" stroke-dasharray="1 9" stroke-dashoffset="0.5" />
      <path class="machine" d="M0 0v-0.9" /><path class="hand" d="M0 0.12v-0.92" transform="rotate(${turn})" />
      ${dial.isLiar && html`<path class="strike" d="M-1-1L1 1" />`}
    </g>
    <g text-anchor=${isBeside ? "start" : "middle"}>
      <text class=${isBeside ? "name" : "strong"} x=${left} y=${top}>${dial.name}</text>
      <text class="ahead" x=${left} y=${top + 1.25}>${short(dial.ahead)}</text>
      ${dial.before !== undefined && isBeside && html`<text class="before" x=${left} y=${top + 2.4}>${clockTexts().was} ${short(dial.before)}</text>`}
      ${dial.before !== undefined && !isBeside && slot >= WAS_SLOT_MIN && html`<text class="before above" x=${left} y=${top - 1.3}>${clockTexts().was} ${short(dial.before)}</text>`}
      ${dial.isLiar && isBeside && html`<text class="strong" x=${left} y=${top + 2.4}>${clockTexts().liar}</text>`}
    </g>
    ${dial.hasRoof && html`<path fill="var(--roof)" d=${ROOF} transform=${isBeside ? `translate(${left} ${top - 2.15}) scale(0.012 0.016)` : `translate(${x + widthOf(dial.name, 650) / 2 + 0.2} 0.2) scale(0.007 0.014)`} />`}
  </g>`;
}

/** Where each marker's label begins: centred if that neither covers another one nor leaves the picture. @param {Marker[]} markers @param {(ahead: number) => number} place @param {number} width */
function labelPlaces(markers, place, width) {
  const sorted = [...markers].sort((one, other) => one.ahead - other.ahead);
  const widths = sorted.map(({ text }) => widthOf(text, 650) + LABEL_GAP);
  let free = 0;
  return new Map(sorted.map((marker, number) => {
    const last = width + LABEL_GAP - widths.slice(number).reduce((sum, one) => sum + one);
    const x = Math.max(free, Math.min(last, place(marker.ahead) - (widths[number] - LABEL_GAP) / 2));
    free = x + widths[number];
    return [marker, x];
  }));
}

/** @param {{ dials: Dial[], markers: Marker[], label: string }} props */
export function Dials({ dials, markers, label }) {
  const { ref, width: pixels, height, rem } = useSize();
  const room = Math.min(height / rem / HEIGHT, pixels / rem / (dials.length * (dials.length > 3 ? SLOT_MIN + 1 : BESIDE + 0.01)));
  const scale = rem * Math.max(1, Math.min(SCALE_MAX, room));
  const width = pixels / scale;
  const faced = [...dials].sort((one, other) => interestOf(other) - interestOf(one)).slice(0, Math.floor(width / SLOT_MIN));
  const axis = axisOf([...markers.map(({ ahead }) => ahead), ...dials.flatMap(({ ahead, before = ahead }) => [ahead, before])], Math.floor(width / 5));
  const place = (/** @type {number} */ ahead) => 2.2 + ((ahead - axis.from) / (axis.to - axis.from)) * (width - 4.4);
  const sorted = dials.filter((dial) => faced.includes(dial)); // by name, wherever the clocks stand
  const slot = width / Math.max(1, sorted.length);
  const labels = labelPlaces(markers, place, width);
  return html`<div class="dials" ref=${ref} role="group" aria-label=${label}>
    ${pixels > 0 && html`<svg width=${pixels} height=${HEIGHT * scale} viewBox="0 0 ${width} ${HEIGHT}" role="img" aria-label=${dials.map(({ name, ahead }) => `${name} ${signed(ahead, 2)}`).join(", ")}>
      <path class="axis" d="M${place(axis.from)} ${AXIS}H${place(axis.to)}${axis.ticks.map((tick) => `M${place(tick)} ${AXIS - 0.25}v0.5`).join("")}" />
      ${axis.ticks.map((tick) => html`<text class="tick" x=${place(tick)} y=${AXIS + 1.45}>${tick ? signed(tick, axis.digits) : "0"}</text>`)}
      ${markers.map((marker) => html`<g class="marker ${marker.look}"><path d="M${place(marker.ahead)} ${AXIS - 0.8}v1.35M${place(marker.ahead)} ${AXIS + 1.6}v0.4" />
        <text x=${labels.get(marker)} y=${AXIS + 2.8}>${marker.text}</text></g>`)}
      ${dials.map(({ ahead, before }) => before !== undefined && html`<${Move} from=${place(before)} to=${place(ahead)} />`)}
      ${dials.map((dial) => !faced.includes(dial) && html`<circle cx=${place(dial.ahead)} cy=${AXIS} r="0.35" />`)}
      ${sorted.map((dial, number) => html`<${Face} key=${dial.name} dial=${dial} x=${slot * (number + 0.5)} slot=${slot} spot=${place(dial.ahead)} />`)}
    </svg>`}
  </div>`;
}
