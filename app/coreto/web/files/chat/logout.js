// Logging out removes a user's private text from every tab of this browser.

import { randomName } from "../base/link.js";
import { remember, storedNow } from "../base/preferences.js";
import { keepInTab, keptInTab } from "../base/tab-storage.js";
import { language } from "../texts/catalogue.js";
import { chatTexts } from "../texts/chat.js";
import { nameTexts } from "../texts/names.js";
import { codeOf, isLeftOpen, keepCode, unconfirmed } from "./codes.js";

/** @typedef {import("./talk.js").Talk} Talk */

const SIGNAL_KEY = "logging out";
const LAST_LOGOUT_KEY = "last logout"; // a random value, in the browser and in each tab that has heard of it

/** Log out, after a chance to keep unsent messages and to note the name's code. @param {Talk} talk */
export function logOut(talk, isConfirmed = false) {
  const { user } = talk;
  const finish = () => {
    forgetUser(talk);
    withdraw(talk, user);
    forgetInBrowser(user);
  };
  const showCode = () => (codeOf(user) ? talk.change({ sheet: { kind: "logout" }, notice: "" }) : finish());
  if (isConfirmed) finish();
  else if (talk.unsent.every((message) => message.state === "stored")) showCode();
  else talk.change({ sheet: { kind: "confirm", question: chatTexts().reallyDiscard, act: showCode }, notice: "" });
}

/**
 * Log in under another name, without leaving a student's code behind. It may be the only copy, so ask first.
 * @param {Talk} talk @param {string} name
 */
export function switchUser(talk, name) {
  const { user } = talk;
  const isStudent = talk.right === "chat";
  const protect = isStudent && !isLeftOpen(name);
  const enter = async () => {
    keepInTab("previous name", user);
    let failure = await talk.enter(name, { protect, asksFirst: true });
    // A misspelling blocks the real name as its lookalike.
    if (failure.rule === "name_similar" && (await withdraw(talk, user, name))) {
      failure = await talk.enter(name, { protect, asksFirst: true });
    }
    if (failure.rule === "name_in_use") talk.change({ sheet: { kind: "protect", user: name } });
    return failure;
  };
  if (!isStudent || name === user || !codeOf(user)) return enter();
  const act = () => {
    talk.change({ sheet: null });
    keepInTab("leaving", user);
    return talk.touch(enter);
  };
  return talk.change({ sheet: { kind: "confirm", question: chatTexts().reallySwitch(user), act }, notice: "" });
}

/**
 * Now that the login of `user` has succeeded, withdraw the previous name, and delete the code of a user who has agreed
 * to leave.
 * @param {Talk} talk @param {string} user
 */
export function finishSwitch(talk, user) {
  const previous = keptInTab("previous name");
  const leaving = keptInTab("leaving");
  keepInTab("previous name", "");
  keepInTab("leaving", "");
  if (previous && previous !== user) withdraw(talk, previous);
  if (leaving && leaving !== user) forgetInBrowser(leaving);
}

/**
 * Remove a name from the users if it has neither written nor received anything. Return whether it is gone.
 * @param {Talk} talk @param {string} user @param {string} lookalike if given, only a name that blocks this one is removed
 */
async function withdraw(talk, user, lookalike = "") {
  const request = { lang: language(), user, name_code: codeOf(user), for_lookalike: lookalike };
  const { is_withdrawn: isWithdrawn } = await talk.post("chat/withdraw", request);
  if (isWithdrawn && !talk.notice) talk.change({ notice: nameTexts().withdrawn(user) });
  return Boolean(isWithdrawn);
}

/** @param {Talk} talk */
export function askToUnprotect(talk) {
  const question = nameTexts().reallyUnprotect(talk.user);
  talk.change({ sheet: { kind: "confirm", question, act: () => talk.unprotect() }, notice: "" });
}

/** @param {string} user */
function forgetInBrowser(user) {
  keepCode(user, "");
  keepCode(unconfirmed(user), "");
  remember(SIGNAL_KEY, user); // the other tabs get a `storage` event
  remember(SIGNAL_KEY, "");
  const logout = randomName();
  remember(LAST_LOGOUT_KEY, logout);
  keepInTab(LAST_LOGOUT_KEY, logout);
}

/** Log this tab out when its user logs out in another. @param {Talk} talk */
export function followLogouts(talk) {
  globalThis.addEventListener?.("storage", ({ key, newValue }) => {
    if (key === SIGNAL_KEY && newValue && newValue === talk.user) forgetUser(talk);
    if (key === LAST_LOGOUT_KEY) keepInTab(key, newValue ?? "");
  });
  // A tab that shows another site gets no events. If it has missed a logout, it can't tell whose, so it logs out too.
  const catchUp = () => {
    const logout = storedNow(LAST_LOGOUT_KEY);
    if (keptInTab("user") && keptInTab(LAST_LOGOUT_KEY) !== logout) forgetUser(talk);
    keepInTab(LAST_LOGOUT_KEY, logout);
  };
  queueMicrotask(catchUp); // after the page has its connection, and before it is painted
  globalThis.addEventListener?.("pageshow", catchUp); // Back may restore the page without loading it
}

/** @param {Talk} talk */
function forgetUser(talk) {
  talk.leave();
  talk.outbox.keepOnly();
  talk.forgetTyped();
}
