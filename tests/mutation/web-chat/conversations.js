// Unread counts: what the servers counted, plus what has arrived since, each message once.

import { same, test } from "./browser.js";

import { Conversations } from "../../../app/coreto/web/files/chat/conversations.js";

const listed = (place, read = 0, unread = 0, more = {}) => ({
  place,
  joined: true,
  read,
  unread,
  mentions: 0,
  ...more,
});
const message = (place, index, mention = false) => ({ place, index, mention });
const counts = ({ all }) => [...all.values()].map((one) => `${one.place} ${one.unread} ${one.mentions}`);

await test("later messages add to the servers' count", () => {
  const chats = new Conversations();
  same([chats.isPartial, chats.unreadLabel()], [false, ""]);
  chats.take(10, [listed("a", 5, 2), listed("b", 12)], [message("a", 10), message("a", 11, true)]);
  for (const one of [
    message("b", 12),
    message("b", 13),
    message("left", 14),
    message("@bia", 15),
    message("@bia", 16),
  ]) {
    chats.count(one);
  }
  same(counts(chats), ["a 3 1", "b 1 0", "@bia 2 2"]);
  same(chats.all.get("@bia").joined, false);
  same([chats.unread(), chats.unread("a"), chats.unreadLabel(), chats.unreadLabel("b")], [6, 3, "6", "5"]);
});

await test("reading clears a count, and the position waits for the servers", () => {
  const chats = new Conversations();
  chats.take(10, [listed("a", 5, 2, { mentions: 1 }), listed("b", 5, 0, { partial: true }), listed("c", 5, 1)], []);
  same([chats.unreadLabel("a"), chats.unreadLabel("b")], ["1+", "3"]);
  same([chats.read("a", 9), chats.read("c", 5), chats.unreadLabel()], [true, true, "0+"]);
  same([chats.read("b", 4), chats.read("b", 5), chats.read("left", 9)], [true, false, false]);
  same([counts(chats), [...chats.unstored], chats.all.get("b").read], [["a 0 0", "b 0 0", "c 0 0"], [["a", 9]], 5]);
  same([chats.read("a", 10), chats.unreadLabel()], [true, ""]);
  chats.rename("a", "z");
  chats.rename("b", "y");
  same(
    [counts(chats), [...chats.all.keys()], [...chats.unstored]],
    [["z 0 0", "y 0 0", "c 0 0"], ["z", "y", "c"], [["z", 10]]],
  );
});

await test("a list from before the reading does not replace our count", () => {
  const chats = new Conversations();
  chats.take(10, [listed("a", 5, 2), listed("b", 5, 2)], []);
  chats.read("a", 9);
  const recent = [message("a", 9), message("a", 11, true), message("b", 12), message("a", 13), message("a", 14)];
  recent.forEach((one) => chats.count(one));
  chats.take(13, [listed("a", 5, 99, { partial: true }), listed("b", 5, 7)], recent);
  same([counts(chats), chats.all.get("a").read, chats.unreadLabel()], [["a 3 1", "b 7 0"], 9, "10"]);
});
