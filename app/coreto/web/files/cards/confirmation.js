// Asks before a step that cannot be undone, such as discarding a lesson's votes.

import { Dialog } from "../base/dialog.js";
import { html } from "../base/view.js";
import { app } from "../frame/app.js";
import { addPanel } from "../frame/registry.js";
import { chatTexts } from "../texts/chat.js";
import { lessonTexts } from "../texts/lessons.js";

/** @typedef {{ title: string, warning: string, yes: string, otherButton?: unknown }} Question */

/** @type {(Question & { answer: (isConfirmed: boolean) => void }) | null} */
let pending = null;

/** @param {Question} question @returns {Promise<boolean>} */
export async function confirmed(question) {
  const isConfirmed = await new Promise((answer) => {
    pending = { ...question, answer };
    app.draw();
  });
  pending = null;
  app.draw();
  return isConfirmed;
}

function Confirmation() {
  if (!pending) return null;
  const { title, warning, yes, otherButton, answer } = pending;
  return html`<${Dialog} title=${title} closeLabel=${chatTexts().close} onClose=${() => answer(false)}><p>${warning}</p>
    <div class="row wrapped"><button class="primary" onClick=${() => answer(false)}>${lessonTexts().cancel}</button>
      ${otherButton}<button class="bad" onClick=${() => answer(true)}>${yes}</button></div><//>`;
}

addPanel({ name: "confirmation", place: "over", isShown: () => pending !== null, View: Confirmation });
