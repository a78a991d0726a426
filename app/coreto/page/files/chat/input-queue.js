// Runs what the user submits in order. On a slow network, a text could otherwise overtake the /join before it.

import { keepInTab, keptInTab } from "../base/tab-storage.js";

export class InputQueue {
  /** Grows whenever the user chooses a conversation by touch, which overrides the inputs that are still waiting. */
  touches = 0;
  /** The inputs that have left the editor, and haven't finished. @type {{ text: string }[]} */
  unfinished = [];
  /** @type {Promise<unknown> | null} */
  #last = null;

  /** The inputs that were unfinished when the tab was reloaded. */
  interrupted = keptInTab("inputs");

  constructor() {
    this.#save();
  }

  get isBusy() {
    return this.#last !== null;
  }

  /** Run `work` after the earlier inputs; at once if there are none. @param {string} text @param {() => Promise<unknown>} work */
  async add(text, work) {
    const input = { text };
    this.unfinished.push(input);
    this.#save();
    await this.#track(this.#last ? this.#last.then(work, work) : work());
    this.unfinished = this.unfinished.filter((other) => other !== input);
    this.#save();
  }

  /** Let later inputs wait only for this conversation to open. @param {Promise<unknown>} opening */
  touch(opening) {
    this.touches += 1;
    return this.#track(opening);
  }

  /** @param {Promise<unknown>} work */
  async #track(work) {
    this.#last = work;
    await work;
    if (this.#last === work) this.#last = null;
  }

  clear() {
    this.touches += 1;
    this.unfinished = [];
    this.#last = null;
    this.#save();
  }

  #save() {
    keepInTab("inputs", this.unfinished.map(({ text }) => text).join("\n"));
  }
}
