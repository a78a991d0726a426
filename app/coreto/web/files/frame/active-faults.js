// The active faults, each a button that ends it, the servers that cannot be reached, and the latest violation of a rule.

import { widthOf } from "../base/measure.js";
import { html, useSize } from "../base/view.js";
import { cutName, faultsInForce, isTwoWay, unknownServers } from "../model/cluster.js";
import { language } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { page, toggleUnfolded } from "./app.js";
import { breakIt, canBreak } from "./breaking.js";
import { unknownSentences } from "./roles.js";

/** @typedef {{ long: string, short: string, cure?: string }} Chip */

// All lengths are in rem.
const AROUND_LABEL = 2.8; // the padding, the ✕ and the gap
const MORE_WIDTH = 4.2;

/** @param {import("../model/types.js").Fault} fault @returns {Chip} */
function chipOf(fault) {
  const { faults: words, timeline } = frameTexts();
  const { source, target, cure } = fault;
  if (fault.fault === "cut" && !fault.kind) {
    const link = cutName(page.state, source, target);
    return { long: words.cut(link), short: `✂ ${link}`, cure };
  }
  const isBoth = isTwoWay(page.state, fault);
  const long = isBoth ? words.twoWay(fault.words[language()]) : fault.words[language()];
  const where = source ? `${source} ${isBoth ? "↔" : "→"} ${target}` : target;
  return { long, short: `${timeline.faults[fault.fault] ?? fault.fault}: ${where}`, cure };
}

/** @returns {Chip[]} */
function chipsNow() {
  const sentences = unknownSentences();
  const unknown = unknownServers(page.state).map(({ name }, place) => ({
    long: `? ${sentences[place]}`,
    short: `? ${name}`,
  }));
  return [...faultsInForce(page.state).map(chipOf), ...unknown];
}

/** @param {Chip} chip @param {"long" | "short"} length */
function draw(chip, length) {
  const { cure, long } = chip;
  return cure && canBreak()
    ? html`<button class="fault" title="${frameTexts().faults.end}: ${long}" onClick=${() => breakIt([cure])}>${chip[length]} ✕</button>`
    : html`<span class="fault ${cure === undefined ? "unknown" : ""}" title=${long}>${chip[length]}</span>`;
}

/** One row: in whole sentences if they fit, else in short, and a button for those that are left. @param {{ chips: Chip[] }} props */
function Chips({ chips }) {
  const { ref, width, rem } = useSize();
  /** @param {Chip[]} some @param {"long" | "short"} length */
  const spare = (some, length) =>
    some.reduce((left, chip) => left - widthOf(chip[length], 550) - AROUND_LABEL, width / rem);
  const length = spare(chips, "long") >= 0 ? "long" : "short";
  const shown =
    spare(chips, length) >= 0
      ? chips
      : chips.filter((_chip, place) => spare(chips.slice(0, place + 1), length) >= MORE_WIDTH);
  const rest = chips.slice(shown.length);
  const isOpen = page.unfolded === "faults" && rest.length > 0;
  return html`<div class="active-faults row unfolds" ref=${ref} role="group" aria-label=${frameTexts().faults.active}>
    ${shown.map((chip) => draw(chip, length))}
    ${rest.length > 0 && html`<button class="more-faults" aria-expanded=${isOpen} onClick=${() => toggleUnfolded("faults")}>+${rest.length}</button>`}
    ${isOpen && html`<div class="card unfolded">${rest.map((chip) => draw(chip, "long"))}</div>`}</div>`;
}

export function ActiveFaults() {
  if (page.isScript) return null;
  const chips = chipsNow();
  const broken = page.state.broken.at(-1);
  return html`${broken && html`<b class="notice bad violation" role="alert">✕ ${broken.words[language()]}</b>`}
    ${chips.length > 0 && html`<${Chips} chips=${chips} />`}`;
}
