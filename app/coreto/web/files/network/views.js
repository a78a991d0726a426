// The Network tab: the traffic itself, in four views.

import { unbroken } from "../base/unbroken.js";
import { html } from "../base/view.js";
import { app, page, showTab } from "../frame/app.js";
import { addTab } from "../frame/registry.js";
import { servers } from "../model/cluster.js";
import { networkTexts } from "../texts/network.js";
import { Drawing, hasDrawing, lanesCaption } from "./drawing.js";
import { Links } from "./links.js";
import { Stage, networkHeadline } from "./stage.js";

function offeredViews() {
  const drawn = page.isScript ? [] : ["lanes", "plots"].filter(hasDrawing);
  const hasRoles = page.isLive || page.isScript || !app.player.history.newest.source.hasFixedRoles || app.player.history.newest.epoch > 0;
  return ["stage", "lanes", "links", "plots"].filter((name) => drawn.includes(name) || ((hasRoles || !drawn.length) && ["stage", "links"].includes(name)));
}

function Network() {
  const words = networkTexts();
  const views = offeredViews();
  if (!views.includes(page.networkView)) [page.networkView] = views;
  const view = page.networkView;
  const hasVerdict = page.state.source.hasParts && servers(page.state).some(({ part }) => part || page.isLive); // in the header
  const caption = view === "lanes" && lanesCaption();
  return html`<div class="headline ${hasVerdict ? "views" : ""}">${hasVerdict ? html`<h1 class=${caption ? "" : "unseen"}>${caption || words.tab}</h1>` : html`<h1 aria-live="polite">${unbroken(networkHeadline())}</h1>`}
      <span class="either" role="group" aria-label=${words.viewsLabel}>
        ${views.map((name) => html`<button aria-pressed=${name === view} onClick=${() => showTab(name)}>${words.views[name]}</button>`)}</span></div>
    ${view === "stage" ? html`<${Stage} />` : view === "links" ? html`<${Links} />` : html`<${Drawing} key=${view} />`}`;
}

addTab({ name: "network", order: 60, key: "n", label: () => networkTexts().tab, View: Network });
