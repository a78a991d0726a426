// Finding a channel, a person or a message.

import { hasTouchScreen } from "../base/preferences.js";
import { html, useEffect, useState } from "../base/view.js";
import { chatTexts, titleOf } from "../texts/chat.js";
import { find, join, toggleIgnored } from "./actions.js";
import { AS_TYPED, Ask, topicOf } from "./menus.js";
import { Name, dayName, minuteOf } from "./messages.js";
import { folded } from "./rows.js";
import { isDirect } from "./stretch.js";

/** @typedef {import("./talk.js").Talk} Talk */

const LISTED_MAX = 100;

/** A field that narrows a list; Enter takes the typed name. @param {string} label @param {(typed: string) => unknown} act */
function useFilter(label, act) {
  const [text, setText] = useState("");
  const typed = text.trim().replace(/^[#@]/, "");
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    if (typed) act(typed);
  };
  const takesFocus = !hasTouchScreen(); // a phone's keyboard would cover the list
  const field = html`<form class="chat-ask" onSubmit=${submit}><label>${label}
    <input data-first=${takesFocus} ...${AS_TYPED} onInput=${(/** @type {{ target: HTMLInputElement }} */ { target }) => setText(target.value)} /></label></form>`;
  /** @param {string[]} names */
  const narrow = (names) => names.filter((name) => folded(name).includes(folded(typed)));
  return { field, typed, narrow };
}

/** Say that a list shows only some of its matches, or that the browser lacks some names. @param {string[]} matches */
function partialNote(matches, lacksNames = false) {
  const words = chatTexts();
  if (lacksNames) return html`<p class="soft chat-partial">${words.notAllListed}</p>`;
  return matches.length > LISTED_MAX && html`<p class="soft chat-partial">${words.firstListed(LISTED_MAX, matches.length)}</p>`;
}

/** Create a channel and open it. A refused name leaves the sheet and the open chat as they are. @param {Talk} talk @param {string} name */
async function create(talk, name) {
  const { error, rule, channel = name } = await talk.attempt("channel", { channel: name, change: "create" });
  if (rule === "name_is_user") return talk.open(`@${name}`);
  return (!error || rule === "channel_exists") && talk.open(channel);
}

/** Enter opens an existing channel. A new name may be a typo, so Enter only moves on to the button that creates it. @param {Talk} talk @param {string} name */
async function openOrOffer(talk, name) {
  const { place, is_new_channel: isNew } = await find(talk, name);
  if (isNew) return /** @type {HTMLElement | null} */ (document.querySelector(".chat-create"))?.focus();
  return place && talk.open(place);
}

/** @param {{ talk: Talk }} props */
export function Channels({ talk }) {
  const words = chatTexts();
  const { channels } = talk.lobby;
  const { field, typed, narrow } = useFilter(words.findChannel, (name) => talk.touch(() => openOrOffer(talk, name)));
  const matches = narrow(channels);
  const exists = matches.some((name) => folded(name) === folded(typed));
  return html`${field}${partialNote(matches, talk.lobby.more_channels)}
    ${typed && !exists && html`<button class="primary chat-create" onClick=${() => talk.touch(() => create(talk, typed))}>${words.create(typed)}</button>`}
    ${matches.slice(0, LISTED_MAX).map((name) => html`<button key=${name} class="chat-item" onClick=${() => talk.choose(name)}><bdi>${titleOf(name)}</bdi>
      <bdi class="soft chat-cut">${topicOf(talk, name)}</bdi>${talk.conversations.all.has(name) && html`<span class="end soft">${words.joined}</span>`}</button>`)}`;
}

/** @param {{ talk: Talk }} props */
export function People({ talk }) {
  const words = chatTexts();
  const [{ users = [], more = false }, setNames] = useState(/** @type {{ users?: string[], more?: boolean }} */ ({}));
  useEffect(() => {
    // Not `attempt`, which would erase the result or error of a command pasted after /who.
    talk.ask("names").then((answer) => (answer.error ? talk.report(answer) : setNames(answer)));
  }, []);
  const { here } = talk.lobby;
  const { field, narrow } = useFilter(words.findPerson, (name) => talk.touch(() => join(talk, `@${name}`)));
  const all = narrow([...new Set([...here, ...talk.active, ...users])].filter((user) => user !== talk.user));
  /** @param {string} user */
  const presence = (user) => (here.includes(user) ? html`<span class="end ok">● ${words.isHere}</span>` : talk.active.includes(user) && html`<span class="end soft">${words.wasHere}</span>`);
  return html`${field}${partialNote(all, more)}${!all.length && html`<p class="soft">${words.nobody}</p>`}
    ${all.slice(0, LISTED_MAX).map((user) => html`<div key=${user} class="row"><button class="chat-item" onClick=${() => talk.choose(`@${user}`)}><${Name} user=${user} />${presence(user)}</button>
      ${talk.ignored.includes(user) && html`<button onClick=${() => toggleIgnored(talk, user)}>${words.unignore}</button>`}</div>`)}`;
}

/** @param {{ talk: Talk, text?: string }} props */
export function Search({ talk, text = "" }) {
  const words = chatTexts();
  const [found, setFound] = useState(/** @type {import("./types.js").Message[] | "searching" | null} */ (null));
  const [hasOlder, setHasOlder] = useState(false);
  /** @param {string} wanted */
  const search = async (wanted) => {
    if (!wanted) return;
    setFound("searching");
    // This page may be on a projector: there, only a direct chat that is open is searched.
    const places = talk.right === "chat" ? [] : [...talk.lobby.channels, ...(isDirect(talk.place) ? [talk.place] : [])];
    /** @type {{ messages?: import("./types.js").Message[], partial?: boolean, more?: boolean }} */
    const { messages, partial, more = false } = await talk.attempt("search", { text: wanted, places, ignored: talk.ignored });
    if (partial) talk.change({ notice: words.scanLimit });
    else if (messages && places.length && talk.lobby.more_channels) talk.change({ notice: words.channelsSearched(talk.lobby.channels.length) });
    setHasOlder(more);
    const mayShow = (/** @type {string} */ place) => talk.right === "chat" || !isDirect(place) || place === talk.place;
    setFound(messages?.filter((one) => mayShow(one.place)).reverse() ?? null);
  };
  useEffect(() => void search(text), [text]);
  const { channels, more_channels: hasMoreChannels } = talk.lobby;
  const exists = (/** @type {string} */ place) => isDirect(place) || hasMoreChannels || channels.includes(place);
  const shown = Array.isArray(found) && found.filter((one) => exists(one.place) && !talk.hidden.has(one));
  return html`<${Ask} label=${words.searchFor} button=${words.search} first=${text} takesFocus act=${search} />
    <p class="soft" role="status">${found === "searching" ? words.loading : shown && (hasOlder ? words.foundNewest : words.found)(shown.length)}</p>
    ${shown && shown.map((one) => html`<button key=${one.index} class="chat-item chat-found" onClick=${() => talk.openAt(one)}>
      <span><${Name} user=${one.user} /> <bdi class="soft">${titleOf(one.place)} · ${dayName(one.time)} ${minuteOf(one.time)}</bdi></span><bdi>${one.text}</bdi></button>`)}`;
}
