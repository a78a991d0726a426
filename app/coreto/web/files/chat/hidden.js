// What the teacher has hidden. Coreto sends the whole list to every tab, so a text disappears without a request,
// however old it is and wherever the page still has a copy.

import { chatTexts } from "../texts/chat.js";

export class Hidden {
  /**
   * @param {{ messages?: number[], users?: Record<string, number> }} [decisions] the log indexes of single messages, and
   *   for each user the log index up to which everything is hidden
   */
  constructor({ messages = [], users = {} } = {}) {
    this.messages = new Set(messages);
    this.users = new Map(Object.entries(users));
  }

  /** @param {{ index: number, user: string }} message */
  has({ index, user }) {
    return this.messages.has(index) || index <= (this.users.get(user) ?? 0);
  }

  /** A message as it may be shown. @template {{ index: number, user: string, text: string }} T @param {T} message @returns {T} */
  mask(message) {
    return this.has(message) ? { ...message, text: chatTexts().hidden, mention: false } : message;
  }
}
