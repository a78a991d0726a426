// The header's one line on whether the chat works. The margin, the causes and the advice open on a click.

import { CONDITION_LOOKS, Icon } from "../base/icons.js";
import { widthOf } from "../base/measure.js";
import { unbroken } from "../base/unbroken.js";
import { html, useSize } from "../base/view.js";
import { health } from "../model/health.js";
import { findingsStatus } from "../tap/examined.js";
import { findings } from "../tap/shown.js";
import { conditionTexts } from "../texts/conditions.js";
import { frameTexts } from "../texts/frame.js";
import { page, toggleUnfolded } from "./app.js";
import { summarySentence, verdictDetails } from "./status.js";

const SIGN_AND_PADDING_REM = 2.8;
const AROUND_REM = SIGN_AND_PADDING_REM + 1.1; // with the arrow
const WITH_SENTENCE_REM = 21.5;

/** In rem. It is that of a long verdict and not of the current one, so that a fault doesn't move the tabs. */
export function roomForVerdict() {
  if (page.state.source.hasParts) return WITH_SENTENCE_REM;
  return SIGN_AND_PADDING_REM + widthOf(`${conditionTexts().degraded} · ${frameTexts().of(9, 10)}`, 700);
}

/**
 * The colour, the sign, and the condition in a word, such as "Degraded · 2 of 3".
 * @returns {{ colour: string, sign?: "ok" | "warn" | "bad" | "wait" | "pause", condition: string, count?: string, line?: string } | null}
 */
function verdictNow() {
  const texts = frameTexts();
  if (page.contact === "no") return { colour: "bad", sign: "bad", condition: texts.noContact, line: summarySentence() };
  const { level, count, all } = health(page.state);
  const { hasParts } = page.state.source;
  if (!all && !page.isLive) return null;
  if (!hasParts && level === "healthy") {
    // That all containers run does not make a stranger's system healthy.
    const sign = findings().length ? "warn" : undefined;
    return { colour: sign ?? "", sign, condition: findingsStatus() };
  }
  const [colour, sign] = CONDITION_LOOKS[level];
  const hasCount = all > 0 && level !== "over" && level !== "violated";
  const share = hasCount ? ` · ${texts.of(count, all)}` : "";
  const line = hasParts && level !== "violated" ? summarySentence() : "";
  return { colour, sign, condition: conditionTexts()[level] + share, count: share, line };
}

/**
 * The whole line, or its part before the colon, in bold if that fits; or nothing.
 * @param {string} line
 * @param {string} count such as " · 2 of 3", in place of the part after the colon
 * @param {number} room in rem
 */
function fitted(line, count, room) {
  const [, head, rest] = /^(.*?)(: .*?)?\.?$/s.exec(line) ?? [];
  const left = room - widthOf(head, 650);
  if (left < 0) return widthOf(head) <= room && html`<span class="line">${head}</span>`;
  return (
    head && html`<span class="line"><b>${head}</b>${rest && [rest, count].find((text) => widthOf(text) <= left)}</span>`
  );
}

export function Verdict() {
  const { ref, width, rem } = useSize();
  const { colour, sign, condition, count = "", line = "" } = verdictNow() ?? {};
  const shownLine = fitted(line, count, width / rem - AROUND_REM);
  const isOpen = page.unfolded === "verdict" && line !== "";
  const content = html`${sign && html`<${Icon} name=${sign} />`}<b class=${shownLine ? "unseen" : ""}>${condition}</b>${shownLine}`;
  const pill = line
    ? html`<button class="pill health ${colour}" aria-expanded=${isOpen} onClick=${() => toggleUnfolded("verdict")}>${content}</button>`
    : html`<span class="pill health ${colour}">${content}</span>`;
  return html`<div class="verdict-line unfolds" ref=${ref} role="status">${condition && pill}</div>`;
}

/** They stand above the tab and not over it, because they name the servers that it draws. */
export function VerdictDetails() {
  const line = page.unfolded === "verdict" && verdictNow()?.line;
  if (!line) return null;
  const sentences = [line, ...verdictDetails()].map((sentence) => html`<p>${unbroken(sentence)}</p>`);
  return html`<div class="card verdict-details unfolds" role="status" tabindex="0">${sentences}</div>`;
}
