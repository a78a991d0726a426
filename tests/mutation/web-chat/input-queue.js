// Inputs run in order. Only commands about the cluster overtake one that is stuck.

import { browser, same, settle, test } from "./browser.js";

import { InputQueue } from "../../../app/coreto/web/files/chat/input-queue.js";

function newQueue() {
  const queue = new InputQueue();
  const [begun, ends] = [[], {}];
  const work = (text) => () => new Promise((end) => (begun.push(text), (ends[text] = end)));
  const add = (text, mayOvertake) => queue.add(text, work(text), mayOvertake);
  return { queue, begun, add, end: (text) => (ends[text](), settle()) };
}

await test("order, and what a reload finds", async () => {
  const { queue, begun, add, end } = newQueue();
  same([queue.isBusy, queue.interrupted], [false, ""]);
  for (const text of "abc") add(text);
  await end("a");
  same(
    [begun, queue.isBusy, new InputQueue().interrupted, new InputQueue().interrupted],
    [["a", "b"], true, "b\nc", ""],
  );
  await end("b");
  await end("c");
  same([queue.isBusy, queue.unfinished], [false, []]);
});

await test("a touch and a logout free later inputs", async () => {
  const { queue, begun, add } = newQueue();
  add("stuck");
  queue.touch(Promise.resolve());
  add("after the touch");
  await settle();
  same([begun.length, queue.touches, new InputQueue().interrupted], [2, 1, "stuck\nafter the touch"]);
  add("secret");
  queue.clear();
  same([queue.touches, queue.isBusy, queue.unfinished, new InputQueue().interrupted], [2, false, [], ""]);
});

await test("overtaking commands run once, in their own order", async () => {
  const { queue, begun, add, end } = newQueue();
  add("message");
  same(browser.timers.length, 0);
  add("text", async () => false);
  for (const text of ["pause", "resume"]) add(text, async () => true);
  browser.timers.forEach((run) => run());
  await settle();
  same(begun, ["message", "pause"]);
  for (const text of ["pause", "resume", "message", "text"]) await end(text);
  same([begun, queue.isBusy], [["message", "pause", "resume", "text"], false]);
});
