// Each input goes to one destination, or back to the editor.

import { browser, everythingStored, range, same, settle, test } from "./browser.js";
import { NO_CONTACT, OUTAGE, openTab } from "./server.js";

import { keepCode } from "../../../app/coreto/web/files/chat/codes.js";
import { runLine } from "../../../app/coreto/web/files/chat/commands.js";

const HERE = ["Send it to # geral"];

await test("text and commands follow a slow /join in order", async () => {
  const { server, type, editor } = await openTab();
  const release = server.hold("read");
  await type("//quit", "a\nb", "/join @bia", "secret", "/me waves", "/publish Lab oi");
  await release();
  same(server.stored, ["geral: /quit", "geral: a\nb", "@bia: secret", "@bia: * ana waves", "lab: oi"]);
  same(editor(), "");
});

await test("what is being typed moves along with a /join only", async () => {
  const { talk, type, editor } = await openTab();
  talk.drafts.set("geral", "draft");
  await type("/who", "/join lab");
  same([editor(), talk.drafts.conversations], ["draft", ["lab"]]);
});

await test("an unknown command holds text until a yes", async () => {
  const tab = await openTab();
  const { talk, server, type, editor, choices, pick } = tab;
  await type("one", "/shrug");
  same([talk.destination, talk.notice], ["geral", "No such command."]);
  await type("/topic");
  same(talk.sheet.kind, "menu");
  for (const text of ["/topic secret", "/me secret", "two"]) {
    talk.drafts.set("geral", "later");
    await type(text);
    same([choices(), editor(), talk.sheet.kind], [HERE, `${text}\nlater`, "destination"]);
  }
  same([talk.notice.startsWith("You are still in # geral"), (await openTab(server)).talk.doubt], [true, {}]);
  await pick(0);
  same([editor(), talk.sheet], ["later", null]);
  await type("three", "/vote 2", "/topic four");
  talk.drafts.set("geral", "");
  const release = server.hold("read");
  await pick(0);
  await release();
  same([server.stored, server.log, editor()], [["geral: one", "geral: two", "geral: three"], ["topic geral four"], ""]);
  same((await openTab(server)).talk.doubt, null);
});

await test("/join creates a channel only after a yes", async () => {
  const { talk, server, type } = await openTab();
  await type("/join marat");
  same([talk.destination, talk.sheet.kind, server.log], ["", "confirm", []]);
  const { act } = talk.sheet;
  await type("secret");
  same(server.stored, []);
  await act();
  same(server.log[0].startsWith("create marat"), true);
});

await test("a /message goes out during a hold, and doesn't end it", async () => {
  const { talk, server, type } = await openTab();
  await type("/jion @bia", "/message nobody oi");
  same(talk.notice, "No user.");
  await type("/publish lab oi", "held", "/message bia one", "held too");
  same(server.stored, ["lab: oi", "@bia: one"]);
  let release = server.hold("send");
  await type("/message bia three", "/jion @bia");
  same(talk.notice, "No such command.");
  await release();
  same([talk.doubt, talk.notice], [{}, "Sent to @bia."]);
  await type("/join @bia", "/message bia four");
  same(talk.notice, "");
  release = server.hold("send");
  await type("/message ana five", "/login bia");
  await release();
  same(talk.notice, "");
});

await test("a /message holds the next text only if it has failed", async () => {
  const { server, type } = await openTab();
  await type("/message bia one", "two", "/message nobody three", "held");
  same(server.stored, ["@bia: one", "geral: two"]);
});

await test("a missing slash holds that line and the next", async () => {
  for (const [line, isHeld] of [
    ["msg rui oi", true],
    [" Join @nobody", true],
    ["\\join lab", true],
    ["msg nobody oi", false],
    ["r/w lock", false],
  ]) {
    sessionStorage.items.clear();
    const { server, type } = await openTab();
    await type(line, "next");
    same(server.stored, isHeld ? [] : [`geral: ${line}`, "geral: next"], line);
  }
});

await test("a line that nobody could read is held", async () => {
  const { talk, server, type, choices } = await openTab();
  server.answers = { read: NO_CONTACT, names: NO_CONTACT };
  await type("/join @bia", "/me secret");
  same([talk.destination, choices()], ["geral", HERE]);
  await talk.choose("geral");
  await type("msg nobody oi");
  same([server.stored, talk.notice.startsWith("This looks like")], [[], true]);
});

