// The two marks that a lesson's texts may have. Everything else in them stays text.

import { unbroken } from "../base/unbroken.js";
import { html } from "../base/view.js";
import { withUnits } from "../texts/catalogue.js";

// An asterisk marks stress only around words, so that `2 * 3` and `a*b*c` keep theirs.
const MARK = /`([^`]+)`|(^|[\s(“"])(\*{1,2})([^\s*](?:[^*]*[^\s*])?)\3(?![\p{L}\p{N}])/gu;

/** @param {string} text */
const plain = (text) => unbroken(withUnits(text));

/** Backticks mark code, and asterisks stress. @param {string} text */
export function marked(text) {
  const parts = [];
  let matchEnd = 0;
  for (const { 0: match, 1: code, 2: before = "", 4: stressed, index } of text.matchAll(MARK)) {
    parts.push(
      plain(text.slice(matchEnd, index) + before),
      code ? html`<code>${code}</code>` : html`<em>${stressed}</em>`,
    );
    matchEnd = index + match.length;
  }
  return [...parts, plain(text.slice(matchEnd))];
}
