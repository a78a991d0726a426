"""The list of rules about a whole system."""

from __future__ import annotations

from coreto.check.editions import Edition
from coreto.check.rules.system import bots, clocks, data, messages, servers
from coreto.check.rules.system.rule import SystemRule as Rule
from coreto.texts import N_

RULES = (
    Rule("P1", "compose", N_("The containers start, and keep running"), messages.starts),
    Rule("P2", "zeromq", N_("The programs use ZeroMQ"), messages.speaks_zeromq),
    Rule("P3", "replicas", N_("There are enough servers and bots"), messages.has_replicas),
    Rule("P4", "replies", N_("The servers answer requests"), messages.answers, counts=True),
    Rule("P5", "login", N_("Each client logs in"), messages.logs_in, ("P4",), counts=True),
    Rule("P6", "channels", N_("Channels can be created and listed"), messages.lists_channels, ("P4", "P8")),
    Rule("P7", "users", N_("Users can be listed"), messages.lists_users, ("P4", "P8")),
    Rule("P8", "envelope", N_("Services and fields have the names of the assignment"), messages.has_envelope),
    Rule("P9", "format", N_("Messages have an allowed format"), messages.has_format),
    Rule("P10", "timestamp", N_("Messages have a timestamp"), messages.has_timestamps, ("P9",)),
    Rule("P11", "storage", N_("Logins and channels are stored on disk"), data.stores_names, ("P4", "P5")),
    Rule("P12", "own-files", N_("Each server has its own files"), data.has_own_files, ("P3", "P11")),
    Rule("P13", "proxy", N_("A proxy carries the publications, on the right ports"), bots.has_proxy, counts=True),
    Rule("P14", "publish", N_("Messages are published on their channel's topic"), bots.publishes, ("P13", "P8"),
         counts=True),
    Rule("P15", "direct", N_("Direct messages are published on their recipient's topic"), bots.delivers_directly,
         ("P14", "P8"), counts=True),
    Rule("P16", "subscribe", N_("Bots subscribe"), bots.subscribes, ("P13",), counts=True),
    Rule("P17", "display", N_("Bots print what they receive"), bots.displays, ("P13", "P14", "P16"), unless="envelope"),
    Rule("P18", "bot-channels", N_("Bots create channels"), bots.creates_channels, ("P6",), counts=True),
    Rule("P19", "bot-cycle", N_("Bots send their messages in cycles"), bots.cycles, ("P13", "P8"), counts=True),
    Rule("P20", "message-storage", N_("Messages are stored on disk"), data.stores_messages, ("P13", "P14")),
    Rule("P21", "clock-field", N_("Messages have a logical clock"), clocks.has_clock, ("P9",)),
    Rule("P22", "clock-send", N_("The logical clock increases with every message"), clocks.ticks, ("P21",)),
    Rule("P23", "clock-receive", N_("A received clock value is taken into account"), clocks.takes_maximum, ("P21",)),
    Rule("P24", "rank", N_("Each server gets its own rank from the reference"), servers.has_ranks, counts=True),
    Rule("P25", "list", N_("The reference lists the servers that are alive"), servers.keeps_list, ("P24", "P26")),
    Rule("P26", "heartbeat", N_("Servers send heartbeats"), servers.beats, ("P24",), counts=True),
    Rule("P27", "clock-sync", N_("Servers ask the coordinator for the time"), servers.asks_for_time, ("P3",),
         counts=True, last_kill=True),
    Rule("P28", "election", N_("The survivors elect a new coordinator"), servers.elects, ("P3", "P24", "P27", "P14"),
         counts=True, last_kill=True),
    Rule("P29", "announcement", N_("The coordinator is announced on 'servers'"), servers.announces,
         ("P28", "P3", "P24", "P27", "P14"), counts=True, last_kill=True),
    Rule("P30", "election", N_("There is one coordinator after the dead one returns"), servers.keeps_one_coordinator,
         ("P28", "P3", "P24", "P27", "P14"), last_kill=True),
    Rule("P31", "replication", N_("Every server stores every message"), data.replicates, ("P3", "P13", "P20")),
    Rule("P32", "replication", N_("A server that was down catches up"), data.catches_up, ("P31", "P3", "P13", "P20")),
    Rule("P33", "availability", N_("The bots go on when a server dies"), servers.stays_available, ("P3",), counts=True),
)  # fmt: skip
SYSTEM_RULES = {rule.number: rule for rule in RULES}


def rules_of(edition: Edition) -> list[Rule]:
    return [rule for rule in RULES if rule.demand in edition.demands and rule.unless not in edition.demands]
