// What is known of a cluster. A server that cannot be reached may have done anything since its last report, so every
// state that leaves the history has passed through `known`, and no tab can count or quote that report.

/** @typedef {import("./types.js").State} State */

/** @type {Partial<import("./types.js").Role>} */
const UNKNOWN = { life: "unknown", part: "", follows: "", said: null, timer: null, log: null, ahead: null };

/** @type {WeakMap<State, State>} */
const computed = new WeakMap();

/** @param {State} state @returns {State} */
export function known(state) {
  const unreachableRoles = Object.values(state.roles).filter(({ isUnreachable }) => isUnreachable);
  if (!unreachableRoles.length) return state;
  const isKnown = (/** @type {string} */ name) => !state.roles[name]?.isUnreachable;
  const roles = Object.fromEntries(unreachableRoles.map((role) => [role.name, { ...role, ...UNKNOWN }]));
  const knownState = computed.get(state) ?? {
    ...state,
    roles: Object.assign(Object.create(null), state.roles, roles),
    coordinator: isKnown(state.coordinator) ? state.coordinator : "",
    ballots: state.ballots.map((ballot) => ({
      ...ballot,
      promised: ballot.promised.filter(isKnown),
      refused: ballot.refused.filter(isKnown),
    })),
  };
  computed.set(state, knownState);
  return knownState;
}
