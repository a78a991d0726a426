// Finds the code in a message. No other Markdown is interpreted.

// A fence may be left open. Its first line may name a language.
const FENCE = /(?<fence>`{3,})[\w+#.-]*[ \t]*\n(?<block>[^]*?)(?:\n?\k<fence>`*\n?|$)/;
const INLINE = /(?<ticks>`+)(?<inline>[^`]|[^`][^]*?[^`])\k<ticks>(?!`)/;
// The last alternative skips a whole run of unmatched backticks; older iPhones have no lookbehind.
const CODE = new RegExp([FENCE.source, INLINE.source, "`+"].join("|"), "g");

/** @typedef {{ kind: "prose" | "inline" | "block", text: string }} Span */

/** @param {string} text @returns {Span[]} */
export function spansOf(text) {
  /** @type {Span[]} */
  const spans = [];
  let end = 0;
  for (const match of text.matchAll(CODE)) {
    const { block, inline } = match.groups ?? {};
    const code = block ?? inline ?? "";
    if (!code.trim()) continue;
    spans.push({ kind: "prose", text: text.slice(end, match.index) });
    spans.push({ kind: block || code.includes("\n") ? "block" : "inline", text: code });
    end = match.index + match[0].length;
  }
  spans.push({ kind: "prose", text: text.slice(end) });
  return spans.filter((span) => span.text);
}
