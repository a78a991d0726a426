// A page of the manual uses the colours chosen in the web interface, and has a way back.

import { applyTheme } from "./base/preferences.js";

applyTheme();
// The web interface opens these pages in a new tab, so from the first one the way back is to close it.
document.querySelector("nav button")?.addEventListener("click", () => (history.length > 1 ? history.back() : close()));
