// A message is "stored" only after the servers have said so.

import { range, same, settle, test } from "./browser.js";

import { Outbox } from "../../../app/coreto/web/files/chat/outbox.js";

const written = (text) => ({ user: "ana", place: "geral", text, after: 0 });
const states = (outbox) => outbox.all.map(({ text, state }) => `${text} ${state}`);

await test("messages go one at a time, and a reload keeps the unconfirmed ones", async () => {
  const replies = [];
  let changes = 0;
  const deliver = () => new Promise((reply) => replies.push(reply));
  const outbox = new Outbox(deliver, () => (changes += 1));
  const answers = ["a", "b", "c"].map((text) => outbox.add(written(text)));
  await settle();
  same([states(outbox), replies.length, changes], [["a waiting", "b waiting", "c waiting"], 1, 3]);
  same(Math.round(outbox.all[0].time / (Date.now() / 1000)), 1);
  replies[0]({ index: 5 });
  await settle();
  replies[1]({ error: "muted" });
  same(await Promise.all(answers.slice(0, 2)), [{ index: 5 }, { error: "muted" }]);
  same(states(outbox), ["a stored", "b failed", "c waiting"]);
  const reloaded = new Outbox(deliver, () => {});
  same(states(reloaded), ["b failed", "c failed"]);
  same([reloaded.all[0].failure, reloaded.all[1].failure], [{ error: "muted" }, { code: "unknown" }]);
  const { id } = reloaded.all[1];
  reloaded.send(reloaded.all[1]);
  same([states(reloaded), id], [["b failed", "c waiting"], outbox.all[2].id]);
});

await test("only its own stored copy replaces a message", () => {
  let changes = 0;
  const outbox = new Outbox(
    () => new Promise(() => {}),
    () => (changes += 1),
  );
  for (const text of "abc") outbox.add(written(text));
  const [a, b] = outbox.all;
  b.index = 7;
  outbox.recognise([
    { id: a.id, index: 1, user: "bia" },
    { id: "other", index: 2, user: "ana" },
  ]);
  same([outbox.all.length, changes], [3, 3]);
  outbox.recognise([
    { id: a.id, index: 1, user: "ana" },
    { id: "7", index: 7, user: "ana" },
  ]);
  same([states(outbox), states(new Outbox())], [["c waiting"], ["c failed"]]);
  range(2, 99).forEach(() => outbox.add(written("x")));
  same(outbox.isFull, false);
  outbox.add(written("x"));
  same(outbox.isFull, true);
});

await test("a refused retry does not take back that the first attempt may be stored", async () => {
  const codes = ["no_quorum", "unknown", "no_quorum"];
  const deliver = async () => ({ error: "failed", code: codes.shift() });
  const outbox = new Outbox(deliver, () => {});
  outbox.drop(() => true);
  await outbox.add(written("a"));
  const [unsent] = outbox.all;
  same(Boolean(unsent.mayBeStored), false);
  await outbox.send(unsent);
  await outbox.send(unsent);
  same([unsent.failure.code, unsent.mayBeStored, new Outbox().all[0].mayBeStored], ["no_quorum", true, true]);
  outbox.add(written("b"));
  same(new Outbox().all[1].mayBeStored, true); // reloaded while it was waiting
});
