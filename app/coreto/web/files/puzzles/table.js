// The board of a puzzle, with a button for each possible move.

import { hueClass } from "../base/colours.js";
import { Roof } from "../base/icons.js";
import { html } from "../base/view.js";
import { Letter, LogTiles, Wires } from "../board/drawing.js";
import { boardTexts } from "../texts/board.js";
import { frameTexts } from "../texts/frame.js";
import { puzzleTexts } from "../texts/puzzles.js";
import { play } from "./game.js";

/**
 * @typedef {object} Shown
 * @property {import("./types.js").Board} board
 * @property {boolean} isOpen whether the player may move
 * @property {string} advised the move to point at, or ""
 */

const CLIENT = "ana";
const LINKS = [
  ["s1", "s3"],
  ["s1", "s2"],
  ["s2", "s3"],
];
/** One key for each server, link or message. */
const KEYS = { life: "QWE", link: "ASD", disk: "ZXC", write: "JKL", message: "123456789" };
const TILES_MAX = 8;
const ROOMY_MAX = 2; // a lane with more messages scrolls
/** @type {Record<string, string>} */
const COLOUR_BY_KIND = { confirmed: "ok", failed: "bad", refuse: "bad" };

/** @param {{ shown: Shown, move: string, shortcut?: string, look?: string, children?: unknown }} props */
export function MoveButton({ shown: { board, isOpen, advised }, move, shortcut, look = "", children }) {
  const [verb, ...names] = move.split(" ");
  const label = puzzleTexts().moves[verb];
  const title = [label, ...names.slice(0, 2)].join(" ");
  // The second half of a double click would hit whatever has taken this place.
  const onClick = (/** @type {MouseEvent} */ event) => event.detail < 2 && play(move);
  return html`<button class="${look} ${move === advised ? "advised" : ""}" data-move=${move} data-key=${shortcut} title=${title}
    aria-keyshortcuts=${shortcut?.replace("⇧", "Shift+")}
    disabled=${!isOpen || !board.moves.includes(move)} onClick=${onClick}>${shortcut && html`<kbd>${shortcut}</kbd>`}${children ?? label}
    <span class="unseen">${children ? title : names.join(" ")}</span></button>`;
}

/** @param {{ shown: Shown, message: import("./types.js").Travelling }} props */
function Message({ shown, message }) {
  const texts = boardTexts();
  const { source, target, kind, epoch, epochName = "", hue = 0 } = message.content;
  const digit = KEYS.message[message.slot];
  return html`<${Letter} source=${source} target=${target} look=${COLOUR_BY_KIND[kind] ?? (epoch ? hueClass(hue) : "act")}>
    <${MoveButton} shown=${shown} move="deliver ${message.selector}" shortcut=${digit} look="deliver">
      <span><small>${source} → ${target}${epoch > 0 && ` · ${texts.epoch(epochName)}`}</small>${texts.says[kind](message.content)}</span><//>
    <${MoveButton} shown=${shown} move="drop ${message.selector}" shortcut=${digit && `⇧${digit}`} look="lose">✕<//><//>`;
}

/** @param {import("./types.js").Board} board @param {string[]} ends */
const messagesBetween = ({ messages }, ends) =>
  messages.filter(({ content }) => ends.every((name) => name === content.source || name === content.target));

/** @param {import("./types.js").Board} board @param {string[]} ends */
const isCut = ({ cuts }, ends) => cuts.some((cut) => cut.join() === ends.join());

/** The messages of one link, or of the client. @param {{ shown: Shown, ends: string[], shortcut?: string }} props */
function Lane({ shown, ends, shortcut }) {
  const verb = isCut(shown.board, ends) ? "heal" : "cut";
  const messages = messagesBetween(shown.board, ends);
  const isCrowded = messages.length > ROOMY_MAX;
  return html`<div class="way way-${ends.join("-")} ${isCrowded ? "crowded" : ""}" tabindex=${isCrowded ? 0 : undefined}>
    ${messages.map((message) => html`<${Message} key=${message.number} shown=${shown} message=${message} />`)}
    ${shortcut && html`<${MoveButton} key="link" shown=${shown} move="${verb} ${ends.join(" ")}" shortcut=${shortcut} look="minor ${verb}" />`}</div>`;
}

