// What the tabs say about an entry of the log, and which message they follow.

import { app, isTextOnItsWay, page, textOf } from "../frame/app.js";
import { votersOf } from "../model/cluster.js";
import { isMessage, journeyOf } from "../model/log.js";
import { entryOfStored } from "../model/pinned.js";
import { logTexts } from "../texts/log.js";

/** @typedef {import("../model/types.js").Entry} Entry */

/** The names that a script gives its entries, by index, epoch and owner; and the name of the one that it is about. */
export const scriptEntries = { labels: /** @type {Map<string, string>} */ (new Map()), watched: "" };

/** @param {Entry} entry */
export const isBot = ({ user }) => /^bot\d+$/.test(user);

/** The messages of the lesson, while the page shows the cluster to which they were written. */
export const pinned = () => (page.isScript || page.play ? null : page.pinned);

/** @param {Entry} entry */
function ownText({ index, user, kind }) {
  return (
    kind === "publish" && pinned()?.stored.find((message) => message.index === index && message.user === user)?.text
  );
}

/** The text of a public message if the chat knows it, and otherwise the kind of the entry. @param {Entry} entry */
export function labelOf(entry) {
  const { kinds, repeat } = logTexts();
  const text =
    page.isScript && entry.kind !== "noop" && entry.kind !== "open"
      ? scriptEntries.labels.get(`${entry.index} ${entry.epoch}.${entry.owner}`)
      : !(page.isGuided && isBot(entry)) && (textOf(entry) || ownText(entry));
  const kind = Object.hasOwn(kinds, entry.kind) ? kinds[entry.kind] : entry.kind;
  const kindLabel = ["join", "leave"].includes(entry.kind) ? `${kind} #${entry.topic}` : kind;
  if (!text && entry.kind === "repeat") return { text: repeat(entry.topic), isText: false };
  if (text === "" && isTextOnItsWay(entry)) return { text: "…", isText: false };
  return { text: text || kindLabel, isText: Boolean(text) };
}

/** The entry that a card or a script is about. */
export function pinnedEntry() {
  const { history } = app.player;
  if (page.isScript) {
    const isWatched = (/** @type {Entry} */ entry) => labelOf(entry).text === scriptEntries.watched;
    return history.writes.all.findLast(({ entry }) => isWatched(entry))?.entry;
  }
  const message = pinned()?.stored.at(-1);
  return message && entryOfStored(history, message);
}

/** The message of the card, or the latest one up to the shown moment; a person's goes before those of the bots. */
export function latestMessage() {
  const { writes } = app.player.history;
  const cardEntry = !page.isScript && pinnedEntry();
  const messages = writes
    .until(app.player.at)
    .slice(-60)
    .filter(({ entry, isLate }) => isMessage(entry) && !isLate);
  // The reports from which `wayOf` works are forgotten long before the write.
  const cardWrite = cardEntry && (writes.wayOf(cardEntry) ?? writes.all.find(({ entry }) => entry === cardEntry));
  return cardWrite || (messages.findLast(({ entry }) => !isBot(entry)) ?? messages.at(-1));
}

/** The steps of the latest message. */
export function journeySteps() {
  const write = latestMessage();
  const voters = votersOf(page.state);
  const disks = write?.disks.filter(({ name }) => voters.includes(name)) ?? [];
  return write ? journeyOf({ ...write, disks }, voters.length) : [];
}
