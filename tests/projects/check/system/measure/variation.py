'''How to write a disguise or a removal.

Either is a class with a docstring. Its inner classes `Server`, `Bot`, `Reference`, `Program` (all three) and `Codec`
are mixed into those of `programs.py` and `codec.py`, and can call `super()`. `World` is mixed into the simulated
network of `world.py`: its attributes choose sockets, ports, volumes and containers.

    @disguise(group="heartbeat", part=3)
    class ListInHeartbeat:
        """The reply to a heartbeat has the list."""

        class Reference:
            def on_heartbeat(self, request):
                return super().on_heartbeat(request) | self.on_list(request)

    @removal("P26", part=3, also="P25", ways="all one late")
    class NoHeartbeat:
        """Servers send no heartbeat."""

        class Server:
            def heartbeat(self):
                pass

`coreto check list` names the rules.
'''

from typing import NamedTuple

DISGUISES, REMOVALS = [], []


class Variation(NamedTuple):
    mixins: type
    group: str = ""
    """A seed has at most one disguise of a group."""
    part: int = 1
    """The first part of the 2026 assignment in which it matters; for edition 2025 alone, the part of that edition."""
    editions: tuple = ("2025", "2026")
    without: tuple = ()
    """Groups and names of disguises that it cannot be combined with."""
    breaks: tuple = ()
    also: tuple = ()
    ways: tuple = ()
    found: tuple = ()
    servers: int = 2

    @property
    def name(self):
        return self.mixins.__name__

    @property
    def source(self):
        return self.mixins.__module__.rpartition(".")[2]


def disguise(*, group="", part=1, editions="2025 2026", without=""):
    def register(mixins):
        DISGUISES.append(Variation(mixins, group or mixins.__name__, part, (*editions.split(),), (*without.split(),)))
        return mixins

    return register


def removal(breaks, *, part, also="", ways="all", found="wrong", editions="2025 2026", without="", servers=2):
    """`breaks`: the rules that must not be `ok`. `also`: rules that the removal may break as well. `ways`: any of
    `all`, `one` (one server or one bot) and `late` (after some requests). `found`: the results that count as found.
    `servers`: how many it takes."""

    def register(mixins):
        words = [(*text.split(),) for text in (editions, without, breaks, also, ways, found)]
        REMOVALS.append(Variation(mixins, "", part, *words, servers))
        return mixins

    return register
