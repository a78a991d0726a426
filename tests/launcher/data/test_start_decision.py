"""What a start does with a data folder, for every state that a folder can be in."""

import itertools
from pathlib import Path

import pytest

from coreto.core.take_over import FirstMachine
from coreto.launcher.data.lab_state import LabState
from coreto.launcher.data.start_decision import (
    CreateCluster,
    CreateFromCopy,
    FolderContents,
    JoinCluster,
    RefuseStart,
    ResumeServers,
    TakeOver,
    UpFlags,
    UsableServer,
    decide_server,
    decide_up,
)
from coreto.store.database import SERVER_REMEDY, DamagedFileError, StoreError
from coreto.store.server import BootstrapRecord
from coreto.wire.log import Config, Voter

PATH = Path("aula")
NAMES = ("s1", "s2", "s3")
FOUNDERS = Config(tuple(Voter(f"id-{name}", name) for name in NAMES))
ELSEWHERE = tuple(Voter(f"id-{name}", name, f"tcp://10.0.0.{name[-1]}:5610") for name in ("lab2", "lab3"))
VOTERS = {
    "here": FOUNDERS,
    "five": Config((*FOUNDERS.voters, *ELSEWHERE)),
    "one here": Config((FOUNDERS.voters[0], *ELSEWHERE)),
    "without s2": Config((FOUNDERS.voters[0], FOUNDERS.voters[2], *ELSEWHERE)),
}
SERVER_STATES = ("usable", "blank", "missing", "damaged", "newer")
PROBLEMS = {"damaged": DamagedFileError("It is damaged", SERVER_REMEDY), "newer": StoreError("It is newer.")}
ALONE = Config((Voter("id-lab2", "lab2"),))
SINGLES = {
    "none": None,
    "restored": UsableServer(BootstrapRecord("lab2", "id-lab2", "new", ALONE, 4), ALONE, has_log=True),
    "alone": UsableServer(BootstrapRecord("lab2", "id-lab2", "new", ALONE, 4), ALONE, was_started=True, has_log=True),
    "joined": UsableServer(BootstrapRecord("lab2", "id-lab2", "c", FOUNDERS, 4), VOTERS["five"], 9, True, True),
    **PROBLEMS,
}
LABS = ("never", "first machine", "took over")


def folder(states="missing missing missing", voters="here", lab="never", single="none", *, stream=False, log=True):
    """`states`: those of s1, s2 and s3. Without `log`, the usable servers have copied nothing yet."""
    servers = dict(zip(NAMES, states.split(), strict=True))
    usable = tuple(
        UsableServer(BootstrapRecord(name, f"id-{name}", "c", FOUNDERS, int(name[1])), VOTERS[voters], 9, log, log)
        for name, state in servers.items()
        if state == "usable"
    )
    remembered = LabState(FirstMachine("c", "10.0.0.1", 5555, 0, "", (1, "")), has_joined=lab == "took over")
    return FolderContents(
        PATH,
        usable=usable,
        unusable={name: PROBLEMS[state] for name, state in servers.items() if state in PROBLEMS},
        blank=tuple(name for name, state in servers.items() if state == "blank"),
        single=SINGLES[single],
        has_stream=stream,
        has_lab_files=lab != "never",
        lab=remembered if usable and lab != "never" else None,
    )


@pytest.fixture(scope="module")
def every_start():
    """Each state of a folder with each choice of flags, and its decision."""
    states = [" ".join(each) for each in itertools.product(SERVER_STATES, repeat=len(NAMES))]
    folders = [
        folder(*each, stream=stream) for *each, stream in itertools.product(states, VOTERS, LABS, ["none"], (0, 1))
    ]
    folders += [folder(each, "here", lab, single) for each, lab, single in itertools.product(states, LABS, SINGLES)]
    flags = [UpFlags(3), UpFlags(3, wants_stream=True), UpFlags(3, takes_over=True)]
    return [(contents, given, decide_up(contents, given)) for contents in folders for given in flags]


def test_new_cluster_is_created_only_if_the_folder_has_no_data_from_an_earlier_one(every_start):
    for contents, flags, decision in every_start:
        traces = (contents.usable, contents.unusable, contents.single, contents.has_stream, contents.has_lab_files)
        assert isinstance(decision, CreateCluster) == (not any(traces) and not flags.takes_over), (contents, flags)


def test_wiping_is_advised_only_if_a_majority_of_the_voters_keeps_its_data(every_start):
    advised = 0
    for contents, _flags, decision in every_start:
        said = " ".join([getattr(decision, "reason", ""), *getattr(decision, "warnings", ())])
        if "coreto reset s" in said:
            voters = {voter.name for voter in contents.usable[0].config.voters}
            gone = set(NAMES) - {bootstrap_record.name for bootstrap_record in contents.identities}
            if contents.lab and contents.lab.has_joined:  # the first voters never were in this folder
                gone &= {*contents.blank, *contents.unusable}
            assert 2 * len(voters - gone) > len(voters), contents
            advised += 1
        elif "coreto reset" in said:
            assert "if the cluster works without this server" in said
    assert advised


