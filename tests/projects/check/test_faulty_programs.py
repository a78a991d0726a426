"""Programs that were written for a compose file and break one requirement: that requirement is named, and no other."""

import tomllib

import pytest

from coreto.projects.check.editions import read_edition
from tests.projects.check.students import BOT, CLIENT, FURTHER, SLOW, Student, checks_of, require_enclosure, story
from tests.support.variants import marked

pytestmark = SLOW

FAULTY = (
    Student("server", "no-heartbeats", {"S7": "heartbeat"}, "S2 S7 S8"),
    Student("server", "wrong-sign", {"S8": "clock-sync"}, "S8"),
    Student("server", "never-asks-the-time", {"S8": "clock-sync"}, "S7 S8"),
    Student("server", "asks-the-reference", {"S8": "clock-sync"}, "S7 S8"),
    Student("server", "everybody-coordinates", {"S9": "election"}, "S7 S9"),
    Student("server", "replicates-no-messages", {"S11": "replication"}, "S10 S11"),
    Student("server", "forgets-messages", {"S10": "message-storage"}, "S5 S10"),
    Student("server", "wants-name", {"S2": "envelope"}, "S1 S2 S3 S4 S5 S10"),
    Student("server", "refuses-with-error", {"S2": "publish"}, "S2 S4 S5"),
    Student("server", "json", {"S2": "format"}, "S1 S2 S3 S4 S10"),
    Student("server", "shared-volume", {"S11": "own-files"}, "S11", edition="2026"),
    Student("server", "", {"S11": "availability"}, "S11", edition="2026"),
    Student("client", "from-and-to", {"C2": "envelope"}, CLIENT),
    Student("client", "creates-with-name", {"C2": "envelope"}, CLIENT),
    Student("client", "wants-success", {"C17": "envelope"}, CLIENT),
    Student("client", "wants-sucesso", {"C17": "envelope"}, CLIENT),
    Student("client", "prints-bytes", {"C10": "format"}, CLIENT),
    Student("client", "reads-json", {"C10": "format"}, CLIENT),
    Student("client", "reads-json deaf-at-second-start", {"C10": "format"}, CLIENT),
    Student("client", "json", {"C1": "format"}, CLIENT),
    Student("client", "bot crashes-on-list", {"C17": "envelope"}, BOT),
    Student("client", "bot creates-without-clock", {"C3": "clock-field"}, BOT),
    Student("client", "bot ignores-published-clock", {"C7": "clock-receive"}, BOT),
    Student("client", "bot ignores-created-clock ignores-published-clock", {"C6": "clock-receive"}, "C6"),
    Student("client", "bot one-channel", {"C16": "bot-cycle"}, BOT),
    Student("client", "bot ends", {"C16": "bot-cycle"}, BOT),
    Student("reference", "lists-twice", {"R2": "list"}),
)
"""`expected` has the requirement that each rule must name."""
PROPOSALS = {
    "wants-name": ("requests", "keys", {"name": "channel"}),
    "wants-success": ("replies", "success", "success"),
    "wants-sucesso": ("replies", "status", {"OK": "sucesso"}),
    "reads-json": ("publications", "format", "json"),
}
IN_CI = (
    "server-wants-name-2025-None",
    "server-wrong-sign-2025-None",
    "client-wants-sucesso-2025-None",
    "client-json-2025-None",
    "reference-lists-twice-2025-None",
)


@pytest.fixture(scope="module")
def checks(request):
    require_enclosure()
    yield from checks_of(request, Student.check)


@pytest.mark.parametrize("case", marked(FAULTY, FURTHER, but=IN_CI), ids=str)
def test_program_with_one_defect_fails_exactly_that_requirement(checks, case):
    report, edition = checks[str(case)].result(), read_edition(case.edition)
    wrong = {verdict.rule: verdict.requirement for verdict in report.verdicts if verdict.result == "wrong"}
    assert wrong == {rule: edition.cite(requirement) for rule, requirement in case.expected.items()}, story(report)
    if case.habits in PROPOSALS:
        table, key, value = PROPOSALS[case.habits]
        assert tomllib.loads(report.dialect)[table][key] == value
        assert not report.count("not reached") + report.count("no verdict"), story(
            report
        )  # the checker went on in that dialect
