// The title and the chapters of a recording.

import { html, useEffect, useRef } from "../base/view.js";
import { language } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { app, page, showTab } from "./app.js";
import { addPanel } from "./registry.js";
import { hold } from "./timeline.js";

const TURNED_SECONDS = 0.5; // a dial shows that its clock was turned only after the server's next report

/** @param {number} place the index of a chapter */
export function openChapter(place) {
  const chapter = page.recording?.chapters[place];
  if (!chapter) return;
  const next = page.recording?.chapters[place + 1]?.time ?? Infinity;
  hold(chapter.tab === "clocks" ? Math.min(chapter.time + TURNED_SECONDS, (chapter.time + next) / 2) : chapter.time);
  const { source, epoch } = app.player.history.newest;
  if (page.tab !== "network") showTab(epoch || !source.hasParts ? chapter.tab : "lanes"); // a check has only messages
}

function Chapters() {
  const { title = "", chapters = [] } = page.recording ?? {};
  const current = chapters.findLastIndex(({ time }) => time <= app.player.at);
  const list = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => list.current?.children[current]?.scrollIntoView({ block: "nearest", inline: "center" }), [current]);
  return html`<nav class="chapters row" aria-label=${frameTexts().chapters}>
    <b>${title || frameTexts().recording}</b>
    <ol class="row" ref=${list}>
      ${chapters.map(({ words }, place) => html`<li><button aria-current=${place === current ? "step" : undefined} title=${words[language()]} onClick=${() => openChapter(place)}>
        <span>${place + 1}. ${words[language()]}</span></button></li>`)}
    </ol>
  </nav>`;
}

addPanel({ name: "chapters", place: "top", isShown: () => page.recording !== null && !page.isScript, View: Chapters });
