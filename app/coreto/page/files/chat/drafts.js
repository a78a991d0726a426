// What was typed and not sent, by conversation. It outlasts a reload of the tab.

import { keepInTab, keptInTab } from "../base/tab-storage.js";

export class Drafts {
  /** @type {Map<string, string>} */
  #texts = new Map(JSON.parse(keptInTab("drafts") || "[]"));

  /** @param {string} place */
  get(place) {
    return this.#texts.get(place);
  }

  /** @param {string} place @param {string} text */
  set(place, text) {
    if (text) this.#texts.set(place, text);
    else this.#texts.delete(place);
    this.#save();
  }

  clear() {
    this.#texts.clear();
    this.#save();
  }

  #save() {
    keepInTab("drafts", JSON.stringify([...this.#texts]));
  }
}
