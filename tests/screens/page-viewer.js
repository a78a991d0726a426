// Runs the page without a browser: the scripts that Coreto serves, on a DOM without layout.
// Argument: the page's address with its key. For each line of input, it prints what `read-page.js` reads.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { createContext, runInContext } from "node:vm";

import { parseHTML } from "linkedom";

const address = new URL(process.argv[2]);
const reader = readFileSync(new URL("read-page.js", import.meta.url), "utf-8");
const WIDTH = 2400;
const nothing = () => {};

function storage() {
  const items = new Map();
  return {
    getItem: (key) => items.get(key) ?? null,
    setItem: (key, value) => items.set(key, value),
    removeItem: (key) => items.delete(key),
  };
}

/** Return the global object of a new tab. `onFrame` is called for each picture that the page wants to draw. */
async function open(script, onFrame) {
  const { document, Element, HTMLElement } = parseHTML("<html><head></head><body></body></html>");
  const size = (get) => ({ get, configurable: true });
  Object.defineProperties(Element.prototype, {
    clientWidth: size(() => WIDTH),
    clientHeight: size(() => WIDTH / 2),
  });
  Object.assign(Element.prototype, { animate: () => ({}), scrollIntoView: nothing, scrollTo: nothing });
  const tab = createContext({
    ...{ document, HTMLElement, console, crypto, performance, setTimeout, clearTimeout, setInterval, queueMicrotask },
    ...{ AbortController, TextDecoderStream, TextEncoder, URL, URLSearchParams },
    fetch: (path, options = {}) =>
      fetch(new URL(path, address), { ...options, headers: { ...options.headers, Origin: address.origin } }),
    location: address,
    history: { pushState: nothing, replaceState: nothing },
    navigator: { language: "en", languages: ["en"] },
    localStorage: storage(),
    sessionStorage: storage(),
    matchMedia: () => ({ matches: true, addEventListener: nothing }),
    addEventListener: nothing,
    removeEventListener: nothing,
    getComputedStyle: () => ({ fontSize: "18px" }),
    requestAnimationFrame: onFrame,
    cancelAnimationFrame: nothing,
    CSS: { escape: (text) => text },
    ResizeObserver: class {
      observe() {}
      disconnect() {}
    },
  });
  runInContext(await (await fetch(new URL(`files/${script}`, address))).text(), tab);
  return tab;
}

const page = await open("main.js", (draw) => setTimeout(draw, 100));

const requests = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
while (!(await requests.next()).done) {
  console.log(JSON.stringify(await runInContext(reader, page)()));
}
process.exit();
