// The panels of a protocol script: its chapters above the tab, its text beside it.

import { Icon } from "../base/icons.js";
import { html } from "../base/view.js";
import { addKey, addPanel } from "../frame/registry.js";
import { frameTexts } from "../texts/frame.js";
import { learnTexts } from "../texts/learn.js";
import { guide } from "./guide.js";
import { closeScript, followLanguage, gameNow, goOn, goToChapter, nextCommand, takeBack, toggleRule } from "./script.js";

const script = () => guide().lessons.find(({ name }) => name === gameNow()?.name);

function Chapters() {
  const game = gameNow();
  if (!game) return null;
  followLanguage();
  const words = learnTexts().script;
  const { chapters, place } = game;
  const current = chapters.findIndex(({ end }) => end >= place);
  return html`<nav class="chapters row" aria-label=${words.chapters}><b>${script()?.title}</b>
    <ol class="row">${chapters.map(({ title }, number) => html`<li><button aria-current=${number === current ? "step" : undefined} aria-label=${title || words.chapter(number + 1)}
      onClick=${() => goToChapter(number)}><span>${title || number + 1}</span></button></li>`)}</ol>
    <button class="end" onClick=${closeScript}>${words.leave}</button></nav>`;
}

function Story() {
  const game = gameNow();
  const step = game?.steps.at(-1);
  if (!game || !step) return null;
  const words = learnTexts().script;
  const text = game.story || (game.lacksRule && !step.broken ? words.differs : "");
  return html`<p class="row"><button aria-label=${words.back} title=${words.back} disabled=${game.moves.length < 2} onClick=${takeBack}><${Icon} name="back" /></button>
      <button aria-label=${words.step} title=${words.step} disabled=${game.isOver} onClick=${nextCommand}><${Icon} name="next" /></button>
      <button class="primary next end" disabled=${game.isOver} onClick=${goOn}><kbd>${frameTexts().walk.space}</kbd>${words.nextChapter}</button></p>
    <div class="card reader story" aria-live="polite" data-place=${game.place} data-moves=${game.moves.length}>
      ${step.broken && html`<p class="verdict invalid" role="alert">✕ ${step.broken}</p>`}
      ${text.replaceAll("`", "").split("\n").map((paragraph) => html`<p>${paragraph}</p>`)}</div>
    <div class="card reader"><label class="row"><input type="checkbox" role="switch" checked=${!game.lacksRule} onChange=${toggleRule} /><b>${game.lacksRule ? words.ruleOff : words.ruleOn}</b></label>
      <p class=${game.lacksRule ? "lifted soft" : ""}>${script()?.rule}</p></div>
    <details class="card reader"><summary>${words.happened}</summary><code>${step.command}</code>
      <ul class="printed">${step.shown.map((line) => html`<li>${line}</li>`)}${step.checks.map((line) => html`<li class="ok">✓ ${line}</li>`)}</ul></details>`;
}

/** @type {Record<string, () => void>} */
const KEYS = { " ": goOn, pagedown: goOn, arrowright: nextCommand, arrowleft: takeBack, pageup: takeBack };

addKey((key) => {
  if (gameNow()) KEYS[key]?.();
  return gameNow() !== null && key in KEYS;
});
addPanel({ name: "script-chapters", place: "top", isShown: () => gameNow() !== null, View: Chapters });
addPanel({ name: "script-story", place: "side", isShown: () => gameNow() !== null, View: Story });
