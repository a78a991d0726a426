// What the lenses say about an entry of the log, and which message they follow.

import { app, page, textOf } from "../frame/app.js";
import { votersOf } from "../model/health.js";
import { isMessage, journeyOf } from "../model/log.js";
import { logTexts } from "../texts/log.js";

/** @typedef {import("../model/types.js").Entry} Entry */

/** The names that a protocol script gives its entries, by index, epoch and owner. @type {Map<string, string>} */
export const scriptLabels = new Map();

/** @param {Entry} entry */
export const isBot = ({ user }) => /^bot\d+$/.test(user);

/** The text of a public message if the chat knows it, and otherwise the kind of the entry. @param {Entry} entry */
export function labelOf(entry) {
  const { kinds } = logTexts();
  const text = page.isScript && entry.kind !== "noop" && entry.kind !== "open" ? scriptLabels.get(`${entry.index} ${entry.epoch}.${entry.owner}`) : textOf(entry);
  const kind = Object.hasOwn(kinds, entry.kind) ? kinds[entry.kind] : entry.kind;
  return { text: text || (["join", "leave"].includes(entry.kind) ? `${kind} #${entry.topic}` : kind), isText: Boolean(text) };
}

/** The latest message up to the shown moment; a person's goes before those of the bots that came soon after it. */
export function latestMessage() {
  const messages = app.player.history.writes.until(app.player.at).slice(-60).filter(({ entry }) => isMessage(entry));
  return messages.findLast(({ entry }) => !isBot(entry)) ?? messages.at(-1);
}

/** The steps of the latest message. */
export function journeySteps() {
  const write = latestMessage();
  return write ? journeyOf(write, votersOf(page.state).length) : [];
}
