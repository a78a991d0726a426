// Where a message or a command is typed. Each conversation has its own draft.

import { hasTouchScreen } from "../base/preferences.js";
import { html, useEffect, useLayoutEffect, useRef, useState } from "../base/view.js";
import { language } from "../texts/catalogue.js";
import { chatTexts, titleOf } from "../texts/chat.js";
import { commandsOf, suggestions } from "./commands.js";
import { submitInput, trimmed } from "./input.js";

const TEXT_BYTES = 4096; // as the servers count
const COMPOSING = 229; // Safari ends a composition before the Enter that confirms it, and only this key code tells

/** @param {string} text */
const hasOpenFence = (text) => (text.match(/`{3,}/g) ?? []).length % 2 === 1;

/** Why this user cannot write now, or must wait. @param {import("./talk.js").Talk} talk */
function restriction({ lobby: { rules }, user, right }) {
  const words = chatTexts();
  if (rules.closed) return right === "teach" ? words.closedByYou : words.closed;
  if (right !== "teach" && rules.muted?.includes(user)) return words.muted;
  return rules.slow ? words.slow(rules.slow) : "";
}

/** @param {{ talk: import("./talk.js").Talk }} props */
export function Composer({ talk }) {
  const { destination: place, draftKey, drafts, lobby } = talk;
  const words = chatTexts();
  const field = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  const [commands, setCommands] = useState(/** @type {import("./types.js").Command[]} */ ([]));
  const [chosen, choose] = useState(-1);
  const [isMenuClosed, setMenuClosed] = useState(false);
  const [, redraw] = useState(0);
  const draft = drafts.get(draftKey) ?? "";
  /** @param {string} text */
  const setDraft = (text) => {
    drafts.set(draftKey, text);
    choose(-1);
    setMenuClosed(false);
    redraw((count) => count + 1);
  };
  useEffect(() => void (draft.startsWith("/") && commandsOf(talk).then(setCommands)), [draft.startsWith("/"), language()]);
  useLayoutEffect(() => {
    const { style } = /** @type {HTMLElement} */ (field.current);
    style.height = "";
    if (draft) style.height = `${(field.current?.scrollHeight ?? 0) + 3}px`;
  }, [draft]);
  useLayoutEffect(() => {
    if (!talk.wantsFocus || talk.isStarting) return;
    talk.wantsFocus = false;
    field.current?.focus();
  });
  const users = [...lobby.here, ...talk.active, ...talk.stretch.messages.map((one) => one.user)].filter((user) => user !== talk.user);
  const offered = isMenuClosed ? [] : suggestions(draft, commands, { channels: lobby.channels, users, servers: lobby.voters });
  /** @param {string} line */
  const complete = (line) => {
    setDraft(line);
    field.current?.focus();
  };
  /** @param {Event} event */
  const submit = async (event) => {
    event.preventDefault();
    const text = trimmed(drafts.get(draftKey) ?? "");
    if (!text) return;
    if (new TextEncoder().encode(text).length > TEXT_BYTES) return talk.change({ notice: words.tooLong });
    if (talk.outbox.isFull) return talk.change({ notice: words.outboxFull });
    setDraft("");
    await submitInput(talk, text);
    redraw((count) => count + 1);
  };
  const beginLine = () => {
    const editor = /** @type {HTMLTextAreaElement} */ (field.current);
    editor.setRangeText("\n", editor.selectionStart, editor.selectionEnd, "end");
    setDraft(editor.value);
  };
  const continuesFence = hasTouchScreen() && hasOpenFence(draft);
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => {
    const { key } = event;
    // The frame would take the focus away, and read the next message as shortcuts, one of which kills a server.
    if (key === "Escape") event.stopPropagation();
    if (event.isComposing || event.keyCode === COMPOSING || event.shiftKey) return;
    if (key === "Enter" && (event.altKey || event.ctrlKey || event.metaKey || continuesFence)) beginLine();
    else if (offered.length && (key === "ArrowDown" || key === "ArrowUp")) choose(key === "ArrowDown" ? (chosen + 1) % offered.length : (chosen < 1 ? offered.length : chosen) - 1);
    else if ((key === "Tab" && offered.length) || (key === "Enter" && offered[chosen])) complete(offered[Math.max(chosen, 0)].line);
    else if (key === "Escape") setMenuClosed(true);
    else if (key === "Enter") submit(event);
    else return;
    event.preventDefault();
  };
  const label = place ? words.writeTo(titleOf(place)) : words.writeNowhere;
  const keepFocus = (/** @type {Event} */ event) => event.preventDefault(); // so that a phone keeps its keyboard open
  return html`<form class="chat-composer" onSubmit=${submit}>
    ${offered.length > 0 && html`<ul class="chat-suggestions card" aria-label=${words.suggestions}>${offered.map((one, number) => html`<li>
      <button type="button" tabindex="-1" aria-current=${number === chosen} onMouseDown=${keepFocus} onClick=${() => complete(one.line)}><b>${one.label}</b><span class="soft">${one.note}</span></button></li>`)}</ul>`}
    ${restriction(talk) && html`<p class="chat-rules warn">${restriction(talk)}</p>`}
    ${talk.inputs.unfinished.length > 1 && html`<p class="chat-rules soft">${words.linesWaiting(talk.inputs.unfinished.length)}</p>`}
    <div class="row"><textarea ref=${field} rows="1" value=${draft} aria-label=${label} placeholder=${label} enterkeyhint=${continuesFence ? "enter" : "send"} disabled=${talk.isStarting}
      onInput=${() => setDraft(field.current?.value ?? "")} onKeyDown=${onKeyDown} />
      ${draft && hasTouchScreen() && html`<button type="button" class="chat-plain" aria-label=${words.newLine} onMouseDown=${keepFocus} onClick=${beginLine}>↵</button>`}
      <button class="primary" onMouseDown=${keepFocus}>${words.send}</button></div>
  </form>`;
}
