"""A small class whose results are written here, so that no check has to run."""

from coreto.projects.check.classes import class_check as folder
from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.rules.catalogue import EVERY_RULE
from coreto.projects.check.rules.rule import Verdict
from coreto.projects.check.rules.system.catalogue import SYSTEM_RULES
from coreto.projects.check.system.report import SystemReport
from coreto.projects.check.system.stops import UnplannedStop

HOSTILE = '=<img src=x onerror="document.title=1">&#?/'
RULES = len(SYSTEM_RULES)


def group(name, **results):
    verdicts = tuple(
        Verdict(rule=rule, result=results.get(rule, "ok"), title=EVERY_RULE[rule].title, cause=f"Seen: {name}.")
        for rule in SYSTEM_RULES
    )
    stops = (UnplannedStop(61.0, "bot", "bot exited with status 1.", (name,)),)
    system = SystemReport(edition="2026", verdicts=verdicts, stops=stops)
    return GroupResults(name, system=system, page=f"{folder.folder_name(name)}/{folder.PAGE}")


def small_class():
    return [
        group("ana", P23="wrong", P32="fragile"),
        group("bia", P27="wrong", P28="not reached", P29="not reached", P25="no verdict"),
        group(HOSTILE, P30="no verdict"),
        GroupResults("void", notes=("There is no compose file.",)),
    ]


def saved(out, groups):
    """Return a folder of results, as a check of these groups leaves it."""
    folder.prepare_results(out)
    for one in groups:
        (out / one.page).parent.mkdir(exist_ok=True)
    folder.save_class(out, groups)
    return out
