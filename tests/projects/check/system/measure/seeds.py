"""Makes a system from a seed, checks it, and compares the verdicts with what was planted."""

import importlib
import pkgutil
import random
from functools import cache
from typing import NamedTuple
from unittest import mock

import msgspec

from coreto.projects.check.editions import Numbers, read_edition
from coreto.projects.check.system.record import Recording
from coreto.projects.check.system.report import judge
from coreto.projects.check.system.steps import SystemSteps
from tests.projects.check.system.measure import codec, programs, sets
from tests.projects.check.system.measure.variation import DISGUISES, REMOVALS, Variation
from tests.projects.check.system.measure.world import World

for _module in pkgutil.iter_modules(sets.__path__):
    importlib.import_module(f"{sets.__name__}.{_module.name}")

PART_OF_2025 = {1: 1, 2: 2, 3: 4, 4: 4, 5: 5}
"""The part of the 2025 assignment that has the requirements of a part of 2026."""
OPEN = ("no verdict", "not reached")


class Case(NamedTuple):
    seed: int
    edition: str
    part: int
    servers: int
    disguises: tuple
    removal: Variation | None = None
    way: str = "all"

    def __str__(self):
        removed = f"{self.removal.name} ({self.way})" if self.removal else "correct"
        disguises = " ".join(one.name for one in self.disguises)
        return f"seed {self.seed}: {self.edition} part {self.part}, {self.servers} servers, {removed}; {disguises}"


def case_of(seed, source="first"):
    """The removals take turns. Most hand-ins end at the part of their removal, which also saves time."""
    chance = random.Random(seed)
    removals = [one for one in REMOVALS if one.source == source]
    removal = removals[(seed - seed // 4) % len(removals)] if seed % 4 and removals else None
    editions = removal.editions if removal else ("2025", "2026")
    edition = editions[0] if len(editions) == 1 else "2025" if chance.random() < 0.15 else "2026"
    part = (5 if chance.random() < 0.1 else removal.part) if removal else chance.choice((1, 2, 3, 4, 4, 5, 5))
    known = [
        one for one in DISGUISES if one.source in ("first", source) and edition in one.editions and one.part <= part
    ]
    if edition == "2025" and len(editions) > 1:
        part = PART_OF_2025[part]
    chosen = [removal] if removal else []
    groups = sorted({one.group for one in known})
    for group in chance.sample(groups, len(groups)):
        members = [one for one in known if one.group == group]
        one = chance.choice(members)
        if chance.random() < min(0.8, 0.1 + 0.15 * len(members)) and not any(_clash(one, other) for other in chosen):
            chosen.append(one)
    servers = max(3 if edition == "2025" or chance.random() < 0.25 else 2, removal.servers if removal else 0)
    way = chance.choice(removal.ways) if removal else "all"
    return Case(seed, edition, part, servers, tuple(one for one in chosen if one is not removal), removal, way)


def named(*names, edition="2026", part=None, servers=2, way="all", seed=0):
    """Return the case with the variations of these names."""
    removal = next((one for one in REMOVALS if one.name in names), None)
    disguises = tuple(one for one in DISGUISES if one.name in names)
    assert len(disguises) + bool(removal) == len(names)
    return Case(seed, edition, part or (removal.part if removal else 5), servers, disguises, removal, way)


def planted(mixins, part, *disguises):
    """Return a case with a variation that is in no set."""
    return Case(0, "2026", part, 2, (Variation(mixins), *named(*disguises).disguises))


def _clash(one, other):
    return not {one.name, one.group}.isdisjoint(other.without) or not {other.name, other.group}.isdisjoint(one.without)


@cache
def small_edition(name, part):
    edition = read_edition(name, part)
    small = {"burst": programs.BURST, "sync_messages": programs.SYNC, "heartbeat_messages": programs.HEARTBEAT,
             "pause_seconds": programs.PAUSE}  # fmt: skip
    numbers = {key: value and small.get(key, value) for key, value in msgspec.structs.asdict(edition.numbers).items()}
    return msgspec.structs.replace(edition, numbers=Numbers(**numbers))


def _mixed(base, variations, *kinds, between=()):
    mixins = [vars(one.mixins)[kind] for one in variations for kind in kinds if kind in vars(one.mixins)]
    return type(base.__name__, (*mixins, *between, base), {})


def recording_of(case):
    """Run the steps of the checker on a system."""
    chance, edition = random.Random(case.seed), small_edition(case.edition, case.part)
    everything = [*([case.removal] if case.removal else []), *case.disguises]
    is_old = case.edition == "2025"
    between = (codec.Envelope, *[codec.Json] * (case.part < 3)) if is_old else ()
    world_class = _mixed(World, everything, "World")
    if hasattr(edition, "with_members") and (members := getattr(world_class, "members", 1)):
        edition = edition.with_members(members)
    place = chance.randrange(6)

    @cache
    def classes(name):
        servers = world_class.server_names(None, case.servers)
        kind, alike = ("Server", servers) if name in servers else ("Bot", world_class.bots)
        kind = "Reference" if name == "reference" else kind
        is_hit = case.way != "one" or kind == "Reference" or name == alike[place % len(alike)]
        whole, broken = (_mixed(getattr(programs, kind), one, kind, "Program") for one in (case.disguises, everything))
        return broken if is_hit and case.way != "late" else whole, broken if is_hit else whole

    world = world_class(
        edition, chance, case.servers, _mixed(codec.Codec, everything, "Codec", between=between)(chance), classes
    )
    SystemSteps(world, world.recording, lambda _step: None).run()
    world.flush()
    world.recording.finish()
    return world.recording


def report_of(recording):
    """Judge a record without reading its packets a second time."""
    with mock.patch.object(Recording, "replay", return_value=recording):
        return judge(recording.record)


def outcomes(case, results):
    """Yield a rule and what became of it: false wrong, false ok, found, missed, verdict, or no verdict."""
    removal = case.removal
    for rule, result in results.items():
        if removal and rule in removal.breaks:
            yield from [(rule, "false ok")] if result == "ok" else ()
        elif result == "wrong" and not (removal and rule in removal.also):
            yield rule, "false wrong"
        elif not removal:
            yield rule, "no verdict" if result in OPEN else "verdict"
    if removal:
        yield (
            removal.breaks[0],
            "found" if any(results.get(rule) in removal.found for rule in removal.breaks) else "missed",
        )
