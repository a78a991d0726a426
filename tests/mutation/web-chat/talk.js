// What one tab shows, and where its text and its drafts go.

import { browser, everythingStored, range, same, settle, test } from "./browser.js";
import { OUTAGE, openTab } from "./server.js";

import { remember } from "../../../app/coreto/web/files/base/preferences.js";

const texts = (talk) => talk.stretch.messages.map(({ text }) => text);
const states = (talk) => talk.unsent.map(({ text, state }) => `${text} ${state}`);
const unread = (talk, place) => talk.conversations.all.get(place).unread;
const hear = (talk, ...messages) => (talk.hear({ chat: messages.map((message) => ({ message })) }), settle());
const remove = (talk, channel) => talk.hear({ chat: [{ channel, change: "remove", author: "" }] });
const marks = (server) => server.log.filter((line) => line.startsWith("mark"));

await test("a message is shown and counted once, in its own conversation", async () => {
  const { talk, server } = await openTab();
  remember("ignored ana", "caio");
  const rows = [
    ["lab", "bia"],
    ["geral", "bia"],
    ["lab", "ana"],
    ["lab", "caio"],
  ];
  const messages = rows.map(([place, user]) => server.store(place, user, `${user} in ${place}`));
  server.answers.history = OUTAGE;
  await hear(talk, ...messages, ...messages);
  remember("ignored ana", "");
  same([texts(talk), unread(talk, "lab"), unread(talk, "geral"), talk.announced], [["bia in geral"], 1, 1, null]);
});

await test("only the latest 500 messages are kept for pages on their way", async () => {
  const { talk, server } = await openTab();
  const messages = range(0, 500).map(() => server.store("lab", "bia", "oi"));
  await hear(talk, ...messages, messages[1], messages[0]);
  same(unread(talk, "lab"), 502);
});

await test("a gap is filled from the history, with what arrives meanwhile", async () => {
  const { talk, server } = await openTab();
  const release = server.hold("history");
  server.store("geral", "bia", "lost");
  await hear(talk, server.store("geral", "bia", "two"));
  await hear(talk, { ...server.store("lab", "bia", "elsewhere"), seq: 3 });
  server.answers.history = OUTAGE;
  await hear(talk, server.store("geral", "bia", "three"));
  same(texts(talk), []);
  await release();
  same(texts(talk), ["lost", "two", "three"]);
});

await test("messages for the user ring, and are announced unless they are in view", async () => {
  const { talk, server } = await openTab();
  let rings = 0;
  talk.onCalled = () => (rings += 1);
  const mention = (text) => hear(talk, { ...server.store("geral", "bia", text), mention: true });
  await mention("in view");
  same([rings, talk.announced], [1, null]);
  await hear(talk, server.store("@bia", "bia", "direct"));
  same([rings, talk.announced.text], [2, "direct"]);
  talk.showsList = true;
  await mention("behind the list");
  same(talk.announced.text, "behind the list");
});

await test("reading counts only at the current end, and is stored on leaving", async () => {
  const tab = await openTab();
  const { talk, server } = tab;
  talk.seeEnd();
  await hear(
    talk,
    server.store("geral", "bia", "oi"),
    server.store("geral", "ana", "own"),
    server.store("lab", "bia", "oi"),
  );
  for (const state of [{ hasNewer: true }, { hasNewer: false, isStale: true }]) {
    Object.assign(talk.stretch, state);
    talk.seeEnd();
  }
  same(unread(talk, "geral"), 1);
  talk.stretch.isStale = false;
  tab.drawn = 0;
  talk.seeEnd();
  talk.seeEnd();
  same([unread(talk, "geral"), tab.drawn], [0, 1]);
  await talk.choose("lab");
  await settle(); // the line above the unread messages is placed when they have loaded
  same([marks(server), talk.readUntil], [["mark ana geral null 10"], 0]);
  await talk.choose("geral");
  same(talk.readUntil, Infinity);
});

await test("a message waits until the conversation shows its stored copy", async () => {
  const { talk, server } = await openTab();
  const release = server.hold("send");
  talk.write("geral", "one");
  await settle();
  same(states(talk), ["one waiting"]);
  await release();
  same([states(talk), [...talk.sent], marks(server)], [["one stored"], [[10, "one"]], []]);
  await hear(talk, server.messages[0]);
  same(states(talk), []);
  await talk.write("geral", "two");
  await talk.loadLatest();
  same([states(talk), texts(talk), talk.sent.size], [[], ["one", "two"], 2]);
  await talk.write("geral", "three");
  server.answers.send = OUTAGE;
  await talk.write("@Rui Lima", "four");
  await talk.choose("lab");
  same([states(talk), talk.sent.size, marks(server)], [["four failed"], 3, []]);
});

await test("a private message without its id is recognised by its index", async () => {
  const { talk, server } = await openTab();
  await hear(talk, server.store("geral", "ana", "(private)"));
  server.answers.send = { index: 10 };
  await talk.write("geral", "secret");
  same(states(talk), []);
  talk.sent = new Map(range(100, 599).map((index) => [index, ""]));
  await talk.write("geral", "secret");
  same(talk.sent.size, 500);
});

