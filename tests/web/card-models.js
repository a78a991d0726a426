// What a card and a challenge make of frames and facts.

import { castOf } from "../../app/coreto/web/files/model/cast.js";
import { objectionsTo } from "../../app/coreto/web/files/model/challenge.js";
import { HEALTHY, conditionAfter, faultCommands } from "../../app/coreto/web/files/model/condition.js";
import { surprisesOf } from "../../app/coreto/web/files/model/facts.js";
import { health } from "../../app/coreto/web/files/model/health.js";
import { History } from "../../app/coreto/web/files/model/history.js";
import { isGone } from "../../app/coreto/web/files/model/machines.js";
import { heldMoment } from "../../app/coreto/web/files/model/stretch.js";

export default function cardModels(frames, facts, typed) {
  const history = new History();
  frames.forEach((frame) => history.add(frame));
  const evidence = { history, began: 1, message: { text: "oi", user: "prof", index: 5, code: "" } };

  const cardOf = (...lines) => ({
    facts: lines.map((line) => line.split(" ")).map(([kind, value = ""]) => ({ kind, value, choice: 0 })),
    answer: 0,
    action: typed,
  });

  function seenInstead(line) {
    const [surprise] = surprisesOf(cardOf(line), evidence);
    return surprise ? [surprise.kind, ...(surprise.names ?? [])].join(" ") : "";
  }

  const start = new History();
  start.add(frames[0]);
  const commands = typed.map((line) => ({ line, command: line.slice(1).split(" ")[0] }));
  const condition = conditionAfter(HEALTHY, commands, history, []);
  return {
    cast: castOf(history.newest),
    gone: Object.keys(history.newest.roles).filter((name) => isGone(history.newest, name)),
    health: health(history.newest),
    seen: facts.map(seenInstead),
    objections: objectionsTo(cardOf(...facts), history, { began: 1, messages: [] }).map(({ kind }) => kind),
    held: heldMoment(history, 1, cardOf(...facts)),
    restoring: { healthy: faultCommands(condition, start), now: faultCommands(condition, history) },
  };
}
