// Each conversation has its own draft, which outlasts a reload.

import { everythingStored, same, test } from "./browser.js";

import { Drafts, FOR_CONCEALED } from "../../../app/coreto/web/files/chat/drafts.js";

await test("drafts are kept, joined in order, and cleared", () => {
  const drafts = new Drafts();
  same(drafts.conversations, []);
  drafts.set("a", "one");
  drafts.set("", "loose");
  drafts.set(FOR_CONCEALED, "secret");
  drafts.restore("a", "zero");
  drafts.restore("b", "two");
  same([drafts.get("a"), drafts.get("b"), drafts.conversations], ["zero\none", "two", ["a", "", "b"]]);
  drafts.move("b", "b");
  drafts.move("b", "a");
  drafts.move("none", "a");
  drafts.move("", "c");
  const reloaded = new Drafts();
  same([reloaded.get("a"), reloaded.get("c"), reloaded.conversations], ["zero\none\ntwo", "loose", ["a", "c"]]);
  drafts.clear();
  same([drafts.conversations, everythingStored()], [[], '[["drafts","[]"]]']);
});
