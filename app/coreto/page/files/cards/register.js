// Puts the five lessons into the frame: first on the path under Learn, and as a band above the lenses.

import { html } from "../base/view.js";
import { page } from "../frame/app.js";
import { addKey, addLearnSection, addListener, addPanel } from "../frame/registry.js";
import { language } from "../texts/catalogue.js";
import { lessonTexts } from "../texts/lessons.js";
import { Band, LargeCard, marked } from "./card.js";
import { advance, allLessons, back, follow, hasUsualServers, lessonNow, mayPresent, presenter, start } from "./presenter.js";

function Lessons() {
  const words = lessonTexts();
  if (!page.isLive) return null;
  if (lessonNow()) return html`<${LargeCard} />`;
  return html`<section class="lesson-list"><h2>${words.title}</h2><p class="soft">${words.help}</p>
    ${mayPresent() && !hasUsualServers() && html`<p class="notice">${words.needsThree}</p>`}
    <ol>${allLessons().map(({ name, title, goal }, number) => html`<li class="row" data-lesson=${name}><span class="num">${number + 1}</span>
      <div><h3>${title}</h3><p class="soft">${marked(goal)}</p></div>
      <a href="guide/${language()}/${name}" target="_blank">${words.plan}</a>
      ${mayPresent() && html`<button class="primary" disabled=${!hasUsualServers()} onClick=${() => start(name)}>${words.start}</button>`}</li>`)}</ol>
  </section>`;
}

const isPresented = () => Boolean(presenter.shown) && !page.play && !page.isScript;

addLearnSection({ order: 10, View: Lessons });
addPanel({ name: "card", place: "top", isShown: () => isPresented() && page.tab !== "learn", View: Band });
addListener((line) => {
  if (line.hello?.live && line.hello.right === "watch") allLessons(); // a screen follows the first card too
  if ("card" in line) follow(line.card);
});

// On a lens, Space belongs to the lens's steps. A presenter's remote control sends Page Down and Page Up.
addKey((key) => {
  if (!isPresented() || !mayPresent()) return false;
  if (key === "n" || (key === " " && page.tab === "learn") || (key === "pagedown" && !page.walk)) advance();
  else if (key === "pageup" && !page.walk) back();
  else return false;
  return true;
});