/** @param {{ shown: Shown, place: number }} props */
function Server({ shown, place }) {
  const { servers, harm } = shown.board;
  const { name, role, epochName = "", hue = 0, log, durable, commit, chat } = servers[place];
  const isDown = role === "down";
  const look = isDown ? "down" : role === "follower" ? "" : "runs";
  const missing =
    harm?.name === name &&
    !chat.includes(harm.text) &&
    html`<span class="posted">${puzzleTexts().missing(harm.text)}</span>`;
  const isWriting = log.some(({ index }) => index > durable);
  return html`<section class="station ${look} ${hueClass(hue)} ${harm?.name === name ? "harmed" : ""}" data-place=${name} aria-label=${name}>
    ${role === "coordinator" && html`<${Roof} />`}
    <div class="row"><h2>${name}</h2>
      <p class="standing"><b class=${isDown ? "bad" : ""}>${frameTexts().parts[role]}</b><span class="tinted">${boardTexts().epoch(epochName)}</span></p>
      <${MoveButton} shown=${shown} move="${isDown ? "restart" : "crash"} ${name}" shortcut=${KEYS.life[place]} look="minor end" /></div>
    <div class="row"><small>log</small><${LogTiles} log=${log} durable=${durable} commit=${commit} most=${TILES_MAX} /></div>
    <div class="row shown-chat"><small>chat</small>${chat.map((text) => html`<span class="posted">${text}</span>`)}
      ${missing || (!chat.length && html`<i class="soft">${isDown ? "—" : puzzleTexts().empty}</i>`)}
      ${isWriting && html`<${MoveButton} shown=${shown} move="sync ${name}" shortcut=${KEYS.disk[place]} look="minor end save" />`}</div>
  </section>`;
}

/** @param {{ shown: Shown }} props */
function Client({ shown }) {
  const texts = puzzleTexts();
  const { written, servers, moves } = shown.board;
  /** @param {{ name: string }} server @param {number} index */
  const write = ({ name }, index) =>
    moves.includes(`write ${name}`) &&
    html`<${MoveButton} shown=${shown} move="write ${name}" shortcut=${KEYS.write[index]} look="minor">${texts.moves.write} ${name}<//>`;
  return html`<section class="station handset" data-place=${CLIENT} aria-label=${CLIENT}>
    <div class="row"><h2>${CLIENT}</h2><small>${texts.client}</small></div>
    ${written.map(([text, state]) => html`<p class="posted is-${state}" key=${text + state}>${text} <span>${texts.written[state]}</span></p>`)}
    ${servers.map(write)}</section>`;
}

/** @param {{ shown: Shown }} props */
export function Table({ shown }) {
  const { board } = shown;
  const links = board.servers.length > 1 ? LINKS : [];
  const lastServer = board.servers.at(-1)?.name;
  const clientLinks = board.servers.map(({ name }) => [CLIENT, name]);
  const wires = [
    ...links,
    ...clientLinks.filter((ends) => ends[1] === lastServer || messagesBetween(board, ends).length),
  ].map((ends) => {
    const firstMessage = messagesBetween(board, ends)[0]?.content;
    return firstMessage
      ? { ends: [firstMessage.source, firstMessage.target], look: "busy" }
      : { ends, look: isCut(board, ends) ? "severed" : "" };
  });
  return html`<div class="board ${links.length ? "triangle" : "pair"}">
    <${Client} shown=${shown} /><${Lane} shown=${shown} ends=${[CLIENT]} />
    ${board.servers.map((_, index) => html`<${Server} shown=${shown} place=${index} />`)}
    ${links.map((ends, index) => html`<${Lane} shown=${shown} ends=${ends} shortcut=${KEYS.link[index]} />`)}
    <${Wires} wires=${wires} /><div class="in-flight" /></div>`;
}
