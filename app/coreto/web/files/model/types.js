// The data that Coreto sends (web/timeline/frames.py), and the state that the page computes from it.

/**
 * @typedef {{ event: string, time: number } & Record<string, any>} JournalEvent An event of the journal; a field with its default value is absent.
 * @typedef {{ en: string, pt: string }} Words
 * @typedef {{ event: JournalEvent, words: Words, cure: string }} Told A state event, its sentence, and the command that ends it.
 * @typedef {[time: number, stamp: number, first: number, last: number]} Sample
 * @typedef {[source: string, target: string, kind: string, count: number, lost: number, samples: Sample[], delay: number]} Way
 * @typedef {[source: string, target: string, kind: string, sent: number, received: number, stamp: number]} Delivery
 * @typedef {{ source: string, target: string, kind: string, time: number, stamp: number, first: number, last: number }} Message
 */

/**
 * @typedef {object} Story The explanation of one election, as `/why coordinator` gives it.
 * @property {number[]} times the times of its events, in order
 * @property {string} winner "" while nobody has won
 * @property {number} epoch
 */

/**
 * @typedef {object} Frame The events of a tenth of a second.
 * @property {number} number
 * @property {number} time its end, in Unix seconds
 * @property {Way[]} ways
 * @property {Record<string, number>} clocks
 * @property {Record<string, number>} applied
 * @property {Told[]} told
 * @property {JournalEvent[]} [reports] the servers' logs and timers
 * @property {Record<string, number>} [heard]
 * @property {Record<string, number>} [ahead]
 * @property {Delivery[]} [deliveries]
 * @property {number} [refused] when a chat message was last refused for lack of a majority
 * @property {Measurement} [measured]
 * @property {Story[]} [stories]
 */

/**
 * @typedef {object} Entry An entry of a log, without its text.
 * @property {number} index
 * @property {number} epoch
 * @property {string} owner the server whose epoch this is
 * @property {number} stamp its Lamport timestamp
 * @property {string} kind
 * @property {string} user
 * @property {string} topic a channel, or the receiver of a direct message
 * @property {number} time by the coordinator's clock; 0 if unknown
 */

/**
 * @typedef {object} Log The end of a server's log.
 * @property {Entry[]} entries consecutive
 * @property {number} last
 * @property {number} durable on its disk up to this index
 * @property {number} commit
 * @property {number} time
 */

/**
 * @typedef {object} Role
 * @property {string} name
 * @property {string} kind server, broker, proxy, reference, client, view, nats or unknown
 * @property {"up" | "down" | "paused" | "unknown"} life
 * @property {number} since when `life` changed, or it became unreachable; 0 if that is not known
 * @property {string} part follower, candidate, establishing, coordinator, or ""
 * @property {number} epoch
 * @property {string} follows
 * @property {number} rank
 * @property {number} clock its Lamport clock
 * @property {number | null} ahead seconds by which its clock is ahead of its machine's
 * @property {number} heard when it last heard from a coordinator
 * @property {{ kind: string, seconds: number, time: number } | null} timer
 * @property {Log | null} log
 * @property {JournalEvent | null} said its latest event in an election
 * @property {string} host the address of its machine, or ""
 * @property {boolean} reportsMessages whether it has reported a message that it sent, so that its silence means something
 * @property {{ since: number, frames: number } | null} silence the frames in which others reported messages, and it did not
 * @property {boolean} isUnreachable whether its reports have stopped, as when its cable is pulled; see known.js
 * @property {"" | "cut_off" | "silent" | "unknown"} contact what the latest check has found wrong with a role that runs
 * @property {"" | "voter" | "learner" | "external"} membership according to the checks
 * @property {boolean} hasLostDisk whether it is a voter whose new disk does not vote yet
 * @property {boolean} isGuess whether the tap has inferred `kind`
 * @property {boolean} isSocket whether it is the tap's box for the sockets of unknown programs
 */

/**
 * @typedef {{ fault: string, source: string, target: string, kind: string, amount: number, words: Words, cure: string, time: number }} Fault
 * @typedef {{ source: string, target: string, kind: string, rate: number, lost: number, delay: number, seen: number[][] }} Flow
 * @typedef {{ candidate: string, epoch: number, promised: string[], refused: string[] }} Ballot
 * @typedef {{ title: string, text: string, lines: string[], verdict: string }} Explained
 */

/**
 * @typedef {object} Summary Whether the chat works; see core/health/state.py.
 * @property {"stored" | "slow" | "unsent" | "misrouted" | "waiting" | "refused" | "unknown"} writes
 * @property {"healthy" | "degraded" | "unsent" | "misrouted" | "electing" | "refused" | "silent" | "unknown"} condition
 * @property {string[]} group the voters that work together, or could
 * @property {number | null} contactCount
 * @property {string[][]} sides
 * @property {string[]} cutOff
 * @property {boolean} isSeenFromHere whether the voters that do not answer are a majority, which may be working
 */

/**
 * @typedef {object} Verdict Whole sentences; see commands/cluster/health.py.
 * @property {string} line whether the chat works, in at most 60 letters
 * @property {string} margin how many more failures it survives, or what a majority lacks; may be ""
 * @property {string[]} details each cause with its advice, the worst first
 */

/**
 * @typedef {object} MeasuredRole
 * @property {string} state
 * @property {Role["membership"]} [membership]
 * @property {boolean} [is_unreachable]
 * @property {boolean} [has_lost_disk]
 * @property {string} [unfit_cause]
 * @property {string} [part]
 * @property {number} [epoch]
 * @property {string} [follows]
 * @property {number} [rank]
 * @property {number} [commit]
 */

/**
 * @typedef {object} Measurement The result of a check; see web/timeline/measurement.py.
 * @property {number} time
 * @property {Summary["writes"]} writes
 * @property {Summary["condition"]} condition
 * @property {string[][]} sides
 * @property {number | null} spare_count
 * @property {boolean} is_margin_exact
 * @property {boolean} is_refusing
 * @property {string[]} slow_disks
 * @property {Record<string, MeasuredRole>} roles
 * @property {Told[] | null} faults
 * @property {Words} remarks
 * @property {{ en: Verdict, pt: Verdict }} [verdict]
 * @property {Record<string, string>} voters
 * @property {number | null} reachable
 * @property {string[]} cut_from_proxy
 * @property {string[]} cut_from_reference
 * @property {string[]} silent_roles
 * @property {string[]} rejoining
 * @property {string[]} silent_majority
 * @property {string} coordinator
 * @property {number} epoch
 */

/**
 * @typedef {object} State A cluster at one moment. It is never changed, only replaced.
 * @property {Record<string, Role>} roles
 * @property {string} coordinator
 * @property {number} epoch
 * @property {string[] | null} voters null if unknown: then all servers count
 * @property {Ballot[]} ballots the latest candidacies, oldest first
 * @property {Record<string, Fault>} faults
 * @property {Record<string, Flow>} ways
 * @property {string[]} talked in a tapped system, the pairs of containers that have exchanged a message
 * @property {boolean} hasStream whether the log is in a stream of NATS
 * @property {import("./sources.js").Source} source
 * @property {Map<number, Entry>} [settled] committed entries that a tab knows although the logs' ends no longer list them
 * @property {Told[]} broken the latest violations of rules
 * @property {Measurement | null} measured the latest check of a live cluster
 * @property {boolean} isCheckCurrent whether no event has outdated that check
 * @property {Explained | null} explained the latest explanation by the tour or a scenario
 */

export {};
