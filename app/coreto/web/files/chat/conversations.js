// The user's conversations with their unread messages: what the servers counted, and what has arrived since.

import { countLabel, isUndercounted } from "../base/counts.js";
import { isDirect } from "./stretch.js";

/** @typedef {import("./types.js").Conversation} Conversation */
/** @typedef {import("./types.js").Message} Message */

export class Conversations {
  /** The most recently joined first. @type {Map<string, Conversation>} */
  all = new Map();
  /** Read positions that the servers do not have yet. @type {Map<string, number>} */
  unstored = new Map();
  /** Whether the servers may have missed unread messages. */
  isPartial = false;
  /** The log index up to which the servers have counted. */
  #counted = 0;

  /** @param {number} index @param {Conversation[]} listed by the servers @param {Message[]} recent from others, perhaps newer than the list */
  take(index, listed, recent) {
    const before = this.all;
    this.all = new Map(listed.map((one) => [one.place, one]));
    this.#counted = index;
    for (const one of listed) {
      const known = before.get(one.place);
      if (!known || known.read <= one.read) continue;
      // The servers counted from an older position, so keep our count, without the messages that are added again below.
      Object.assign(one, { read: known.read, unread: known.unread, mentions: known.mentions, partial: known.partial });
      subtract(one, recent.filter((message) => message.place === one.place && message.index > Math.max(index, known.read)));
    }
    recent.forEach((message) => this.count(message));
  }

  /** Count a message from somebody else. @param {Message} message */
  count(message) {
    const { place, index } = message;
    if (index <= this.#counted) return;
    if (isDirect(place) && !this.all.has(place)) this.all.set(place, { place, joined: false, read: 0, unread: 0, mentions: 0 });
    const one = this.all.get(place);
    if (!one || index <= one.read) return;
    one.unread += 1;
    one.mentions += Number(isForReader(message));
  }

  /** Mark a conversation as read up to a log index; return whether that changed anything. @param {string} place @param {number} index */
  read(place, index) {
    const one = this.all.get(place);
    if (!one || (index <= one.read && !one.unread && !one.partial)) return false;
    if (index > one.read) this.unstored.set(place, index);
    Object.assign(one, { read: Math.max(index, one.read), unread: 0, mentions: 0, partial: false });
    return true;
  }

  /**
   * Mark a conversation as read up to a log index before its end; return whether that changed anything.
   * @param {string} place @param {number} index
   * @param {Message[]} news the messages in memory that count if they are unread
   * @param {boolean} hasEnd whether they go up to the end of the conversation
   */
  readPart(place, index, news, hasEnd) {
    const one = this.all.get(place);
    if (!one || index <= one.read) return false;
    const remaining = news.filter((message) => message.index > index);
    if (hasEnd) Object.assign(one, { unread: remaining.length, mentions: remaining.filter(isForReader).length, partial: false });
    // The servers count from the newest message, so an incomplete count doesn't include those that were just read.
    else if (!isUndercounted(one)) subtract(one, news.filter((message) => message.index > one.read && message.index <= index));
    one.read = index;
    this.unstored.set(place, index);
    return true;
  }

  /** @param {string} former @param {string} place */
  rename(former, place) {
    this.all = new Map([...this.all].map(([name, one]) => (name === former ? [place, { ...one, place }] : [name, one])));
    const read = this.unstored.get(former);
    if (read) this.unstored.set(place, read);
    this.unstored.delete(former);
  }

  /** The unread messages in all conversations but one. @param {string} but */
  unread(but = "") {
    return [...this.all.values()].reduce((sum, one) => sum + (one.place === but ? 0 : one.unread), 0);
  }

  /** Like `unread`, as it is shown; empty if nothing is unread. @param {string} but */
  unreadLabel(but = "") {
    const count = this.unread(but);
    const isLowerBound = [...this.all.values()].some((one) => one.place !== but && one.partial);
    return count || isLowerBound ? countLabel(count, isLowerBound) : "";
  }
}

/** @param {Conversation} conversation @param {Message[]} messages */
function subtract(conversation, messages) {
  conversation.unread = Math.max(0, conversation.unread - messages.length);
  conversation.mentions = Math.max(0, conversation.mentions - messages.filter(isForReader).length);
}

/** @param {Message} message */
export const isForReader = (message) => message.mention || isDirect(message.place);