await test("after a failed /join, text needs a choice", async () => {
  for (const line of ["/join @nobody", "/message bia"]) {
    sessionStorage.items.clear();
    const { talk, server, type, editor, choices, pick } = await openTab();
    await type(line);
    same([talk.destination, talk.doubt, talk.notice.startsWith("No ")], ["", null, true]);
    for (const command of ["/topic", "/history"]) {
      await type(command);
      same([talk.sheet, talk.notice.startsWith("Nothing is sent"), editor().startsWith(command)], [null, true, true]);
    }
    talk.drafts.clear();
    await type("/me secret");
    same(choices(), [...HERE, "Send it to # lab", "Send it to @ bia"]);
    await pick(2);
    same([server.stored, editor()], [["@bia: * ana secret"], ""]);
    talk.close();
    await type("/history lab");
    same(talk.destination, "lab");
  }
});

await test("a concealed chat is the first choice, and a failed choice keeps the text", async () => {
  const { talk, server, type, editor, choices, pick } = await openTab();
  talk.change({ place: "", concealed: "@nobody" });
  await type("secret");
  same(choices()[0], "Send it to @ nobody");
  await pick(0);
  same([server.stored, editor()], [[], "secret"]);
});

await test("a touch or a login during any request sends nothing astray", async () => {
  const cases = [
    ["read", "/join @bia"],
    ["read", "/jion @bia"],
    ["read", "/message bia"],
    ["readings", "/history @Rui Lima"],
    ["names", "msg bia secret"],
    ["split", "/join @bia\nsecret"],
    ["read", "/who\n/me secret"],
  ];
  for (const [request, line] of cases) {
    for (const isLogin of [false, true]) {
      sessionStorage.items.clear();
      const { talk, server, type, editor } = await openTab();
      server.answers.readings = { readings: [{ command: "history", arguments: { place: "@bia" } }], is_certain: true };
      const release = server.hold(request);
      await type(line, "waiting secret");
      await (isLogin ? talk.enter("bia") : talk.choose("lab"));
      await release();
      const state = [server.stored, talk.destination, talk.doubt, editor(), talk.sheet?.choices];
      same(state, [[], isLogin ? "geral" : "lab", null, "", undefined], line);
      if (isLogin) same(/secret|bia\\|\/(j|m|h)/.test(everythingStored()), false, line);
      else
        same(
          [talk.drafts.get(""), Boolean(talk.drafts.get("geral"))],
          ["waiting secret", !/^\/(join @bia|history.*)$/.test(line)],
          line,
        );
    }
  }
});

await test("a command that chooses nothing still runs after a touch", async () => {
  const { talk, server, type } = await openTab();
  server.answers.readings = {
    readings: [{ command: "message", arguments: { user: "Rui Lima", text: "oi" } }],
    is_certain: true,
  };
  for (const line of ["/me waves", "/message Rui Lima oi"]) {
    const release = server.hold("read");
    await type(line);
    await talk.choose("lab");
    await release();
  }
  same(server.stored, ["geral: * ana waves", "@Rui Lima: oi"]);
});

await test("a /message is not sent by the next user, or to a doubtful name", async () => {
  const { talk, server, type, editor } = await openTab();
  server.answers.find = { error: "Several fit." };
  await type("/message BIA oi");
  same(editor(), "/message BIA oi");
  server.answers = {};
  const release = server.hold("find");
  await type("/message BIA secret");
  await talk.enter("bia");
  await release();
  same([server.stored, editor()], [[], ""]);
});

await test("an error about a name with spaces closes the chat if the line chose one", async () => {
  const { talk, server, type } = await openTab();
  for (const [line, answer, destination] of [
    ["/message Rui Lima oi", OUTAGE, "geral"],
    ["/message Rui Lima", { error: "No text." }, ""],
    ["/history @Rui Lima", OUTAGE, ""],
    ["/join lab", OUTAGE, "lab"],
  ]) {
    await talk.choose("geral");
    server.answers.readings = answer;
    await type(line);
    same(
      [talk.destination, talk.doubt, talk.notice],
      [destination, line.startsWith("/message") ? {} : null, destination === "lab" ? "" : answer.error],
      line,
    );
  }
});

await test("a pasted list runs until a line fails, asks, or is held", async () => {
  const { talk, server, type, editor } = await openTab();
  for (const [text, left] of [
    ["/join lab\n one \n/export\n/resume s1", ""],
    ["/join @nobody\nsecret", "/join @nobody\nsecret"],
    ["/join geral\nmsg bia secret\nmore", "msg bia secret\nmore"],
    ["/who\n/me secret", "/me secret"],
    ["/join geral\n/publish nowhere oi\n/nonsense\n/who", "/nonsense\n/who"],
    ["/login bia\n/join @ana\ntwo", ""],
  ]) {
    talk.drafts.clear();
    await type(text);
    same(editor(), left, text);
    if (left === "/me secret") same(talk.notice.startsWith("You are still in"), true);
  }
  same(
    [server.stored, server.log.slice(0, 2)],
    [
      ["lab: one", "@ana: two"],
      ["command /export in lab", "run /resume s1"],
    ],
  );
  server.answers.run = OUTAGE;
  await type("/resume s1\n/who");
  same(editor(), "/resume s1\n/who");
  server.answers = {
    run: { confirm: "/resume s1 now", done: "Really?" },
    readings: { readings: [{ command: "message" }, { command: "message" }] },
  };
  keepCode("bia", "code");
  talk.outbox.drop(() => true);
  for (const line of ["/resume s1", "/message a b c", "/logout"]) {
    talk.drafts.clear();
    await type(`/who\n${line}\n/me later`);
    same(editor(), "/me later", line);
  }
});

