"""The scenarios judge a log in a stream of real NATS servers by the same rules."""

import pytest

from coreto.cli.teaching.scenario import PromptRunner
from coreto.journal.sink import nowhere
from coreto.launcher.jetstream.nats import OWN
from coreto.teaching.scenarios.reading import read
from coreto.teaching.scenarios.run import RunOptions, run_scenario
from tests.support.tools import needs
from tests.support.variants import marked


@needs("nats-server")
@pytest.mark.parametrize(
    "name",
    marked(
        ["coordinator-killed", "split-brain", "blank-disk"],
        pytest.mark.nightly("a further scenario on NATS"),
        but=["coordinator-killed"],
    ),
)
def test_scenario_passes_with_the_log_stored_in_nats(name):
    options = RunOptions(name, "en", PromptRunner(), lambda _line: None, nowhere, OWN)
    report = run_scenario(read(name, PromptRunner()), options)
    assert (report.verdict, list(report.why_unknown)) == ("valid", [])
