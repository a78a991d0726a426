// The web chat's client code against a scripted server, when the conversation changes behind the user's back.

import { settle, test } from "../../mutation/web-chat/browser.js";
import { Server, openTab } from "../../mutation/web-chat/server.js";

const CASES = {
  async rename(channel) {
    const { talk, server, type } = await openTab();
    server.created.renamed = server.created[channel];
    talk.hear({ chat: [{ channel, change: "rename", text: "renamed" }] });
    await type("oi");
    return server.stored;
  },

  /** The tab misses messages, and then gets a latest page of two. */
  async gap(missedCount) {
    const server = new Server();
    server.store("geral", "bia", "m1");
    const { talk } = await openTab(server);
    for (let number = 2; number <= 1 + missedCount; number += 1) server.store("geral", "bia", `m${number}`);
    server.answers.history = { messages: server.messages.slice(-2), more: true, created: server.created.geral };
    await talk.loadLatest();
    return { texts: talk.stretch.messages.map(({ text }) => text), hasOlder: talk.stretch.hasOlder };
  },

  /** A line fails while the servers have no majority. Return the notice before and after they recover. */
  async recovery({ line, route, code }) {
    const { talk, server, type } = await openTab();
    talk.hear({ lobby: { ...talk.lobby, condition: "no_majority" } });
    server.answers[route] = { error: "It failed.", code };
    await type(line);
    const before = talk.notice;
    talk.hear({ lobby: { ...talk.lobby, condition: "healthy" } });
    return [before, talk.notice];
  },

  async tap(isTapped) {
    const { talk, server, type } = await openTab();
    const release = server.hold("read");
    await type("/join @bia", "secret");
    if (isTapped) talk.touch(() => talk.open("lab"));
    await settle();
    await release();
    return { stored: server.stored, place: talk.place, draft: talk.drafts.get("") ?? "" };
  },
};

export default async function run(name, argument) {
  let seen;
  await test(name, async () => (seen = await CASES[name](argument)));
  return seen;
}