await test("a list stops at a full outbox, a closed chat or a logout", async () => {
  const { talk, server, type, editor, pick } = await openTab();
  talk.close();
  await type("/who\nsecret");
  await pick(0);
  same(editor(), "secret");
  await type("/logout\n/me secret");
  same([server.stored, talk.drafts.conversations], [[], []]);
  await talk.enter("ana");
  server.hold("send");
  await type(["/join geral", ...range(1, 101)].join("\n"));
  same(editor(), "101");
});

await test("a mix of commands and text is sent only as the user chooses", async () => {
  const { talk, server, type, editor, choices, pick } = await openTab();
  const [whole, each, both] = [
    "Send it to # geral as one message",
    "Run the commands one by one",
    "Run the commands and send the other lines to the open chat",
  ];
  await type("look:\n/who");
  same([choices(), talk.notice], [[whole, both], ""]);
  await pick(0);
  await type("again:\n/who");
  await pick(1);
  await type("/message bia a\n/who");
  same(choices(), ["Keep the lines together as one text: /message bia a…", each]);
  await pick(0);
  server.answers.split = ({ line }) => ({ ...server.split({ line }), kind: "ambiguous" });
  await type("/join lab\n/me b");
  same(choices(), [each]);
  talk.close();
  await type("/who\n/who");
  same(choices(), [each]);
  await type("/message bia a\n/who");
  same(choices().length, 2);
  talk.drafts.clear();
  server.answers.split = NO_CONTACT;
  await type("/who\n/who");
  same(editor(), "/who\n/who");
  server.answers.split = { kind: "single" };
  const release = server.hold("split");
  await type("/message bia c\n/d");
  await talk.choose("lab");
  await release();
  same(server.stored, ["geral: look:\n/who", "geral: again:", "@bia: a\n/who", "@bia: c\n/d"]);
});

await test("a paste for a channel that is removed meanwhile returns to the editor", async () => {
  const { talk, server, type, editor } = await openTab();
  const release = server.hold("split");
  await type("look:\n/who");
  talk.close();
  await release();
  same([talk.sheet, editor()], [null, "look:\n/who"]);
});

await test("/resume overtakes a stuck /message, but text does not", async () => {
  const { server, type } = await openTab();
  const release = server.hold("readings");
  browser.timers = [];
  await type("/message bia oi", "/join geral", "/me waves", "my resume", "/resume s1");
  browser.timers.forEach((run) => run());
  await settle();
  same([server.log, server.stored], [["run /resume s1"], []]);
  await release();
  same([server.log, server.stored], [["run /resume s1"], ["@bia: oi", "geral: * ana waves", "geral: my resume"]]);
});

await test("if the name is refused during a request, its inputs wait for the next login", async () => {
  for (const [request, line, isClosed] of [
    ["read", "/me secret", true],
    ["read", "/jion @bia"],
    ["names", "msg bia secret"],
    ["split", "/message bia secret\n/d"],
  ]) {
    sessionStorage.items.clear();
    const { talk, server, type } = await openTab();
    if (isClosed) talk.close();
    server.answers.split = { kind: "single" };
    const release = server.hold(request);
    await type(line, "next");
    talk.leave();
    await release();
    same([server.stored, talk.sheet, talk.doubt, talk.drafts.get("")], [[], null, null, `next\n${line}`], line);
  }
});

await test("a paste is not sent if nobody could split it, or after a touch", async () => {
  const { talk, server, type, editor } = await openTab();
  const release = server.hold("split");
  await type("/join @bia\nsecret");
  await talk.choose("geral");
  await release();
  server.answers.split = NO_CONTACT;
  await type("look:\n/who");
  same([server.stored, editor()], [[], "look:\n/who\n/join @bia\nsecret"]);
});

await test("an answer closes its question, and leaves another draft alone", async () => {
  const { talk, server, type, editor, pick } = await openTab();
  await type("/why last", "/vote 2", "/me waves");
  talk.drafts.set("geral", "a\nb");
  server.hold("read");
  await pick(0);
  same([talk.notice, editor(), server.log], ["", "a\nb", []]);
});

await test("a lesson's command is not awaited", async () => {
  const { talk, server } = await openTab();
  server.answers.run = OUTAGE;
  same(await runLine(talk, "geral", "/resume s1"), true);
});
