// A browser would break a name such as lab-02 at its hyphen.

import { html } from "./view.js";

const HYPHENATED = /([^\s-]{1,20}-\S+)/;
const LETTERS_MAX = 24; // a longer word may not fit on a phone

/** A sentence in which each word with a hyphen stays on one line. @param {string} text */
export const unbroken = (text) =>
  text
    .split(HYPHENATED)
    .map((part, index) =>
      index % 2 && part.length <= LETTERS_MAX ? html`<span class="unbroken">${part}</span>` : part,
    );
