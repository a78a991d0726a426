// Adds the tap's tab and panels to the page. They appear only for a tapped system.

import { html } from "../base/view.js";
import { page } from "../frame/app.js";
import { addListener, addPanel, addTab } from "../frame/registry.js";
import { TAP } from "../model/sources.js";
import { StageView } from "../network/stage.js";
import { electionTexts } from "../texts/election.js";
import { logTexts } from "../texts/log.js";
import { tapTexts } from "../texts/tap.js";
import { TappedElection, tappedSteps } from "./election.js";
import { Logs } from "./logs.js";
import { ContainerCard, download, FindingsCard, MessageCard } from "./panels.js";
import { tap } from "./shown.js";
import { Store } from "./store.js";

const WITH_PANELS = ["overview", "network", "logs"];

addListener((line) => {
  if (line.hello) tap.store = new Store(); // a new stream begins from the start
  if (line.tapped) tap.store.take(line.tapped);
});
addTab({ name: "overview", source: "tap", order: 10, key: "o", label: () => logTexts().overview.tab, View: StageView });
addTab({ name: "logs", source: "tap", order: 15, label: () => tapTexts().logs, View: Logs });
addTab({
  name: "election",
  source: "tap",
  order: 30,
  key: "e",
  label: () => electionTexts().tab,
  View: TappedElection,
  steps: tappedSteps,
});
addPanel({
  name: "tap",
  place: "side",
  isShown: () => page.state.source === TAP && WITH_PANELS.includes(page.tab),
  View: () => html`<${page.selected ? ContainerCard : MessageCard} /><${FindingsCard} />`,
});
addPanel({
  name: "tap-save",
  place: "tools",
  isShown: () => page.state.source === TAP && page.isLive && page.right === "teach",
  View: () => html`<button onClick=${download}>${tapTexts().save}</button>`,
});
