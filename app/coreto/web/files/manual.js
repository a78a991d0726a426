// A page of the manual uses the colours chosen in the web interface, and has a way back.

import { applyTheme } from "./base/preferences.js";

applyTheme();
// The web interface opens these pages in a new tab, so from the first one the way back is to close it.
// Following a link makes the history longer for good, so the first page notes on its first load that it is the first.
if (history.state === null) history.replaceState({ isFirst: history.length === 1 }, "");
document
  .querySelector("nav button")
  ?.addEventListener("click", () => (history.state?.isFirst ? close() : history.back()));