await test("a first direct message lists its chat, and warns only once", async () => {
  const { talk, server } = await openTab();
  const warnings = [];
  server.answers.send = ({ warn }) => (warnings.push(warn), warn ? { error: "Changed hands." } : undefined);
  await talk.write("@Rui Lima", "oi");
  await talk.outbox.send(Object.assign(talk.unsent[0], { isConfirmed: true }));
  server.answers = {};
  await talk.write("@bia", "oi");
  await talk.write("other", "oi");
  same([warnings, states(talk), marks(server)], [[true, false], [], ["mark ana @Rui Lima true 0"]]);
  same(talk.conversations.all.has("@Rui Lima"), true);
});

await test("a message is sent again only after a login or a rename", async () => {
  const { talk, server } = await openTab();
  const attempts = [];
  const refuseOnce = (refusal) => {
    attempts.length = 0;
    server.answers.send = ({ place }) => (attempts.push(place) === 1 ? { error: "No.", ...refusal } : undefined);
  };
  refuseOnce({ rule: "sender_unknown" });
  await talk.write("geral", "one");
  same(attempts, ["geral", "geral"]);
  refuseOnce({ rule: "sender_unknown" });
  server.answers.enter = OUTAGE;
  await talk.write("geral", "two");
  same(attempts, ["geral"]);
  server.answers.history = ({ place }) => (place === "geral" ? { renamed: "other" } : undefined);
  for (const [place, rule, expected] of [
    ["geral", "muted", ["geral"]],
    ["lab", "channel_unknown", ["lab"]],
    ["geral", "channel_unknown", ["geral", "other"]],
  ]) {
    same(talk.place, "geral");
    refuseOnce({ rule });
    await talk.write(place, "three");
    same(attempts, expected);
  }
});

await test("a removed channel closes, and its draft stays in the editor", async () => {
  const { talk, server, editor } = await openTab();
  await talk.write("geral", "stored");
  server.answers.send = OUTAGE;
  await talk.write("@bia", "elsewhere");
  talk.drafts.set("geral", "draft");
  remove(talk, "lab");
  same(talk.destination, "geral");
  remove(talk, "geral");
  same([talk.destination, editor(), talk.notice], ["", "draft", "# geral was removed."]);
  same((await openTab(server)).talk.destination, "");
});

await test("a removed channel stays open for its unsent messages only", async () => {
  for (const [kind, sheet] of [
    ["message", null],
    ["menu", { kind: "menu" }],
    ["", null],
  ]) {
    sessionStorage.items.clear();
    const { talk, server } = await openTab();
    await hear(talk, server.store("geral", "bia", "abuse"));
    await talk.write("geral", "stored");
    server.answers.send = OUTAGE;
    await talk.write("geral", "unsent");
    talk.sheet = kind ? { kind } : null;
    delete server.created.geral;
    server.answers.history = { error: "No channel.", rule: "channel_unknown" };
    await talk.loadLatest();
    same([talk.place, texts(talk), states(talk), talk.sheet], ["geral", [], ["unsent failed"], sheet]);
    same([talk.stretch.isLoaded, talk.stretch.isStale, talk.notice], [true, false, "# geral was removed."]);
  }
});

await test("a missed deletion or rename is noticed, even behind a namesake", async () => {
  const { talk, server } = await openTab();
  server.created.geral = 8;
  const release = server.hold("history");
  talk.loadLatest();
  await settle();
  await talk.choose("geral"); // the new one
  await release();
  same(talk.destination, "geral");
  server.created.geral = 9;
  await talk.loadLatest();
  same(talk.destination, "");
  await talk.loadLatest();
  same(talk.stretch.isStale, false);
  delete server.created.lab;
  server.answers.names = { renamed: { lab: "other" } };
  await talk.choose("lab");
  await settle();
  same(talk.destination, "other");
});

await test("a read position follows a rename that was missed while offline", async () => {
  const { talk, server } = await openTab();
  talk.conversations.read("lab", 12);
  delete server.created.lab;
  server.joined = ["geral", "other"];
  server.answers.names = { renamed: { lab: "other" } };
  await talk.sync();
  await talk.sync();
  same([server.log, talk.conversations.all.get("other").read], [["mark ana other null 12"], 12]);
});

await test("a known conversation opens at once, also during an outage", async () => {
  const { talk, server } = await openTab();
  server.answers = { send: OUTAGE, mark: OUTAGE, history: OUTAGE };
  await talk.write("other", "unsent");
  Object.assign(talk, { showsList: true, sheet: {}, notice: "old", doubt: {} });
  same([await talk.choose("lab"), await talk.choose(""), await talk.choose("other")], [true, true, true]);
  same([talk.showsList, talk.sheet, talk.notice, talk.doubt, talk.wantsFocus], [false, null, "", null, true]);
  await settle();
  same(talk.stretch.isLoaded, false);
  browser.isPhone = true;
  server.answers = { history: () => ((server.answers = {}), OUTAGE) };
  await talk.choose("lab");
  await settle();
  same([talk.wantsFocus, talk.stretch.isLoaded], [false, true]);
  server.answers = { mark: OUTAGE };
  await talk.write("nowhere", "unsent");
  same([await talk.choose("@Rui Lima"), talk.destination, talk.notice], [false, "", "Outage."]);
});

