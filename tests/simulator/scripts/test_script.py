"""The language of protocol scripts: commands, output and errors."""

from pathlib import Path

import pytest

from coreto.simulator.scripts.commands import COMMANDS
from coreto.simulator.scripts.expectations import ExpectationError
from coreto.simulator.scripts.script import ScriptError
from tests.simulator.scripts.script_texts import run_script

PAGE = Path(__file__).parents[3] / "docs/design/scripts.md"


def shown(text: str) -> list[str]:
    """Return the output of the last command of a script."""
    return run_script(text).rstrip("\n").rpartition("----\n")[2].splitlines()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("stage 3\nwait s1", "line 2: there is no command `wait`"),
        ("# nothing yet\nrun 1", "line 2: a script must begin with `stage` or `genesis`"),
        ("stage", "line 1: enter how many servers you want"),
        ("stage 0", "line 1: enter how many servers you want"),
        ("stage 3 loud", "line 1: enter how many servers you want"),
        ("stage many", "line 1: `many` is not a number"),
        ("stage 3\ncrash s4", "line 2: there is no server `s4`"),
        ("stage 3\ncrash", "line 2: name at least one server"),
        ("stage 3\ncrash s1\ncrash s1", "line 3: s1 is down"),
        ("stage 3\nrestart s1", "line 2: s1 is running"),
        ("stage 3\ncrash s1\nelect s1", "line 3: s1 is down"),
        ("stage 3\npause s1\nsync s1", "line 3: s1 is paused"),
        ("stage 3\nrun nan", "line 2: nan is not between"),
        ("stage 3\nrun -1", "line 2: -1 is not between"),
        ("stage 3\nrun", "line 2: this command takes one argument (run SECONDS)"),
        ("stage 3\ndeliver s1 s9", "line 2: there is no `s9` here"),
        ("stage 3\ndeliver s1 s2 letter", "line 2: unknown message type `letter`"),
        ("stage 3\ndeliver s1 s2 append 1 2", "line 2: too many arguments"),
        ("stage 3\npartition s1 s2", "line 2: name at least two groups"),
        ("stage 3\npartition s1 |", "line 2: a group is empty: write at least one name in it"),
        ("stage 3\nlogin ana", "line 2: there is no broker"),
        ("stage 3\nread ana geral", "line 2: there is no broker"),
        ("stage 3\nsubscribe ana geral", "line 2: there is no broker"),
        ("stage 3\npublish ana geral at s1", "line 2: wrong number of arguments"),
        ("stage 3\nrank s1 0", "line 2: ranks begin at 1"),
        ("stage 3\nforge s1 s2 append epoch=high", "line 2: I can't read `high` as an epoch"),
        ("stage 3\nforge s1 s2 append colour=1", "line 2: this message has the fields"),
        ("stage 3\nforge s1 s2 append", "line 2: Object missing required field `epoch`"),
        ("stage 3\nexpect s1", "line 2: write a name and its expected state, for example: expect s1 follower"),
        ("stage 3\nexpect s1 happy", "line 2: choose one of these: log"),
        ("stage 3\nexpect ana ok", "line 2: no client named `ana` has sent a request"),
        ("stage 3\nheal all", "line 2: this command takes no arguments"),
        ("stage 3\nerase s1", "line 2: s1 is running"),
        ("stage 3\ncopy s1\nput back s1", "line 3: s1 is running"),
        ("stage 3\ncrash s1\nput back s1", "line 3: there is no copy of s1's folder"),
        ("stage 3\ncrash s1\nput away s1", "line 3: write `put back NAME`"),
        ("stage 3\ndamage s1 7", "line 2: entry 7 is not on s1's disk"),
        ("stage 3\ndamage s1 7 twice", "line 2: this command takes a server and an index"),
        ("stage 3\nrun 1\ncrash s1\ndamage s1 1\nrestart s1\nelect s1", "line 6: s1 is damaged"),
        ("stage 3\ngarble s9", "line 2: there is no server `s9`"),
        ("stage 3\nadd s3", "line 2: the name `s3` is already in use"),
        ("genesis s1 | s2\nadd s3", "line 2: this command needs a single cluster"),
        ("stage 3\npromote s4", "line 2: it is not clear which server is the coordinator"),
        ("stage 3\nremove s1 at s9", "line 2: there is no server `s9`"),
        ("stage 3\nfill s1", "line 2: this command takes two arguments (fill SERVER COUNT)"),
        ('stage 3\npropose s1 "x', "line 2: a quote is not closed"),
        ("stage 3\nrepeat 0\n  run 1", "line 2: repeat NUMBER"),
        ("stage 3\n  run 1", "line 2: only the commands under `repeat` may be indented"),
        ("----\nsomething", "line 1: `----` must follow a command"),
    ],
)
def test_syntax_error_in_a_script_gives_line_and_reason(text, message):
    with pytest.raises(ScriptError) as caught:
        run_script(text)
    assert str(caught.value).startswith(message)


def test_rendering_a_script_keeps_its_commands_and_comments():
    text = "# why\n\nstage 3 silent\n----\nold output\nmore of it\n\n# then\nshow s1\n----\n{}\n\ncrash s1\n"
    now = "s1 is follower, promised 0, log empty, disk 0, commit 0"
    assert run_script(text.format("old")) == text.format(now).replace("----\nold output\nmore of it\n", "")


def test_script_produces_the_same_output_when_it_is_run_again():
    once = run_script("stage 3\nrun 1\npropose s3 x\nshow links\nrun 1\nshow all")
    assert "x: login ok, index 3" in once
    assert run_script(once) == once


