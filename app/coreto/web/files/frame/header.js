// The top of the page, in one row: the mark, the tabs, the verdict, and language and colours.

import { Icon, Mark } from "../base/icons.js";
import { widthOf } from "../base/measure.js";
import { toggleTheme } from "../base/preferences.js";
import { keepInTab } from "../base/tab-storage.js";
import { html, useSize } from "../base/view.js";
import { LANGUAGES, language, setLanguage } from "../texts/catalogue.js";
import { frameTexts } from "../texts/frame.js";
import { app, change, page, showTab, toggleUnfolded } from "./app.js";
import { isPhone } from "./tab-size.js";
import { Verdict, roomForVerdict } from "./verdict.js";
import { currentTab, offeredTabs } from "./walk.js";

// All lengths are in rem.
const TAB_PADDING = 0.7;
const MARK_AND_CHOICES = 10.5;
const SPARE_FOR_NAME = 45;

export function toggleLarge() {
  document.documentElement.classList.toggle("large", !page.isLarge);
  keepInTab("large", page.isLarge ? "" : "yes");
  change({ isLarge: !page.isLarge, unfolded: "" });
}

function Tabs() {
  const openTab = currentTab();
  /** @param {import("./registry.js").Tab} tab */
  const button = (tab) => {
    const badge = tab.badge?.() ?? "";
    return html`<button data-tab=${tab.name} aria-current=${tab === openTab ? "page" : undefined} aria-keyshortcuts=${tab.key} title=${tab.key?.toUpperCase()}
      onClick=${() => showTab(tab.name)}>${tab.label()}${badge && html`<span class="num">${badge}</span>`}</button>`;
  };
  return html`<nav aria-label=${frameTexts().tabs}>${offeredTabs().map(button)}</nav>`;
}

function Choices() {
  const texts = frameTexts();
  /** @param {() => void} action */
  const andDraw = (action) => () => {
    action();
    app.draw();
  };
  return html`<span class="choices row">
    ${LANGUAGES.map((lang) => html`<button hidden=${language() === lang} onClick=${andDraw(() => setLanguage(lang))}>${lang.toUpperCase()}</button>`)}
    <button aria-label=${texts.theme} title=${texts.theme} onClick=${andDraw(toggleTheme)}><${Icon} name="theme" /></button>
    <button class="letters" aria-label=${texts.large} title=${texts.large} aria-pressed=${page.isLarge} onClick=${toggleLarge}>Aa</button>
  </span>`;
}

/** The tabs and the choices, where the row has no room for them. */
function Menu() {
  const isOpen = page.unfolded === "tabs";
  return html`<div class="tab-menu unfolds">
    <button aria-expanded=${isOpen} title=${frameTexts().tabs} onClick=${() => toggleUnfolded("tabs")}>${currentTab().label()}</button>
    <div class="card unfolded" hidden=${!isOpen}><${Tabs} /><${Choices} /></div></div>`;
}

export function Header() {
  const { ref, width, rem } = useSize();
  const spare = offeredTabs().reduce((left, tab) => left - widthOf(tab.label(), 500) - TAB_PADDING, width / rem);
  const isFolded = width > 0 && spare < MARK_AND_CHOICES + roomForVerdict() && !isPhone();
  return html`<header class="top" ref=${ref}>
    <span class="brand row"><${Mark} /><b class=${spare < SPARE_FOR_NAME ? "unseen" : ""}>Coreto</b></span>
    <${isFolded ? Menu : Tabs} /><${Verdict} />${!isFolded && html`<${Choices} />`}
  </header>`;
}
