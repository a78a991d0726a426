// The journey of one message, from the journal of the cluster.

import { html, useEffect, useState } from "../base/view.js";
import { decimal } from "../texts/catalogue.js";
import { chatTexts, sentenceOf } from "../texts/chat.js";

/** @typedef {import("./types.js").JourneyStep} Step */

/** @param {{ talk: import("./talk.js").Talk, message: import("./types.js").Message }} props */
export function Journey({ talk, message }) {
  const words = chatTexts().journey;
  const [told, setTold] = useState(/** @type {({ steps?: Step[], epoch?: number } & import("./types.js").Failure) | null} */ (null));
  useEffect(() => void talk.ask("journey", { index: message.index }).then(setTold), [message.index]);
  if (!told) return html`<p class="soft">${chatTexts().loading}</p>`;
  const { steps = [], epoch = 0 } = told;
  if (!steps.length) return html`<p>${told.error ? sentenceOf(told) : words.forgotten(message.index, message.clock)}</p>`;
  const { voters } = talk.lobby;
  const disks = steps.filter((step) => step.kind === "disk" && voters.includes(step.server));
  const majority = disks[Math.floor(voters.length / 2)];
  /** @param {Step} step */
  const sentence = (step) => {
    if (step.kind === "taken") return words.taken(step.server, message.index, epoch);
    if (step.kind === "disk") return words.disk(step.server) + (disks.includes(step) ? words.count(disks.indexOf(step) + 1, voters.length, step === majority) : "");
    return words[step.kind](step.server);
  };
  const missing = disks.length ? voters.filter((name) => !disks.some((step) => step.server === name)) : [];
  return html`<table class="chat-journey"><thead><tr><th>ms</th><th>${words.what}</th><th>Lamport</th></tr></thead><tbody>
    ${steps.map((step) => html`<tr class=${step === majority || step.kind === "confirmed" ? "ok" : ""} data-step=${step.kind}>
      <td>${decimal(step.seconds * 1000, 1)}</td><td>${sentence(step)}</td><td>${step.clock}</td></tr>`)}
    ${missing.map((name) => html`<tr class="soft"><td>–</td><td>${words.notYet(name)}</td><td></td></tr>`)}
  </tbody></table>`;
}
