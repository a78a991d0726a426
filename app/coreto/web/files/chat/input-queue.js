// Runs what the user submits in order. On a slow network, a text could otherwise overtake the /join before it.

import { keepInTab, keptInTab } from "../base/tab-storage.js";

/** @typedef {{ text: string, run: () => Promise<unknown>, mayOvertake?: () => Promise<boolean> }} Input */

const STUCK_MS = 500; // WAITING_SECONDS of the prompt's `execution_lanes`

/** @template T @param {() => Promise<T>} work */
function once(work) {
  /** @type {Promise<T> | undefined} */
  let outcome;
  return () => (outcome ??= work());
}

export class InputQueue {
  /** Grows whenever the user chooses a conversation by touch, which overrides the inputs that are still waiting. */
  touches = 0;
  /** The inputs that have left the editor, and haven't finished. @type {Input[]} */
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

  /**
   * Run `work` after the earlier inputs; at once if there are none.
   * @param {string} text @param {() => Promise<unknown>} work
   * @param {() => Promise<boolean>} [mayOvertake] whether it may run before earlier inputs that are stuck
   */
  async add(text, work, mayOvertake) {
    const run = once(async () => {
      await work();
      this.unfinished = this.unfinished.filter((other) => other !== input);
      this.#save();
    });
    /** @type {Input} */
    const input = { text, run, mayOvertake: mayOvertake && once(mayOvertake) };
    this.unfinished.push(input);
    this.#save();
    if (this.#last) setTimeout(() => this.#overtake(), STUCK_MS);
    await this.#track(this.#last ? this.#last.then(run, run) : run());
  }

  /** A /resume must not wait for a message that needs the paused servers. Such commands keep their own order. */
  async #overtake() {
    for (const { run, mayOvertake } of this.unfinished) if (await mayOvertake?.()) await run();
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
