// The QR code and the short address with which phones join.

import { html, useEffect, useLayoutEffect, useRef, useState } from "../base/view.js";
import { app, page } from "../frame/app.js";
import { generate } from "../lean-qr.mjs";
import { lessonTexts } from "../texts/lessons.js";
import { roomTexts } from "../texts/room.js";

const PATIENCE_MS = 30_000; // if no phone connects within this time, the page explains what may be wrong

/** @param {{ address: string }} props */
function Code({ address }) {
  const ref = useRef(/** @type {HTMLCanvasElement | null} */ (null));
  useLayoutEffect(() => generate(address).toCanvas(/** @type {HTMLCanvasElement} */ (ref.current)), [address]);
  return html`<canvas class="invitation-code" ref=${ref} role="img" aria-label=${lessonTexts().invitation.code} />`;
}

/** Opens the page to other computers when it is first shown. */
export function Invitation() {
  const words = lessonTexts().invitation;
  const { phone = "", typed = "", phones = 0, system } = /** @type {typeof page.here & { typed?: string, system?: "windows" | "macos" }} */ (page.here);
  const [error, setError] = useState("");
  const [isLate, setLate] = useState(false);
  useEffect(() => {
    if (!phone) app.link.post("share", {}).then((answer) => setError(answer.error ?? ""));
    const timer = setTimeout(() => setLate(true), PATIENCE_MS);
    return () => clearTimeout(timer);
  }, []);
  if (!phone) return error && html`<p class="notice" role="alert">${error === "no_network" ? words.noNetwork : error}</p>`;
  return html`<div class="invitation"><${Code} address=${phone} /><a href=${phone} target="_blank">${typed.split(/(?=\/)/).map((part) => html`<span>${part}</span>`)}</a>
    <p class="invitation-help" role="status">${phones ? words.connected(phones) : isLate ? words.none : words.help}</p>
    ${!phones && isLate && system && html`<p class="invitation-help">${roomTexts().blocks[system]}</p>`}</div>`;
}
