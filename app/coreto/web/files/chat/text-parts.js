// Splits a message into words, links and code, and folds a long one.

import { LinkifyIt } from "../linkify-it.mjs";
import { spansOf } from "./code-spans.js";

/** @typedef {{ text: string, address?: string, channel?: string, code?: "inline" | "block" }} Part */

const LONG = { lines: 8, letters: 700 }; // a longer message is folded, so that it cannot fill a projector
const INVISIBLE = /(\p{Cf}+)/u; // these can reverse what a link seems to say, so a link ends before them
const CHANNEL = /(#[^\s#]+)/;
const CLOSING_PUNCTUATION = /[.,;:!?'"…”’»›)\]}]$/;

// Without `urlAuth`, `https://ana@github.com/chat.git` would link to `https://ana`.
const linkify = new LinkifyIt({ fuzzyEmail: false, urlAuth: true })
  .add("ftp:", null)
  .add("mailto:", null)
  .add("//", null);

/** Only http and https addresses, and channels that exist, become links. @param {string} text @param {string[]} channels @returns {Part[]} */
export function partsOf(text, channels) {
  const parts = spansOf(text).flatMap(({ kind, text }) =>
    kind === "prose" ? text.split(INVISIBLE).flatMap((prose) => withLinks(prose, channels)) : [{ text, code: kind }],
  );
  return parts.filter((part) => part.text);
}

/** @param {string} prose @param {string[]} channels @returns {Part[]} */
function withLinks(prose, channels) {
  const parts = [];
  let end = 0;
  // linkify-it refuses a host with an underscore, such as Compose's `chat_web_1`, so it gets a letter in that place.
  for (const { index, lastIndex } of linkify.match(prose.replaceAll("_", "x")) ?? []) {
    const address = prose.slice(index, lastIndex);
    parts.push(...withChannels(prose.slice(end, index), channels), { text: address, address });
    end = lastIndex;
  }
  return [...parts, ...withChannels(prose.slice(end), channels)];
}

/** @param {string} prose @param {string[]} channels @returns {Part[]} */
function withChannels(prose, channels) {
  return prose.split(CHANNEL).flatMap((word, place) => {
    if (place % 2 === 0) return [{ text: word }];
    let channel = word.slice(1);
    while (!channels.includes(channel) && CLOSING_PUNCTUATION.test(channel.slice(-1))) channel = channel.slice(0, -1);
    if (!channels.includes(channel)) return [{ text: word }];
    return [{ text: `#${channel}`, channel }, { text: word.slice(channel.length + 1) }];
  });
}

/** @param {string} text */
export const isLong = (text) => text.length > LONG.letters || text.split("\n").length > LONG.lines;

/** The parts of a folded message. A link that crosses the fold keeps its whole address. @param {Part[]} parts @returns {Part[]} */
export function beginningOf(parts) {
  const wholeText = parts.map(({ text }) => text).join("");
  const firstLines = wholeText.split("\n", LONG.lines / 2).join("\n");
  let room = [...firstLines].slice(0, LONG.letters / 2).join("").length;
  const shown = parts.flatMap((part) => {
    const text = part.text.slice(0, room);
    room -= text.length;
    return text ? [{ ...part, text }] : [];
  });
  return [...shown, { text: " …" }];
}
