// Sends what was typed or pasted to exactly one destination, and asks first if that is unclear.

import { chatTexts, titleOf } from "../texts/chat.js";
import { isCommand, runLine } from "./commands.js";
import { folded } from "./rows.js";

/** @typedef {import("./talk.js").Talk} Talk */

// The same patterns as in the prompt's `parse` and `destination_doubt`.
const ESCAPED_SLASH = /^\/\/(?![\s/]).*$/;
const MISTYPED_COMMAND =
  /^([^\s/`]*\/|[\\;.?|°])?(?:message|mensagem|msg|dm|pm|join|j|query|entrar|abrir)[\s/]+"?(@?)"?([^\s",:]+)/;

/** Strip the white space around a text. One of several lines keeps its first line's indentation. @param {string} text */
export const trimmed = (text) => (text.trim().includes("\n") ? text.trimEnd().replace(/^\s*\n/, "") : text.trim());

/**
 * Send or run the draft `text` of the conversation `place`. Whatever is not sent goes back into the editor.
 * @param {Talk} talk @param {string} place @param {string} text
 */
export async function submitInput(talk, place, text) {
  const { user } = talk;
  const words = chatTexts();
  /** @param {string} unsent */
  const restore = (unsent) => {
    if (talk.user !== user) return; // never hand a draft to the next user
    talk.drafts.set(place, [unsent, talk.drafts.get(place)].filter(Boolean).join("\n"));
    talk.change();
  };
  /** The text stays in the editor until a choice is made. @param {import("./types.js").Choice[]} options */
  const ask = (options, confirmsPlace = false) => {
    const typedSince = talk.drafts.get(place) ?? "";
    const choices = options.map(({ label, act }) => ({
      label,
      act: () => {
        talk.drafts.set(place, typedSince);
        talk.change({ sheet: null, ...(confirmsPlace && { isPlaceInDoubt: false }) });
        act();
      },
    }));
    restore(text);
    talk.change({ sheet: { kind: "destination", choices }, notice: "" });
  };
  const runWhole = async () => (await runItem(talk, place, text)) || restore(text);
  const sendHere = { label: words.sendWhole(titleOf(place)), act: () => talk.write(place, unescaped(text)) };

  await talk.lastParse; // on a slow network, this text could otherwise overtake a /join
  if (talk.user !== user) return;

  const mistyped = isCommand(text) ? null : MISTYPED_COMMAND.exec(folded(text.trim()));
  if (mistyped && (mistyped[1] || mistyped[2] || (await mayBeUser(talk, mistyped[3])))) {
    if (talk.user !== user) return;
    ask([sendHere], true);
    return talk.change({ notice: words.looksDirect, isPlaceInDoubt: true });
  }
  if (talk.isPlaceInDoubt && (await writesHere(talk, text))) {
    if (talk.user !== user) return;
    ask([{ ...sendHere, act: isCommand(text) ? runWhole : sendHere.act }], true);
    return talk.change({ notice: words.stillIn(titleOf(place)) });
  }
  const lines = text.split("\n");
  if (lines.length === 1 || !lines.some(isCommand)) return runWhole();

  const {
    error,
    kind,
    items,
    has_text_command: hasTextCommand,
    opens_conversation: opensConversation,
  } = await talk.attempt("split", { line: text });
  if (error || talk.user !== user) return restore(text);
  const runEach = async () => restore((await runList(talk, items)).join("\n"));
  if (talk.place !== place && kind !== "single") return restore(text);
  if (kind !== "ambiguous") return kind === "list" ? runEach() : runWhole();
  const asOneText = hasTextCommand ? { label: words.keepTogether(lines[0]), act: runWhole } : sendHere;
  const asList = { label: items.every(isCommand) ? words.runEach : words.runAndSend, act: runEach };
  ask(opensConversation ? [asList] : [asOneText, asList]);
}

/** Whether an input writes to the open conversation. @param {Talk} talk @param {string} text */
async function writesHere(talk, text) {
  if (!isCommand(text)) return true;
  const { command, arguments: given } = await talk.ask("read", { line: text });
  return ["me", "topic"].includes(command) && Boolean(given.text);
}

/** @param {string} text */
const unescaped = (text) => (ESCAPED_SLASH.test(text) ? text.slice(1) : text);

/** @param {Talk} talk @param {string} firstName */
async function mayBeUser(talk, firstName) {
  /** @type {{ users?: string[] }} */
  const { users } = await talk.ask("names");
  return users?.some((name) => folded(name).split(" ")[0] === firstName) ?? true;
}

/** @param {Talk} talk @param {string} place @param {string} item @returns {Promise<boolean>} false if it failed */
async function runItem(talk, place, item, isInList = false) {
  if (isCommand(item)) return runLine(talk, place, item, isInList);
  talk.write(place, unescaped(item));
  return true;
}

/**
 * Run items in order, until one fails or asks a question. Return those that are left.
 * @param {Talk} talk @param {string[]} items
 */
async function runList(talk, items) {
  for (const [index, item] of items.entries()) {
    if (!talk.user || talk.outbox.isFull || !(await runItem(talk, talk.place, trimmed(item), true))) {
      return items.slice(index);
    }
    if (["whom", "confirm", "logout"].includes(talk.sheet?.kind ?? "")) return items.slice(index + 1);
  }
  return [];
}
