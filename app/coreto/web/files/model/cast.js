// Chooses the servers for the roles that a card speaks of (teaching/lesson_roles.py).

import { inOrder, isPresent, majorityOf, servers, votersOf } from "./cluster.js";
import { quorum } from "./health.js";

/** @typedef {import("./types.js").State} State */
/** @typedef {Record<string, string[]>} Cast */

/** The running servers that believe that they coordinate. @param {State} state */
export const claimants = (state) =>
  servers(state)
    .filter((role) => isPresent(role) && role.part === "coordinator")
    .map(({ name }) => name);

/** Whether the side with a majority has the only coordinator; without a majority, whether there is none. @param {State} state */
export function isDecided(state) {
  const { enough, group } = quorum(state);
  const names = claimants(state);
  return enough ? names.length === 1 && group.includes(names[0]) : !names.length;
}

/** @param {State} state @returns {Cast} */
export function castOf(state) {
  const voters = votersOf(state);
  const running = servers(state)
    .filter(isPresent)
    .sort((first, second) => second.rank - first.rank || inOrder(second.name, first.name))
    .map(({ name }) => name);
  // On a busy machine, a check may confirm nobody although the election is over.
  const elected = state.coordinator || (isDecided(state) && claimants(state)[0]);
  const coordinator = running.filter((name) => name === elected);
  const followers = running.filter((name) => name !== elected);
  const votingFollowers = followers.filter((name) => voters.includes(name));
  const runningVoters = [...coordinator, ...votingFollowers];
  const majoritySize = majorityOf(voters.length);
  const hasMajority = runningVoters.length >= majoritySize;
  const cast = {
    coordinator,
    follower: votingFollowers.slice(-1),
    followers,
    majority: hasMajority ? runningVoters.slice(0, majoritySize) : [],
    minority: hasMajority ? runningVoters.slice(majoritySize) : runningVoters,
    critical: hasMajority ? runningVoters.slice(0, runningVoters.length - majoritySize + 1) : [],
    voters,
    servers: running,
    down: servers(state).flatMap(({ name, life }) => (life === "down" ? [name] : [])),
  };
  return Object.fromEntries(Object.entries(cast).map(([role, names]) => [role, [...names].sort(inOrder)]));
}
