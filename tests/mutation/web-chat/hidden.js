// Which messages the teacher has hidden.

import { same, test } from "./browser.js";

import { Hidden } from "../../../app/coreto/web/files/chat/hidden.js";

await test("one message, or a user's up to the decision", () => {
  const hidden = new Hidden({ messages: [3], users: { caio: 7 } });
  const shown = (index, user) => hidden.mask({ index, user, text: "oi", mention: true });
  same(shown(3, "bia"), { index: 3, user: "bia", text: "(hidden by the teacher)", mention: false });
  same(
    [shown(4, "bia"), shown(7, "caio"), shown(8, "caio"), shown(1, "constructor")].map(({ text }) => text === "oi"),
    [true, false, true, true],
  );
  same(new Hidden().messages.size, 0);
});
