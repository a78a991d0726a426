// The mark of Coreto, the coordinator's roof, and small signs. All are decoration: a word stands beside each.

import { html } from "./view.js";

export const ROOF = `M97 0h6v10Q134 36 200 42v5${"q-12.5 14-25 0".repeat(8)}v-5Q66 36 97 10z`;

export const Mark = () => html`<svg class="mark" viewBox="0 0 40 40" aria-hidden="true">
  <path fill="var(--roof)" d="M19 0h2v4q6 9 18 11v2${"q-4.75 5-9.5 0".repeat(4)}v-2q12-2 18-11z" />
  <path d="M8 21v13M20 21v13M32 21v13M8 29h24" stroke="var(--ink)" stroke-width="2.4" />
  <rect x="3" y="34" width="34" height="4" rx="1.5" fill="var(--ink)" />
</svg>`;

export const Roof = () =>
  html`<svg class="roof" viewBox="0 0 200 56" preserveAspectRatio="none" aria-hidden="true"><path fill="var(--roof)" d=${ROOF} /></svg>`;

/** Each sign is a filled shape, and a line that is drawn on it or alone. */
const SIGNS = {
  ok: ["M11 0a11 11 0 1 0 0 22a11 11 0 1 0 0-22", "m6 11.5 3.5 3.5 6.5-7.5"],
  warn: ["M11 0l11 21H0z", "M11 7v7m0 2v3"],
  bad: ["", "M7 1.5h8l5.5 5.5v8l-5.5 5.5H7L1.5 15V7zM7.5 7.5l7 7m0-7-7 7"],
  wait: ["", "M11 2a9 9 0 1 0 0 18a9 9 0 1 0 0-18M11 6v5l4 2"],
  play: ["M4 2l16 9-16 9z", ""],
  pause: ["M4 3h5v16H4zM13 3h5v16h-5z", ""],
  back: ["", "M14 4l-7 7 7 7"],
  next: ["", "M8 4l7 7-7 7"],
  theme: ["M11 1a10 10 0 1 0 0 20a10 10 0 1 0 0-20zm0 2v16a8 8 0 1 1 0-16", ""],
};

/** @param {{ name: keyof typeof SIGNS }} props */
export function Icon({ name }) {
  const [shape, line] = SIGNS[name];
  return html`<svg class="icon" viewBox="0 0 22 22" aria-hidden="true">
    ${shape && html`<path d=${shape} fill="currentColor" fill-rule="evenodd" />`}
    ${line && html`<path d=${line} fill="none" stroke=${shape ? "var(--on)" : "currentColor"} stroke-width="2.4" />`}
  </svg>`;
}

/** The colour and the sign of each condition of the cluster. */
export const CONDITION_LOOKS = /** @type {const} */ ({
  starting: ["", "wait"],
  unknown: ["", "wait"],
  over: ["", "pause"],
  healthy: ["ok", "ok"],
  degraded: ["warn", "warn"],
  electing: ["warn", "wait"],
  refused: ["bad", "bad"],
  unsent: ["bad", "bad"],
  misrouted: ["bad", "bad"],
  silent: ["bad", "bad"],
  violated: ["bad", "bad"],
});
