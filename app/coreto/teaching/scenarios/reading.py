"""Reads a scenario from a TOML file, or reports all its errors with their lines."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import msgspec

from coreto.core.settings import Settings
from coreto.teaching.scenarios import model, patterns
from coreto.teaching.scenarios.command_runner import NAMES, CommandRunner, named, names_of, unknown_names
from coreto.teaching.scenarios.model import FORMAT, Scenario
from coreto.teaching.scenarios.rules import ALWAYS, RULES
from coreto.teaching.scenarios.workload import BARE
from coreto.texts import _
from coreto.texts.toml_file import Problem, TomlError, TomlFile, read_toml_file
from coreto.texts.toml_shape import Difference, differences, suggestion_for
from coreto.texts.toml_text import Key
from coreto.views.picture.event_selection import AROUND, CATEGORIES
from coreto.views.picture.panels import PANELS
from coreto.wire.names import clean_channel
from coreto.wire.refusal import RefusalError

FILE_BYTES_MAX = 100_000
"""Maximum size of a scenario file."""
SUFFIX = ".toml"
ROLES = ("reference", "proxy", "broker", "view-text")
"""The roles of a scenario's cluster, besides the servers."""
DIAGRAM_ONLY = ("lanes", "kinds", "channel", "most")
"""Keys of a picture that have no effect on plots."""
_OURS = Path(__file__).parent / "builtin"

ScenarioError = TomlError


def names() -> list[str]:
    """Return the names of the built-in scenarios, sorted."""
    return sorted(file.stem for file in _OURS.glob(f"*{SUFFIX}"))


def built_in() -> dict[str, Scenario]:
    """Return every built-in scenario, with its name as the key. The commands in the scenarios are not checked."""
    return {name: msgspec.convert(_file(name).values, Scenario) for name in names()}


def read(wanted: str, runner: CommandRunner) -> Scenario:
    """Read a scenario. `wanted`: the name of a built-in scenario, or the path of a file. Raise `ScenarioError` if the
    scenario has errors."""
    return _checked(_file(wanted), runner)


def parsed(text: str, file: object, runner: CommandRunner) -> Scenario:
    """Parse the contents of a scenario file; raise `ScenarioError` if it has errors."""
    return _checked(TomlFile(text, file), runner)


def _checked(file: TomlFile, runner: CommandRunner) -> Scenario:
    scenario = file.convert(Scenario)
    file.refuse(_mistakes(scenario, runner))
    return scenario


def _file(wanted: str) -> TomlFile:
    """Read a scenario file. A name without a slash and without `.toml` means a built-in scenario, if there is one."""
    if wanted in names():
        return read_toml_file(_OURS / f"{wanted}{SUFFIX}", FILE_BYTES_MAX, name=wanted)
    if wanted.endswith(SUFFIX) or Path(wanted).name != wanted or os.path.isfile(wanted):  # noqa: PTH113 -- never raises
        return read_toml_file(Path(wanted), FILE_BYTES_MAX, name=wanted)
    what = _("There is no scenario {name}: {near}", name=wanted, near=suggestion_for(wanted, names()))
    raise ScenarioError(wanted, [Problem(1, "", what)])


# Errors in files whose keys and types are right.


def _mistakes(scenario: Scenario, runner: CommandRunner) -> Iterator[Difference]:
    if scenario.scenario != FORMAT:
        yield ("scenario",), _("this program reads only format {known}", known=FORMAT)
    yield from _numbers(scenario)
    if not 1 <= scenario.cluster.servers <= model.SERVERS_MAX:
        return  # the other checks list the servers
    yield from _settings(scenario)
    yield from _channels(scenario)
    yield from _texts(scenario)
    yield from _steps(scenario, runner)
    yield from _expected(scenario)
    yield from _picture(scenario)


def _numbers(scenario: Scenario) -> Iterator[Difference]:
    cluster, work = scenario.cluster, scenario.workload
    limits: list[tuple[Key, float, float, float]] = [
        (("cluster", "servers"), cluster.servers, 1, model.SERVERS_MAX),
        (("workload", "writers"), work.writers, 1, model.WRITERS_MAX),
        (("workload", "readers"), work.readers, 0, model.READERS_MAX),
        (("workload", "listeners"), work.listeners, 0, model.LISTENERS_MAX),
        (("workload", "late"), work.late, 0, model.LISTENERS_MAX),
        (("workload", "rate"), work.rate, 1, model.RATE_MAX),
        (("steps",), len(scenario.steps), 0, model.STEPS_MAX),
        (("picture", "before"), scenario.picture.before, 0, model.DEADLINE_MAX),
        (("picture", "after"), scenario.picture.after, 0, model.DEADLINE_MAX),
        (("picture", "most"), scenario.picture.most, 1, model.DRAWN_MAX),
        (("expect", "clocks_within"), scenario.expect.clocks_within, 0, model.DEADLINE_MAX),
    ]
    for number, step in enumerate(scenario.steps):
        limits.append((("steps", number, "seconds"), step.seconds, 0, model.DEADLINE_MAX))
        limits.append((("steps", number, "deadline"), step.deadline, 1, model.DEADLINE_MAX))
        limits.append((("steps", number, "acknowledged"), step.acknowledged, 0, float(10**6)))
    for key, value, low, high in limits:
        if not low <= value <= high:
            yield (
                key,
                _("{value} is not between {low} and {high}", value=f"{value:g}", low=f"{low:g}", high=f"{high:g}"),
            )