def test_new_server_never_replaces_a_file_or_shares_a_name_or_rank(every_start):
    for contents, _flags, decision in every_start:
        if isinstance(decision, ResumeServers):
            servers = [
                *decision.new_servers,
                *((bootstrap_record.name, bootstrap_record.rank) for bootstrap_record in contents.identities),
            ]
            names, ranks = zip(*servers, strict=True)
            assert contents.usable
            assert len(set(names)) == len(set(ranks)) == len(servers), contents
            assert set(names).isdisjoint([*contents.unusable, *(voter.name for voter in contents.voters_elsewhere)])


def test_every_startup_refusal_is_a_complete_sentence_without_placeholders(every_start):
    for reason in {decision.reason for _contents, _flags, decision in every_start if isinstance(decision, RefuseStart)}:
        assert reason.endswith(".")
        assert "{" not in reason
        assert "_" not in reason, "a key of `error_sentences` is shown if one of its values is missing"


@pytest.mark.parametrize(
    ("contents", "plain", "taking_over"),
    [
        (folder(), CreateCluster(), TakeOver()),
        (folder("blank blank blank"), CreateCluster(), TakeOver()),
        (folder("usable usable usable"), ResumeServers(), TakeOver()),
        (folder("usable missing usable"), ResumeServers((("s2", 2),)), TakeOver()),
        (folder("usable blank blank", "five", "first machine"), ResumeServers((("s2", 2), ("s3", 3))), TakeOver()),
        (
            folder("usable blank blank", lab="first machine", log=False),
            ResumeServers((("s2", 2), ("s3", 3))),
            TakeOver(),
        ),
        (folder("usable blank missing"), "The data for s2, s3 is missing", TakeOver()),
        (folder("usable damaged damaged"), "do not wipe any", TakeOver()),
        (folder("blank missing missing", lab="took over"), "--take-over HOST", TakeOver()),
        (folder(lab="first machine"), "--take-over HOST", TakeOver()),
        (folder("damaged missing missing", lab="first machine"), "--take-over HOST", TakeOver()),
        (folder("newer missing missing", lab="first machine"), "It is newer.", TakeOver()),
        (folder("damaged damaged damaged"), "restore the newest backup", "restore the newest backup"),
        (folder("blank blank blank", stream=True), "may still hold messages", "may still hold messages"),
        (folder(single="restored"), CreateFromCopy(), "coreto server"),
        (folder(single="alone"), "coreto server", "coreto server"),
        (folder(lab="first machine", single="joined"), "coreto server", "coreto server"),
        (folder(single="newer"), "It is newer.", "It is newer."),
    ],
)
def test_up_command_takes_the_expected_action_for_each_data_folder_state(contents, plain, taking_over):
    for flags, expected in ((UpFlags(3), plain), (UpFlags(3, takes_over=True), taking_over)):
        decision = decide_up(contents, flags)
        assert expected in decision.reason if isinstance(expected, str) else decision == expected


@pytest.mark.parametrize("lab", LABS)
def test_startup_error_does_not_suggest_replacing_a_database_in_a_newer_format(lab):
    assert decide_up(folder("damaged newer missing", lab=lab), UpFlags(3)) == RefuseStart("It is newer.")


def test_stale_voter_list_on_one_server_does_not_block_a_lab_from_starting():
    """s2 stopped when it lost its vote. If s3 lost its own later, the two voters elsewhere are a majority."""
    decision = decide_up(folder("damaged usable blank", "without s2", "first machine"), UpFlags(3))
    assert decision.new_servers == (("s3", 3),)
    assert "if the cluster works without this server" in decision.warnings[0]


def test_existing_disk_log_cannot_be_switched_to_nats_by_a_startup_flag():
    flags = UpFlags(3, wants_stream=True)
    assert decide_up(folder("usable usable usable", log=False), flags) == ResumeServers()
    assert decide_up(folder("usable usable usable", stream=True), flags) == ResumeServers()
    assert "coreto move-log" in decide_up(folder("usable usable usable"), flags).reason


@pytest.mark.parametrize(
    ("contents", "expected"),
    [
        (folder("usable usable usable", lab="first machine"), False),
        (folder("usable usable usable", "five", "first machine"), True),
        (folder("usable missing missing", lab="took over"), True),
        (folder("usable blank blank", lab="first machine", log=False), True),
    ],
)
def test_start_opens_the_network_only_if_voters_may_be_on_other_machines(contents, expected):
    assert contents.needs_other_machines == expected


@pytest.mark.parametrize(
    ("single", "name", "genesis", "expected"),
    [
        ("none", "lab2", 0, JoinCluster()),
        ("none", "lab2", 3, CreateCluster()),
        ("joined", "lab2", 0, ResumeServers()),
        ("alone", "lab2", 1, ResumeServers()),
        ("joined", "lab9", 0, "--name lab2"),
        ("joined", "lab2", 3, "leave out --genesis"),
        ("alone", "lab2", 3, "leave out --genesis"),
        ("damaged", "lab2", 0, "if the cluster works without this server"),
        ("newer", "lab2", 1, "It is newer."),
    ],
)
def test_single_server_founds_a_cluster_only_in_an_empty_folder_with_genesis(single, name, genesis, expected):
    decision = decide_server(folder(single=single), name, genesis)
    assert expected in decision.reason if isinstance(expected, str) else decision == expected