def test_simulator_script_delivers_no_messages_until_told_to():
    assert shown("stage 1 silent\nshow s1") == ["s1 is follower, promised 0, log empty, disk 0, commit 0"]
    asked = shown("stage 3\nshow links")
    assert len(asked) == 6
    assert all("call rank" in line for line in asked)


def test_error_for_a_failed_expectation_gives_the_line_number():
    with pytest.raises(ExpectationError) as caught:
        run_script("stage 3\nrun 1\nexpect coordinator s1")
    assert str(caught.value) == "coordinators: s3"
    assert caught.value.__notes__ == ["line 3: expect coordinator s1"]


def test_repeat_command_replaces_the_percent_sign_with_the_number_of_the_repetition():
    text = "stage 1 broker\nrun 1\nlogin ana\nchannel ana geral\nrepeat 3\n  publish ana geral m%\n  run 0.1\n"
    run_script(text + "read ana geral\nrun 1\nexpect ana ok reads m1 m2 m3")


@pytest.mark.parametrize("place", ["append 2", "append 1"])
def test_one_of_several_messages_can_be_delivered_alone(place):
    text = f"stage 3\nrun 1\npropose s3 x\nsync s3\npropose s3 y\ndrop s3 s2\ndeliver s3 s1 {place}"
    assert ("s1 sends s3 mismatch 1.s3, hint 1" in run_script(text)) == (place == "append 2")


def test_crash_loses_unsynced_writes():
    text = "stage 3\nrun 1\npropose s3 x\ndeliver s3 s1\n"
    assert shown(text + "crash s1\nshow s1") == ["s1 is down, disk 1"]
    assert shown(text + "crash s1 keep 1\nshow s1") == ["s1 is down, disk 3"]


def test_held_message_waits_while_others_arrive():
    text = "stage 3\nrun 1\nhold s3 s1\npropose s3 x\nrun 0.5\n"
    run_script(text + "expect s1 log noop\nexpect s2 log noop open x\nrelease\nrun 0.5\nexpect s1 log noop open x")


def test_cut_command_drops_messages_in_one_direction_only():
    text = "stage 3\ncut s3 s1\nrun 0.5\nexpect s1 log\nexpect s2 log noop\nheal\nrun 0.5\nexpect s1 log noop"
    run_script(text)


def test_client_session_repeats_requests_that_were_lost_when_the_broker_crashed():
    text = "stage 3 broker\nclient ana session\nrun 1\nhold s3 broker answers\nlogin ana\nlogin bia\nrun 0.2\n"
    text += "crash broker\nrestart broker\nrelease\nrun 2\n"
    run_script(text + "expect bia cut\nexpect ana ok\nmessage ana bia hi\nrun 0.1\nexpect ana ok\nexpect effects hi 1")


def test_server_of_higher_rank_takes_over_only_at_the_next_election_if_preemption_is_off():
    text = "stage 3 no-preempt\nrun 1\ncrash s3\nrun 3\nrestart s3\nrun 12\nexpect coordinator s2\n"
    run_script(text + "crash s2\nrun 3\nexpect coordinator s3")


def test_restart_all_command_starts_every_server_before_delivering_hello_messages():
    text = run_script("stage 3\nrun 1\ncrash all\ncut s1 s2\ncut s3 s2\nrestart all\n")
    assert "s3 starts a pre-vote: it has not heard from a coordinator" in text
    assert "s2 starts a pre-vote" not in text


def test_new_replica_has_the_old_name_and_a_new_id():
    run_script("stage 3\nrun 1\ncrash s1\nerase s1\nrestart s1\nrun 3\nelect s1\nrun 0.2\nexpect s1 promised 2.s1-2")


def test_server_halts_if_its_folder_was_replaced_by_an_older_copy():
    text = "stage 3\nrun 1\npropose s3 x\ncopy s1\nrun 0.1\ncrash s1\nput back s1\n"
    assert shown(text + "restart s1")[-1].startswith("s1 stops for good: This folder is an older copy")


def test_copied_disk_has_the_content_at_the_time_of_the_copy():
    text = "stage 3\nrun 1\npropose s3 x\ncopy s2\nrun 0.1\nexpect s2 disk 3\ncrash all\nput back s2\n"
    run_script(text + "expect s2 disk 1\nput back s2\nexpect s2 disk 1")


def test_damaged_row_is_found_when_the_server_starts_or_reads_it():
    text = "stage 3\nrun 1\npropose s3 x\nrun 0.1\ncrash s2\n"
    assert shown(text + "damage s2 2\nrestart s2")[0] == "s2 has lost entries 2 to 3, and asks the others for them"
    text += "restart s2\nrun 2\ndamage s2 2\nforge s1 s2 mend_ask after=1 upto=3\n"
    assert "s2 finds damage in entry 2, and restarts" in shown(text + "deliver s1 s2 mend_ask")
    run_script(text + "run 1\nexpect s2 follower\nexpect s2 disk 3")


def test_membership_command_prints_the_voters_or_the_refusal():
    text = "stage 3\nrun 1\nadd s4\nrun 1\n"
    assert shown(text + "members s3") == ["operator: members ok, voters s1 s2 s3, learners s4"]
    assert shown(text + "promote s9") == ["operator: promote bad_request, learner_unknown"]
    assert shown(text + "promote s4 at s1") == ["operator: promote bad_request, not_coordinator"]


def test_script_fill_command_appends_entries_without_printing_them():
    assert run_script("stage 3\nrun 1\nfill s3 30\nrun 1\nexpect s1 commit 32").count("u1") == 0


def test_every_command_is_documented():
    page = PAGE.read_text("utf-8").replace("\\|", "|")  # in the form of the tables
    undocumented = [name for name, (_, usage) in COMMANDS.items() if f"`{usage}`" not in page]
    assert not undocumented
