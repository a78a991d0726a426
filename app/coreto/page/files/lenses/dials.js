// The dials of the Clocks lens, above an axis of seconds ahead of the machine's time.

import { ROOF } from "../base/icons.js";
import { html, useSize } from "../base/view.js";
import { axisOf } from "../model/clocks.js";
import { clockTexts, signed } from "../texts/clocks.js";

/** @typedef {{ name: string, ahead: number, isLiar?: boolean, hasRoof: boolean }} Dial */
/** @typedef {{ ahead: number, text: string, look: string }} Marker */

// All lengths are in rem.
const HEIGHT = 9.6;
const AXIS = 6.5;
const BESIDE = 11; // a dial with this much room has its label beside it
const SLOT_MIN = 4.6;
const DEGREES_PER_SECOND = 6;
const DEGREES_MAX = 170;

/** The grey hand is the machine's time; the dark one is a second hand. @param {{ dial: Dial, x: number, slot: number, spot: number }} props */
function Face({ dial, x, slot, spot }) {
  const isBeside = slot >= BESIDE;
  const [radius, y, middle] = isBeside ? [2.2, 2.4, x - 2.6] : [1.25, 3.9, x];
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
      <text class="ahead" x=${left} y=${top + 1.25}>${signed(dial.ahead, Math.abs(dial.ahead) < 100 ? 2 : 0)}</text>
      ${dial.isLiar && isBeside && html`<text class="strong" x=${left} y=${top + 2.4}>${clockTexts().liar}</text>`}
    </g>
    ${dial.hasRoof && html`<path fill="var(--roof)" d=${ROOF} transform=${isBeside ? `translate(${left} ${top - 2.15}) scale(0.012 0.016)` : `translate(${x + 0.8} 0.2) scale(0.007 0.014)`} />`}
  </g>`;
}

/** @param {{ dials: Dial[], markers: Marker[], label: string }} props */
export function Dials({ dials, markers, label }) {
  const { ref, width: pixels, rem } = useSize();
  const width = Math.max(pixels / rem, dials.length * SLOT_MIN);
  const axis = axisOf([...dials, ...markers].map(({ ahead }) => ahead), Math.floor(width / 5));
  const place = (/** @type {number} */ ahead) => 2.2 + ((ahead - axis.from) / (axis.to - axis.from)) * (width - 4.4);
  // Clocks that are about equal keep the order of their names, so that jitter does not swap them.
  const sorted = [...dials].sort((one, other) => Math.round(one.ahead * 20) - Math.round(other.ahead * 20));
  const slot = width / Math.max(1, dials.length);
  const [first] = markers;
  /** Two labels point away from each other. @param {Marker} marker */
  const anchorOf = (marker) => {
    const other = markers.find((one) => one !== marker);
    const isFar = !other || Math.abs(place(other.ahead) - place(marker.ahead)) > 9;
    const x = place(marker.ahead);
    if (isFar) return { x: Math.max(4, Math.min(width - 4, x)), anchor: "middle" };
    const isLeft = marker.ahead < other.ahead || (marker.ahead === other.ahead && marker === first);
    const between = Math.max(5, Math.min(width - 8.5, (x + place(other.ahead)) / 2));
    return isLeft ? { x: between - 0.4, anchor: "end" } : { x: between + 0.4, anchor: "start" };
  };
  return html`<div class="dials" ref=${ref} tabindex="0" role="group" aria-label=${label}>
    ${pixels > 0 && html`<svg width=${width * rem} height=${HEIGHT * rem} viewBox="0 0 ${width} ${HEIGHT}" role="img" aria-label=${dials.map(({ name, ahead }) => `${name} ${signed(ahead, 2)}`).join(", ")}>
      <path class="axis" d="M${place(axis.from)} ${AXIS}H${place(axis.to)}${axis.ticks.map((tick) => `M${place(tick)} ${AXIS - 0.25}v0.5`).join("")}" />
      ${axis.ticks.map((tick) => html`<text class="tick" x=${place(tick)} y=${AXIS + 1.45}>${tick ? signed(tick, axis.digits) : "0"}</text>`)}
      ${markers.map((marker) => html`<g class="marker ${marker.look}"><path d="M${place(marker.ahead)} ${AXIS - 0.8}v1.35M${place(marker.ahead)} ${AXIS + 1.6}v0.4" />
        <text x=${anchorOf(marker).x} y=${AXIS + 2.8} text-anchor=${anchorOf(marker).anchor}>${marker.text}</text></g>`)}
      ${sorted.map((dial, number) => html`<${Face} key=${dial.name} dial=${dial} x=${slot * (number + 0.5)} slot=${slot} spot=${place(dial.ahead)} />`)}
    </svg>`}
  </div>`;
}
