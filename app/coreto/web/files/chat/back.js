// A phone's Back button closes a sheet, then shows the conversations, and only then leaves the page.

/** @typedef {import("./talk.js").Talk} Talk */

/** What Back would change now. @param {Talk} talk @returns {Partial<Talk> | null} */
function stepBack(talk) {
  if (talk.sheet) return { sheet: null, notice: "" };
  return document.querySelector(".chat-back")?.getClientRects().length ? { showsList: true } : null;
}

/**
 * Take over Back. Call the returned function after each drawing.
 * @param {Talk} talk
 */
export function followBack(talk) {
  addEventListener("popstate", () => location.hash || talk.change(stepBack(talk) ?? {}));
  // Back can be noticed only if it has an entry of this page to leave.
  return () => stepBack(talk) && !history.state?.isChat && history.pushState({ isChat: true }, "");
}
