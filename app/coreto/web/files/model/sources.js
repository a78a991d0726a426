// Where a journal comes from, and what the page can therefore offer.

/**
 * @typedef {object} Source
 * @property {"cluster" | "tap"} name a tab belongs to the source that it names, or else to the cluster
 * @property {string[]} borrowedTabs tabs of the cluster that also suit this source
 * @property {boolean} hasFixedRoles whether there are servers, one broker, one proxy and one reference; otherwise each
 *   host is reported with its role, and only hosts that have exchanged a message are joined by a line
 * @property {boolean} hasParts whether servers report their part in the protocol, so that quorum and health are known
 * @property {boolean} hasChat
 * @property {boolean} hasDecodedMessages whether a panel shows the contents of a message
 * @property {string[]} faults the names of the fault keys and of the actions on a role
 * @property {(kind: string) => boolean} canCut whether a role of this kind can be on one side of a partition
 * @property {(kind: string) => string} sortOfUnknown the sort of a message whose kind is not one of Coreto's
 */

const CONTAINER_FAULTS = ["kill", "restart", "pause", "resume", "split", "cut", "heal"];

/** Coreto's own cluster: real, simulated, or in a protocol script. @type {Source} */
export const CLUSTER = {
  name: "cluster",
  borrowedTabs: [],
  hasFixedRoles: true,
  hasParts: true,
  hasChat: true,
  hasDecodedMessages: false,
  faults: [...CONTAINER_FAULTS, "lie", "lossy", "clock", "disk"],
  canCut: (kind) => kind === "server",
  sortOfUnknown: () => "plumbing",
};

/** Somebody else's system, known only from its traffic. @type {Source} */
export const TAP = {
  name: "tap",
  borrowedTabs: ["network", "learn"],
  hasFixedRoles: false,
  hasParts: false,
  hasChat: false,
  hasDecodedMessages: true,
  faults: CONTAINER_FAULTS,
  canCut: () => true,
  sortOfUnknown: (kind) => (/heartbeat/i.test(kind) ? "plumbing" : "chat"),
};
