// What was typed and not sent, by conversation. It outlasts a reload of the tab.
//
// The *loose* draft, under the key "", is the one in the editor while no conversation is open. While a direct
// chat is concealed, the editor has `FOR_CONCEALED` instead, which later joins that chat's draft.

import { keepInTab, keptInTab } from "../base/tab-storage.js";

export const FOR_CONCEALED = "\n";

export class Drafts {
  /** @type {Map<string, string>} */
  #texts = new Map(JSON.parse(keptInTab("drafts") || "[]"));

  get conversations() {
    return [...this.#texts.keys()].filter((key) => key !== FOR_CONCEALED);
  }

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

  /** Put a text in front of a draft. @param {string} conversation @param {string} text */
  restore(conversation, text) {
    this.set(conversation, [text, this.get(conversation)].filter(Boolean).join("\n"));
  }

  /** @param {string} from @param {string} to */
  move(from, to) {
    if (from === to) return;
    this.set(to, [this.get(to), this.get(from)].filter(Boolean).join("\n"));
    this.set(from, "");
  }

  clear() {
    this.#texts.clear();
    this.#save();
  }

  #save() {
    keepInTab("drafts", JSON.stringify([...this.#texts]));
  }
}
