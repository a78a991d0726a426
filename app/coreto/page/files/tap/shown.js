// What the tap's panels share: the store, what has been inferred, and what the user has chosen.

import { app, change, page } from "../frame/app.js";
import { announcements } from "../model/election.js";
import { language } from "../texts/catalogue.js";
import { isMessage, Store } from "./store.js";

/** @typedef {import("./store.js").Decoded} Decoded */
/** @typedef {import("../model/types.js").Told} Told */

export const tap = {
  store: new Store(),
  /** The containers whose logs are open; null until the user chooses. @type {string[] | null} */
  lanes: null,
};

/** The shown moment. Logs go on while no message is sent, so the present has no end. */
export const moment = () => (app.player.live || app.player.at >= app.player.history.last ? Infinity : app.player.at);

/** Stay at the shown moment, so that what the user is reading does not scroll away. */
export function hold() {
  if (!app.player.playing) return;
  app.player.goTo(app.player.at);
  app.draw();
}

/** @param {Told} told */
export const sentenceOf = ({ words }) => words[language()];

/** The latest event of a kind up to the shown moment. @param {string} kind @param {(event: any) => boolean} wanted */
export const latest = (kind, wanted = () => true) => app.player.toldUntil().filter(({ event }) => event.event === kind && wanted(event)).at(-1);

/** The findings of the whole run that still hold, newest first. They stay listed while the user looks at their past. */
export function findings() {
  /** @type {Map<string, Told>} */
  const byKey = new Map();
  for (const told of app.player.history.told) if (told.event.event === "found") byKey.set(told.event.key, told);
  return [...byKey.values()].filter(({ event }) => event.on !== false).sort((one, other) => other.event.at - one.event.at);
}

/** The latest announced coordinator, and those that the tap finds to compete with it. */
export function namedCoordinators() {
  const finding = app.player.toldUntil().findLast(({ event }) => event.finding === "two_coordinators")?.event;
  /** @type {string[]} */
  const rivals = finding && (finding.on ?? true) ? (finding.names ?? []) : [];
  const named = announcements(page.state).map(({ coordinator }) => coordinator).filter((name) => rivals.includes(name));
  return [...new Set([page.state.coordinator, ...named])].filter((name) => name && page.state.roles[name]?.life !== "down");
}

/** The clicked message; else the latest announcement, or the latest message. @returns {Decoded | undefined} */
export function shownMessage() {
  const { store } = tap;
  if (page.message) return store.find(page.message);
  const announced = store.byId.get(latest("coordinator_named")?.event.message);
  return announced ?? store.last(moment(), 1, (entry) => isMessage(entry) && !entry.isForwarded && entry.pattern !== "subscription").filter(isMessage)[0];
}

/** @param {Decoded | undefined} message */
export const choose = (message) => change({ selected: "", message: message ? { ...message, stamp: 0, first: 0, last: 0 } : null });
