// Logging out removes a user's private text from every tab of this browser.

import { remember } from "../base/preferences.js";
import { keepInTab } from "../base/tab-storage.js";
import { chatTexts } from "../texts/chat.js";
import { codeOf, keepCode, unconfirmed } from "./codes.js";

/** @typedef {import("./talk.js").Talk} Talk */

const SIGNAL_KEY = "logging out";

/** Log out, after a chance to keep unsent messages and to note the name's code. @param {Talk} talk */
export function logOut(talk, isConfirmed = false) {
  const { user } = talk;
  const finish = () => {
    forgetUser(talk);
    keepCode(user, "");
    keepCode(unconfirmed(user), "");
    remember(SIGNAL_KEY, user); // the other tabs get a `storage` event
    remember(SIGNAL_KEY, "");
  };
  const showCode = () => (codeOf(user) ? talk.change({ sheet: { kind: "logout" }, notice: "" }) : finish());
  if (isConfirmed) finish();
  else if (talk.unsent.every((message) => message.state === "stored")) showCode();
  else talk.change({ sheet: { kind: "confirm", question: chatTexts().reallyDiscard, act: showCode }, notice: "" });
}

/** Log this tab out when its user logs out in another. @param {Talk} talk */
export function followLogouts(talk) {
  globalThis.addEventListener?.("storage", ({ key, newValue }) => {
    if (key === SIGNAL_KEY && newValue && newValue === talk.user) forgetUser(talk);
  });
}

/** @param {Talk} talk */
function forgetUser(talk) {
  talk.leave();
  talk.outbox.drop(() => true);
  keepInTab("place", "");
}
