// A request as JSON, beside the MessagePack bytes that the server's socket received.

import { html } from "../base/view.js";
import { socketTexts } from "../texts/sockets.js";
import { showMoves } from "./sandbox.js";

const TEXT_CHARACTERS_MAX = 30; // as in teaching/sockets/moves.py

/** @param {{ piece: import("./types.js").Piece }} props */
const Piece = ({ piece: { head, letters, kind, size } }) =>
  html`<span class="piece"><span class="byte head"><code>${head}</code><span>${socketTexts().heads[kind]} ${size}</span></span>
    ${letters.map(([letter, bytes]) => html`<span class="byte"><code>${bytes}</code><span>${letter === " " ? "␣" : letter}</span></span>`)}</span>`;

/** @param {{ encoded: import("./types.js").Encoded, isAsking: boolean }} props */
export function Bytes({ encoded, isAsking }) {
  const texts = socketTexts();
  const rows = encoded.lines.map(
    ({ json, pieces }) =>
      html`<tr><td><code>${json}</code></td><td><div>${isAsking ? "?" : pieces.map((piece) => html`<${Piece} piece=${piece} />`)}</div></td></tr>`,
  );
  return html`<div class="card wire-bytes" tabindex="0" role="group" aria-label="MessagePack"><table>
    <thead><tr><th>JSON: ${encoded.json_bytes} bytes</th><th>MessagePack${!isAsking && `: ${encoded.msgpack_bytes} bytes`}</th></tr></thead>
    <tbody>${rows}</tbody></table>${!isAsking && html`<p class="soft">${texts.legend}</p>`}</div>`;
}

/** @param {SubmitEvent} event */
function send(event) {
  event.preventDefault();
  const text = /** @type {HTMLElement} */ (event.target).querySelector("input")?.value.trim();
  if (text) showMoves([`request ana s1 ${text}`]);
}

export function OwnMessage() {
  const texts = socketTexts();
  return html`<form class="row wire-own" onSubmit=${send}>
    <input aria-label=${texts.own} placeholder=${texts.own} maxlength=${TEXT_CHARACTERS_MAX} autocomplete="off" /><button>${texts.send}</button></form>`;
}
