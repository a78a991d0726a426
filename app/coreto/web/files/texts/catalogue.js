// The catalogue of the page's texts: each file in this folder is one section, in English and Portuguese.
// Sentences about events are not here: they come from Coreto, together with the events.

import { recall, remember } from "../base/preferences.js";

/** @typedef {"pt" | "en"} Language */

/** @type {Language[]} */
export const LANGUAGES = ["pt", "en"];

/** @type {Language} */
let current = (recall("lang") || (globalThis.navigator?.language ?? "")).startsWith("pt") ? "pt" : "en";

export const language = () => current;

/** @param {Language} wanted */
export function setLanguage(wanted) {
  current = wanted;
  remember("lang", wanted);
  if (globalThis.document) document.documentElement.lang = wanted;
}

/**
 * Make a section of the catalogue.
 * @template T
 * @param {{ en: T, pt: T }} texts
 * @returns {() => T} a function that returns the section in the current language
 */
export const section = (texts) => () => texts[current];

/** "s1, s2 and s3". @param {string[]} names */
export function listOf(names) {
  const and = current === "pt" ? "e" : "and";
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} ${and} ${names.at(-1)}`;
}

/** Keep each number on one line with its unit. @param {string} text */
export const withUnits = (text) => text.replace(/(\d) (m?s|%)(?!\w)/g, "$1\u00a0$2");

/** A number with the language's decimal sign, and a real minus. @param {number} value @param {number} digits */
export function decimal(value, digits) {
  const text = Math.abs(value).toFixed(digits);
  return (value < 0 && Number(text) ? "−" : "") + (current === "pt" ? text.replace(".", ",") : text);
}

/** "10:00:08" in the browser's time zone, or "10:00:08.250". @param {number} seconds Unix seconds */
export function timeOfDay(seconds, withMilliseconds = false) {
  const date = new Date(Math.round(seconds * 1000));
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map((part) => String(part).padStart(2, "0")).join(":");
  return withMilliseconds ? time + decimal(date.getMilliseconds() / 1000, 3).slice(1) : time;
}
