// This tab's messages until the conversation shows them. They are sent one at a time, so they keep their order.

import { randomName } from "../base/link.js";
import { keepInTab, keptInTab } from "../base/tab-storage.js";

// Codes of errors after which a message may be stored. model/facts.js has them too: a phone loads no models.
const UNCERTAIN = ["unknown", "no_contact", "silence"];
/** @typedef {import("./types.js").Unsent} Unsent */

const UNSENT_MAX = 100;

/** Whether two messages are by one user, in one conversation. @param {Pick<Unsent, "user" | "place">} one @param {Pick<Unsent, "user" | "place">} other */
const isBeside = (one, other) => one.user === other.user && one.place === other.place;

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
    /** Messages that may be stored, and whose text is being edited. @type {Unsent[]} */
    this.withdrawn = JSON.parse(keptInTab("withdrawn") || "[]");
  }

  get isFull() {
    return this.all.length >= UNSENT_MAX;
  }

  /** The same text as one that may be stored is that message again, so it gets the same id. @param {Pick<Unsent, "user" | "place" | "text" | "after">} written */
  add(written) {
    const failed = this.all.filter((one) => one.state === "failed" && one.mayBeStored);
    const earlier = [...this.withdrawn, ...failed].find((one) => isBeside(one, written) && one.text === written.text);
    this.all = this.all.filter((one) => one !== earlier);
    this.withdrawn = this.withdrawn.filter((one) => !isBeside(one, written));
    /** @type {Unsent} */
    const unsent = { ...written, id: earlier?.id ?? randomName(), time: Date.now() / 1000, state: "waiting" };
    if (earlier) unsent.mayBeStored = true;
    this.all.push(unsent);
    return this.send(unsent);
  }

  /** Take a failed message out of the conversation, to write it again. @param {Unsent} unsent */
  withdraw(unsent) {
    if (unsent.mayBeStored) this.withdrawn = [...this.withdrawn.slice(1 - UNSENT_MAX), unsent];
    this.drop((one) => one === unsent);
  }

  /** Whether this text replaces a different one, which may yet appear. @param {Pick<Unsent, "user" | "place" | "text">} written */
  replacesUncertain(written) {
    return this.withdrawn.some((one) => isBeside(one, written) && one.text !== written.text && one.state !== "stored");
  }

  /** Forget the texts of everybody but this user. */
  keepOnly(user = "") {
    this.withdrawn = this.withdrawn.filter((one) => one.user === user);
    this.all = this.all.filter((one) => one.user === user);
    this.#save();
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
    /** @param {Unsent} unsent */
    const isStored = ({ id, user, index }) => messages.some((one) => (one.id === id || one.index === index) && one.user === user);
    for (const one of this.withdrawn.filter(isStored)) one.state = "stored";
    this.drop(isStored);
  }

  #save() {
    keepInTab("outbox", JSON.stringify(this.all.filter((one) => one.state !== "stored")));
    keepInTab("withdrawn", JSON.stringify(this.withdrawn));
    this.changed();
  }
}
