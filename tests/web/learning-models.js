// Calls one function of the page's models by its name.

import { withEpochNames } from "../../app/coreto/web/files/model/epoch-names.js";
import { isExternal, isLearner } from "../../app/coreto/web/files/model/machines.js";
import { requestIdMistakes } from "../../app/coreto/web/files/model/request-ids.js";
import { NOTHING, fold } from "../../app/coreto/web/files/model/state.js";

function externalsAndLearners(events) {
  const state = events.reduce((before, event) => fold(before, { event }), NOTHING);
  return [isExternal, isLearner].map((holds) => Object.keys(state.roles).filter((name) => holds(state, name)));
}

export default (name, ...values) => ({ withEpochNames, requestIdMistakes, externalsAndLearners })[name](...values);
