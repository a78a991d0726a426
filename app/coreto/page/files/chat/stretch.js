// The stretch of one conversation that is in memory: consecutive messages in log order. It moves as the reader scrolls.

/** @typedef {import("./types.js").Message} Message */
/** @typedef {import("./types.js").Page} Page */

export const STRETCH_MAX = 240; // messages

/** @param {string} place */
export const isDirect = (place) => place.startsWith("@");

/** What the history is paged by. @param {Message} message */
export const cursorOf = (message) => (isDirect(message.place) ? message.index : message.seq);

export class Stretch {
  /** @type {Message[]} */
  messages = [];
  hasOlder = false;
  hasNewer = false;
  /** Whether messages may have been missed; until the latest page has come, new ones are not added. */
  isStale = true;
  isLoaded = false;
  /** Whether the reader is at the end, and wants to stay there. */
  follows = true;
  /** The log index of the message that a search has led to. */
  found = 0;
  /** The log index of the last message that is shown. Later ones do not push earlier ones out. */
  heldAt = Infinity;

  get last() {
    return this.messages.at(-1);
  }

  get #moves() {
    return this.follows && (this.last?.index ?? 0) < this.heldAt;
  }

  /** Add a message that has just arrived; return false if it shows that others were missed. @param {Message} message */
  arrive(message) {
    const { last } = this;
    if (this.isStale || this.hasNewer || message.index <= (last?.index ?? 0)) return true;
    if (!isDirect(message.place) && message.seq !== (last?.seq ?? 0) + 1) return false;
    if (this.messages.length >= STRETCH_MAX && !this.#moves) this.hasNewer = true;
    else this.#merge([message], "end");
    return true;
  }

  /** Take the latest page of the history. @param {Page} page */
  takeLatest({ messages, more }) {
    const touches = this.last && (!more || messages[0].index <= this.last.index);
    const fits = this.#moves || this.messages.length + messages.filter((one) => one.index > (this.last?.index ?? 0)).length <= STRETCH_MAX;
    if (touches && fits) {
      this.#merge(messages, "end");
      this.hasNewer = false;
    } else if (this.#moves || !this.last) Object.assign(this, { messages, hasOlder: more, hasNewer: false });
    else this.hasNewer = true;
    this.isStale = false;
    this.isLoaded = true;
  }

  /** Take the page before the first message. @param {Page} page */
  takeOlder({ messages, more }) {
    this.hasOlder = more;
    this.#merge(messages, "start");
  }

  /** Take the page after the last message. @param {Page} page */
  takeNewer({ messages, more }) {
    this.hasNewer = more;
    this.#merge(messages, "end");
  }

  /** Replace messages by newer copies, because the teacher has hidden some. @param {Message[]} messages */
  update(messages) {
    const copies = new Map(messages.map((one) => [one.index, one]));
    this.messages = this.messages.map((one) => copies.get(one.index) ?? one);
  }

  /** @param {Message[]} messages @param {"start" | "end"} kept the side to keep if there are too many */
  #merge(messages, kept) {
    const all = [...new Map([...this.messages, ...messages].map((one) => [one.index, one])).values()];
    all.sort((one, other) => one.index - other.index);
    if (all.length > STRETCH_MAX) this[kept === "end" ? "hasOlder" : "hasNewer"] = true;
    this.messages = kept === "end" ? all.slice(-STRETCH_MAX) : all.slice(0, STRETCH_MAX);
  }
}
