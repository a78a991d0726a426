// The page: loads its parts, connects to Coreto or reads an exported journal, and draws.

import { Link, takeKey } from "./base/link.js";
import { applyTheme } from "./base/preferences.js";
import { keptInTab } from "./base/tab-storage.js";
import { html, render } from "./base/view.js";
import "./cards/register.js";
import { talk } from "./chat/register.js";
import { app, change, page } from "./frame/app.js";
import { followBrowserHistory, recordView } from "./frame/browser-history.js";
import { toggleLarge } from "./frame/header.js";
import { listenToKeys } from "./frame/keyboard.js";
import { Layout } from "./frame/layout.js";
import { messageWatchers, takeLine } from "./frame/stream.js";
import "./learn/path.js";
import "./tabs/clocks.js";
import "./tabs/election.js";
import "./tabs/lamport.js";
import "./tabs/log.js";
import "./tabs/overview.js";
import "./network/views.js";
import "./sockets/tab.js";
import "./puzzles/register.js";
import "./tap/register.js";
import { language } from "./texts/catalogue.js";

const PLAY_MS = 100; // between two pictures while the past plays

/** When the next picture is drawn; "" if nothing has changed. @type {"" | "after event" | "next frame"} */
let nextDraw = "";

function drawNow() {
  nextDraw = "";
  page.state = app.player.state;
  document.documentElement.lang = language();
  render(html`<${Layout} />`, document.body);
  recordView();
}

/** Draw once, after everything that the current event changes, and before the next key or click meets the old picture. */
app.draw = () => {
  page.state = app.player.state;
  if (nextDraw !== "after event") queueMicrotask(drawNow);
  nextDraw = "after event";
};

/** @param {any} line */
function onLine(line) {
  takeLine(line);
  // A browser that is catching up gets many lines at once: it draws at the pace of the screen.
  if (nextDraw) return;
  nextDraw = "next frame";
  requestAnimationFrame(() => nextDraw && drawNow());
}

function play() {
  const { player } = app;
  if (player.live || !player.playing) return;
  const messages = player.advance(PLAY_MS / 1000);
  messageWatchers.forEach((watcher) => watcher(messages));
  if (!page.isLive && player.at >= player.history.last) player.playing = false;
  app.draw();
}

applyTheme();
const recording = document.getElementById("recording");
if (recording) JSON.parse(recording.textContent ?? "[]").forEach(takeLine);
else {
  app.link = new Link(takeKey(), onLine, (contact) => change({ contact }));
  app.link.open();
}
Object.assign(globalThis, { coreto: { app, page, talk } }); // for the browser's console, and for tests
if (keptInTab("large")) toggleLarge();
followBrowserHistory();
drawNow();
listenToKeys();
setInterval(play, PLAY_MS);
