// The code of a card about sockets: its programs, side by side.

import { html } from "../base/view.js";

/** A program begins with an empty line and a comment. @param {{ code: string }} props */
export const Programs = ({ code }) =>
  html`<div class="lesson-programs">${code.split(/\n\n(?=# )/).map((program) => html`<pre tabindex="0"><code>${program}</code></pre>`)}</div>`;
