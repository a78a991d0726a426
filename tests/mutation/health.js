// What the page concludes from a state: who reaches whom, the majority, and the fate of a message.

import { deepEqual as same } from "node:assert/strict";

import * as queries from "../../app/coreto/web/files/model/cluster.js";
import * as summaries from "../../app/coreto/web/files/model/health.js";
import { keyOfFault } from "../../app/coreto/web/files/model/state.js";

const model = { ...queries, ...summaries, groups: (state) => summaries.summaryOf(state).sides };

/** A cluster of `count` servers, in which s1 coordinates. A cut such as "s1 s2" stops that direction. */
function cluster(count, { down = [], cuts = [], ...rest } = {}) {
  const names = Array.from({ length: count }, (_, place) => `s${count - place}`);
  const role = (name, kind) => [name, { name, kind, life: down.includes(name) ? "down" : "up" }];
  return {
    roles: Object.fromEntries([role("broker", "broker"), ...names.map((name) => role(name, "server"))]),
    faults: Object.fromEntries(cuts.map((way) => [`cut ${way} `, {}])),
    source: { hasParts: true },
    broken: [],
    epoch: 1,
    coordinator: "s1",
    ...rest,
  };
}
const level = (state) => Object.values(model.health(state)).join(" ");
const names = (roles) => roles.map(({ name }) => name);

// Order: s2 comes before s10.
same(names(model.servers(cluster(10))).slice(0, 3), ["s1", "s2", "s3"]);
same(model.votersOf(cluster(3, { voters: ["s10", "s2"] })), ["s2", "s10"]);

// A majority is more than half of the voters. Learners do not count, and a cut in one direction parts two servers.
same([1, 2, 3, 4, 5].map(model.majorityOf), [1, 2, 2, 3, 3]);
same(model.quorum(cluster(4, { down: ["s3", "s4"] })), { voters: 4, together: 2, group: ["s1", "s2"], enough: false });
same(model.quorum(cluster(4, { down: ["s4"] })).enough, true);
same(model.quorum(cluster(1, { down: ["s1"] })).group, []);
same(model.quorum(cluster(4, { voters: ["s1", "s2", "s3"], down: ["s2", "s3"] })).group, ["s1"]);
const s1Alone = cluster(3, { cuts: ["s1 s2", "s3 s1"] });
const s3Alone = cluster(3, { cuts: ["s3 s2", "s1 s3"] });
same(model.groups(s1Alone), [["s2", "s3"], ["s1"]]);
same(model.quorum(s1Alone).group, ["s2", "s3"]);
same(model.quorum(s3Alone).group, ["s1", "s2"]);
// The coordinator's side has only the servers that it reaches itself, as in a check.
same(model.groups(cluster(3, { cuts: ["s1 s2"] })), [["s1", "s3"], ["s2"]]);
same(model.groups(cluster(3, { cuts: ["s1 s3"], coordinator: "" })), [["s1", "s2", "s3"]]);
same(model.groups(cluster(4, { cuts: ["s1 s2", "s2 s3"], coordinator: "" })), [["s1", "s2", "s3", "s4"]]);
// But no partition is drawn while the others reach both.
same(
  [cluster(3, { cuts: ["s1 s2"] }), s3Alone].map((state) => model.partitionOf(state).length),
  [0, 2],
);

// Only a cut makes a running server "cut off".
const cutOff = (state) => names(model.servers(state)).filter((name) => model.isCutOff(state, name));
same(cutOff(s1Alone), ["s1"]);
same(cutOff(cluster(3, { down: ["s2", "s3"] })), []);
same(cutOff(cluster(4, { voters: ["s1", "s2", "s3"], down: ["s2", "s3"], cuts: ["s1 s4"] })), ["s4"]);
same(cutOff(cluster(3, { down: ["s3"], cuts: ["s1 s2"] })), ["s1", "s2"]);
same(cutOff(cluster(3, { down: ["s3"], cuts: ["s1 s2", "s1 s3"] })), ["s1", "s2"]);
same(cutOff(cluster(7, { down: ["s4", "s5", "s6", "s7"], cuts: ["s1 s2"] })), []);
same(cutOff({ ...s1Alone, voters: ["s1", "s2"] }), ["s1", "s2", "s3"]);