await test("a new conversation is joined first, and gets what was typed meanwhile", async () => {
  const { talk, server, editor } = await openTab();
  server.store("other", "bia", "oi");
  const release = server.hold("mark");
  const opening = talk.open("Other", async () => "other");
  talk.drafts.set(talk.draftKey, "draft");
  await talk.loadLatest();
  await release();
  same([await opening, talk.destination, editor(), texts(talk)], [true, "other", "draft", ["oi"]]);
  await talk.open("@Rui Lima");
  await talk.open("lab", async () => "geral");
  same(
    [talk.destination, marks(server)],
    ["geral", [`mark ana other true ${2 ** 53 - 1}`, "mark ana @Rui Lima true 0"]],
  );
  same([await talk.open("lab", async () => ""), talk.destination], [false, ""]);
});

await test("a touch overrides a slow /join, and frees what was typed for it", async () => {
  const { talk, server, type } = await openTab();
  talk.drafts.set("geral", "stays");
  await talk.choose("lab");
  await settle();
  const release = server.hold("mark");
  await type("/join other");
  talk.drafts.set(talk.draftKey, "for the other");
  await talk.choose("geral");
  await release();
  same([talk.destination, talk.drafts.get("geral"), talk.drafts.get("")], ["geral", "stays", "for the other"]);
});

await test("a concealed direct chat takes no text, and gets its draft back", async () => {
  const { talk, server, editor } = await openTab(undefined, "teach");
  talk.concealDirectChat();
  same(talk.destination, "geral");
  await talk.choose("@bia");
  talk.drafts.set("@bia", "one");
  talk.concealDirectChat();
  same([talk.place, talk.destination, editor()], ["", "", ""]);
  talk.drafts.set(talk.draftKey, "two");
  talk.concealDirectChat();
  same([editor(), (await openTab(server, "teach")).talk.concealed], ["", "@bia"]);
  await talk.present("geral");
  talk.drafts.set(talk.draftKey, "three");
  same([talk.place, talk.destination], ["geral", ""]);
  await talk.choose("@bia");
  same([talk.destination, editor()], ["@bia", "one\ntwo\nthree"]);
  talk.close();
  same([talk.notice, editor()], ["", "one\ntwo\nthree"]);
});

await test("drafts survive a refused name, but never reach the next user", async () => {
  const { talk, server } = await openTab();
  await talk.choose("@bia");
  server.answers.send = OUTAGE;
  await talk.write("@bia", "secret");
  talk.drafts.set("@bia", "secret draft");
  talk.change({ doubt: {}, freshCode: "secret", concealed: "@bia" });
  talk.leave();
  same([talk.mayKeepDraftsOf("ana"), talk.mayKeepDraftsOf("bia"), talk.unsent], [true, false, []]);
  same([talk.place, talk.concealed, talk.freshCode, sessionStorage.getItem("user") ?? ""], ["", "", "", ""]);
  await talk.enter("ana");
  same([talk.place, talk.drafts.get("@bia"), states(talk)], ["@bia", "secret draft", ["secret failed"]]);
  const release = server.hold("send");
  server.answers = {};
  talk.write("geral", "late secret");
  await settle();
  await talk.enter("bia");
  await release();
  same([talk.place, talk.doubt, talk.outbox.all, talk.sent.size, talk.notice], ["geral", null, [], 0, ""]);
  same(
    [/secret/.test(everythingStored()), talk.mayKeepDraftsOf("ana"), sessionStorage.getItem("user")],
    [false, false, "bia"],
  );
  talk.logOut();
  same(
    [talk.mayKeepDraftsOf("bia"), sessionStorage.getItem("place"), sessionStorage.getItem("author")],
    [false, "", ""],
  );
});

await test("text for a concealed chat stays out of other drafts after a reload", async () => {
  const { talk, server } = await openTab(undefined, "teach");
  await talk.choose("@bia");
  talk.concealDirectChat();
  talk.drafts.set(talk.draftKey, "secret");
  const { drafts } = (await openTab(server, "teach")).talk;
  same([drafts.conversations, drafts.get("@bia")], [["@bia"], "secret"]);
});

await test("a stored message is not sent again after a rename, and drops no other", async () => {
  const { talk, server } = await openTab();
  await talk.write("nowhere", "failed");
  server.answers.send = () => void talk.renamed("lab", "other");
  await talk.write("lab", "once");
  same([server.stored, states(talk)], [["lab: once"], ["failed failed"]]);
});

await test("an overridden opening reports that, and a login drops the last notice", async () => {
  const { talk, server } = await openTab();
  const release = server.hold("mark");
  const opening = talk.open("other");
  await talk.choose("lab");
  await release();
  talk.notice = "secret";
  server.answers.places = OUTAGE;
  await talk.enter("bia");
  same([await opening, talk.notice], [false, ""]);
});
