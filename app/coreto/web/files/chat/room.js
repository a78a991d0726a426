// The other machines of a room: which address they use, whether they may connect, and which voters are awaited.

import { html, useState } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { addPanel } from "../frame/registry.js";
import { language } from "../texts/catalogue.js";
import { roomTexts } from "../texts/room.js";

/** @typedef {{ typed?: string, hosts?: string[], terminal?: string, awaited?: string[] }} Room */

const room = () => /** @type {Room} */ (page.here);

/** Below the QR code: the choice of the address, and the way in for terminals. */
export function RoomChoices() {
  const texts = roomTexts();
  const { typed = "", hosts = [], terminal = "" } = room();
  const [error, setError] = useState("");
  /** @param {{ host?: string, terminals?: boolean }} request */
  const open = async (request) => setError((await app.link.post("open", { ...request, lang: language() })).error ?? "");
  /** @param {{ target: HTMLSelectElement }} event */
  const choose = (event) => open({ host: event.target.value });
  if (!typed) return null;
  const options = hosts.map((host) => html`<option value=${host}>${host}</option>`);
  const button = html`<p><button onClick=${() => open({ terminals: true })}>${texts.open}</button> ${texts.risk}</p>`;
  return html`<div class="invitation room-choices">
    ${hosts.length > 1 && html`<label>${texts.address} <select value=${typed.split(":")[0]} onChange=${choose}>${options}</select></label>`}
    ${terminal ? html`<p>${texts.terminal} <code>${terminal}</code><br />${texts.servers}</p>` : button}
    ${error && html`<p class="notice" role="alert">${error}</p>`}
  </div>`;
}

addPanel({
  name: "awaited",
  place: "top",
  isShown: () => Boolean(room().awaited),
  View: () =>
    html`<p class="notice awaited" role="status">${roomTexts().awaited(room().awaited?.join(", ") ?? "")}</p>`,
});
