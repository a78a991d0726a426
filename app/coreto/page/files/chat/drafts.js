// What was typed and not sent, by conversation. It outlasts a reload of the tab.

import { keepInTab, keptInTab } from "../base/tab-storage.js";

export class Drafts {
  /** @type {Map<string, string>} */
  #texts = new Map(JSON.parse(keptInTab("drafts") || "[]"));

  /** @param {string} conversation */
  get(conversation) {
    return this.#texts.get(conversation);
  }

  /** @param {string} conversation @param {string} text */
  set(conversation, text) {
    if (text) this.#texts.set(conversation, text);
    else this.#texts.delete(conversation);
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