// The health, with the fate of a message that is written now.
same(level(cluster(3)), "healthy 3 3");
same(level(cluster(3, { cuts: ["broker s1", "s1 broker"] })), "degraded 3 3");
same(level(cluster(3, { cuts: ["broker s1"] })), "misrouted 3 3");
same(level(cluster(3, { down: ["s3"] })), "degraded 2 3");
same(level(cluster(3, { voters: ["s1", "s2", "s4"] })), "degraded 2 3");
same(level(cluster(4, { down: ["s3", "s4"] })), "refused 2 4");
same(level(s1Alone), "electing 2 3");
same(level(cluster(3, { down: ["broker"] })), "unsent 3 3");
same(level(cluster(3, { cuts: ["clients broker"] })), "unsent 3 3");
same(level(cluster(2, { cuts: ["broker s1", "s2 broker"] })), "unsent 2 2");
same(level(cluster(1, { roles: { s1: cluster(1).roles.s1 } })), "healthy 1 1");
same(level(cluster(3, { epoch: 0 })), "starting 3 3");
same(level(cluster(3, { epoch: 0, down: ["s2", "s3"] })), "refused 1 3");
same(level(cluster(3, { broken: [{}] })), "violated 3 3");
same(level(cluster(3, { explained: { verdict: "ok" } })), "over 3 3");
same(level(cluster(3, { source: { hasParts: false } })), "healthy 4 4");
same(level(cluster(3, { source: { hasParts: false }, down: ["s1"] })), "degraded 3 4");
// A socket that the tap could not match to a program is not counted.
const tapped = cluster(3, { source: { hasParts: false }, down: ["s1"] });
for (const name of ["REQ:45352", "PUB:55610", "client:60942"])
  tapped.roles[name] = { name, life: "up", isSocket: name !== "client:60942" };
same(level(tapped), "degraded 4 5");

// A fault in both directions is listed once.
function listed(...texts) {
  const faults = texts.map((text) => text.split(" ")).map(([fault, source, target]) => ({ fault, source, target }));
  const state = { faults: Object.fromEntries(faults.map((fault) => [keyOfFault(fault), { ...fault, amount: 1 }])) };
  return model.faultsInForce(state).map(({ fault, source, target }) => [fault, source, target].join(" ").trim());
}
same(listed("cut b a", "cut a b", "pause  a"), ["cut a b", "pause  a"]);
same(listed("cut b a", "drop a b", "cut a c", "cut c b"), ["cut b a", "drop a b", "cut a c", "cut c b"]);

// The sides of a partition.
same(model.partitionOf(cluster(3)), []);
same(model.partitionOf(s3Alone), [
  { names: ["s1", "s2"], voterCount: 2, isMajority: true },
  { names: ["s3"], voterCount: 1, isMajority: false },
]);

const firewalled = { sides: [["s1", "s3"], ["s2"]], voters: {}, rejoining: [], silent_majority: [] };
same(model.partitionOf(cluster(3, { measured: firewalled, isCheckCurrent: true })), []);

// A check of a live cluster decides, until an event makes it old.
const measured = {
  writes: "refused",
  condition: "refused",
  reachable: null,
  sides: [["s1"]],
  voters: {},
  rejoining: [],
  silent_majority: [],
};
same(level(cluster(3, { measured, isCheckCurrent: true })), "refused 0 0");
same(level(cluster(3, { measured: { ...measured, reachable: 1 }, isCheckCurrent: true })), "refused 1 3");
same(level(cluster(3, { measured, isCheckCurrent: false })), "healthy 3 3");
const degraded = { condition: "degraded", cut_from_proxy: [], cut_from_reference: [], remarks: { en: "" } };
for (const trouble of [{ cut_from_proxy: ["s1"] }, { cut_from_reference: ["s1"] }, { remarks: { en: "Full." } }]) {
  same(level(cluster(3, { measured: { ...degraded, ...trouble } })), "degraded 3 3");
}
same(level(cluster(3, { measured: degraded, down: ["s3"], voters: ["s1", "s2"] })), "healthy 2 2");

// Until the next check, two servers that are cut off together stay one side, unless nobody knows who reaches whom.
function cutOffPair(reachable) {
  const state = cluster(4, { down: ["s3", "s4"], measured: { reachable, sides: [["s1", "s2"]] } });
  for (const name of ["s1", "s2"]) state.roles[name].contact = "cut_off";
  return level(state);
}
same([cutOffPair(2), cutOffPair(null)], ["refused 2 4", "refused 0 0"]);

// A server on a machine that is out of reach is neither present nor down.
function withUnknown(name, rest) {
  const state = cluster(4, rest);
  state.roles[name].life = "unknown";
  return state;
}
same(names(model.unknownServers(withUnknown("s2"))), ["s2"]);
same(names(model.servers(withUnknown("s2", { down: ["s3"] })).filter(model.isPresent)), ["s1", "s4"]);
same(model.hasUnknownVoter(cluster(3)), false);
same(model.hasUnknownVoter(withUnknown("s2")), true);
same(model.hasUnknownVoter(withUnknown("s4", { voters: ["s1", "s2", "s3"] })), false);

// A learner joins the largest group in which it reaches a voter, and never another learner.
const withLearners = (cuts) => model.groups(cluster(5, { voters: ["s1", "s2", "s3"], cuts }));
same(withLearners(["s1 s2", "s1 s3"]), [["s2", "s3", "s4", "s5"], ["s1"]]);
same(withLearners(["s1 s2", "s1 s3", "s4 s2", "s4 s3", "s5 s2"]), [
  ["s2", "s3", "s5"],
  ["s1", "s4"],
]);
same(withLearners(["s5 s1", "s5 s2", "s5 s3"]), [["s1", "s2", "s3", "s4"], ["s5"]]);
