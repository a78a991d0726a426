// This tab's messages until the conversation shows them. They are sent one at a time, so they keep their order.

import { randomName } from "../base/link.js";
import { keepInTab, keptInTab } from "../base/tab-storage.js";

// Codes of errors after which a message may be stored. model/facts.js has them too: a phone loads no models.
const UNCERTAIN = ["unknown", "no_contact", "silence"];
/** @typedef {import("./types.js").Unsent} Unsent */

const UNSENT_MAX = 100;

export class Outbox {
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();

  /** @param {(unsent: Unsent) => Promise<import("./types.js").Failure>} deliver @param {() => void} changed */
  constructor(deliver, changed) {
    this.deliver = deliver;
    this.changed = changed;
    /** @type {Unsent[]} */
    const kept = JSON.parse(keptInTab("outbox") || "[]");
    /** After a reload, nobody knows what became of a message that was waiting. @type {Unsent[]} */
    this.all = kept.map((one) => (one.state === "waiting" ? { ...one, state: "failed", failure: { code: "unknown" }, mayBeStored: true } : one));
  }

  get isFull() {
    return this.all.length >= UNSENT_MAX;
  }

  /** @param {Pick<Unsent, "user" | "place" | "text" | "after">} written */
  add(written) {
    /** @type {Unsent} */
    const unsent = { ...written, id: randomName(), time: Date.now() / 1000, state: "waiting" };
    this.all.push(unsent);
    return this.send(unsent);
  }

  /** Send a message, or send it again. Its id stays the same, so the servers store it once. @param {Unsent} unsent */
  send(unsent) {
    unsent.state = "waiting";
    this.#save();
    const answer = this.#queue.then(async () => {
      const failure = await this.deliver(unsent);
      Object.assign(unsent, failure.error ? { state: "failed", failure } : { state: "stored" });
      // A later refusal speaks only of its own attempt, so it does not take this back.
      if (UNCERTAIN.includes(failure.code ?? "")) unsent.mayBeStored = true;
      this.#save();
      return failure;
    });
    this.#queue = answer;
    return answer;
  }

  /** @param {(unsent: Unsent) => boolean} isDone */
  drop(isDone) {
    if (!this.all.some(isDone)) return;
    this.all = this.all.filter((one) => !isDone(one));
    this.#save();
  }

  /** Forget those that are among these stored messages. @param {import("./types.js").Message[]} messages */
  recognise(messages) {
    this.drop(({ id, user, index }) => messages.some((one) => (one.id === id || one.index === index) && one.user === user));
  }

  #save() {
    keepInTab("outbox", JSON.stringify(this.all.filter((one) => one.state !== "stored")));
    this.changed();
  }
}