def _settings(scenario: Scenario) -> Iterator[Difference]:
    if scenario.cluster.processes and scenario.cluster.settings:
        yield (
            ("cluster", "settings"),
            _("with `processes = true`, the programs of the cluster always have the default settings"),
        )
    known = {field.name: field for field in msgspec.structs.fields(Settings)}
    for name, value in scenario.cluster.settings.items():
        key = ("cluster", "settings", name)
        if name not in known:
            yield key, _("there is no such setting: {near}", near=suggestion_for(name, list(known)))
        elif type(known[name].default) not in (int, float, bool):
            yield key, _("this setting cannot be changed here")
        else:
            yield from differences(value, type(known[name].default), key)


def _channels(scenario: Scenario) -> Iterator[Difference]:
    work = scenario.workload
    for number, channel in enumerate(work.channels):
        try:
            fits = clean_channel(channel) == channel
        except RefusalError:
            fits = False
        if not fits:
            yield ("workload", "channels", number), _("'{channel}' is not a channel name", channel=channel)
    if not work.channels:
        yield ("workload", "channels"), _("there should be at least one channel")
    for number, channel in enumerate(work.listened):
        if channel not in work.channels:
            what = _(
                "no client writes in the channel {channel}: {near}",
                channel=channel,
                near=suggestion_for(channel, work.channels),
            )
            yield ("workload", "listened", number), what


def _texts(scenario: Scenario) -> Iterator[Difference]:
    """One language is enough. A list that is written in both has the same length in both."""
    for name in ("title", "explanation", "watch", "questions"):
        if not getattr(scenario, name).in_language("en"):
            yield (name,), _("write this in at least one language, as `pt` or as `en`")
    for name in ("watch", "questions", "answers"):
        texts = getattr(scenario, name)
        if texts.pt and texts.en and len(texts.pt) != len(texts.en):
            yield (name,), _("both languages need the same number of texts")
            return
    if len(scenario.answers.in_language("en")) not in (0, len(scenario.questions.in_language("en"))):
        yield ("answers",), _("each question needs one answer")


def _steps(scenario: Scenario, runner: CommandRunner) -> Iterator[Difference]:
    known = names_of(scenario.servers, scenario.servers[-1])
    roles = (*ROLES, *scenario.servers)
    for number, step in enumerate(scenario.steps):
        if step.event:
            yield from patterns.mistakes(step.event, ("steps", number, "event"), counted=False)
            yield from _braces(step.event.values(), ("steps", number, "event"))
        for place, line in enumerate(step.do):
            key: Key = ("steps", number, "do", place)
            yield from _braces([line], key)
            if not unknown_names(line) and (what := runner.check(named(line, known), roles)):
                yield key, what


def _braces(values: Iterable[Any], key: Key) -> Iterator[Difference]:
    for value in values:
        for name in unknown_names(value) if isinstance(value, str) else ():
            yield key, _("there is no placeholder {name}: {near}", name=f"{{{name}}}", near=suggestion_for(name, NAMES))


def _expected(scenario: Scenario) -> Iterator[Difference]:
    expect = scenario.expect
    for key, rules in (("hold", expect.hold), ("break", expect.broken)):
        for number, rule in enumerate(rules):
            if rule not in RULES:
                yield (
                    ("expect", key, number),
                    _("there is no rule {rule}: {near}", rule=rule, near=suggestion_for(rule, list(RULES))),
                )
            elif key == "break" and rule in ALWAYS:
                yield ("expect", key, number), _("a scenario cannot expect {rule} to be broken", rule=rule)
    for key, wanted in (("happen", expect.happen), ("never", expect.never)):
        for number, pattern in enumerate(wanted):
            yield from patterns.mistakes(pattern, ("expect", key, number), counted=key == "happen")
            yield from _braces(pattern.values(), ("expect", key, number))


def _picture(scenario: Scenario) -> Iterator[Difference]:
    part = scenario.picture
    kinds = [*CATEGORIES, *(kind for sort in CATEGORIES.values() for kind in sort)]
    lanes = [*ROLES, "clients", *scenario.servers, *_listeners(scenario), *(f"{{{name}}}" for name in NAMES)]
    for key, words, known in (
        ("plots", part.plots, PANELS),
        ("kinds", part.kinds, kinds),
        ("lanes", part.lanes, lanes),
    ):
        for number, word in enumerate(words):
            if word not in known:
                yield (
                    ("picture", key, number),
                    _("there is no {word}: {near}", word=word, near=suggestion_for(word, known)),
                )
    if part.around and part.around not in AROUND:
        yield (
            ("picture", "around"),
            _("there is no {word}: {near}", word=part.around, near=suggestion_for(part.around, AROUND)),
        )
    for key, pattern in (("from", part.begin), ("to", part.end)):
        if pattern and part.around:
            yield ("picture", key), _("`around` already sets the start and end of the picture: remove this key")
        elif pattern:
            yield from patterns.mistakes(pattern, ("picture", key), counted=False)
            yield from _braces(pattern.values(), ("picture", key))
    for key in DIAGRAM_ONLY if part.plots else ():
        if getattr(part, key) != getattr(model.PicturePart(), key):
            yield ("picture", key), _("this setting is only for diagrams, but the scenario draws plots")


def _listeners(scenario: Scenario) -> Iterator[str]:
    for number in range(min(scenario.workload.listeners + scenario.workload.late, 2 * model.LISTENERS_MAX)):
        yield from (f"listener-{number + 1}", f"listener-{number + 1}{BARE}")
