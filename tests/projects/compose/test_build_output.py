"""Which lines of a failed build are shown."""

import pytest

from coreto.projects.compose.build_output import BuildOutput

DOWNLOADS, ADVICE = [f"Downloading {n}" for n in range(99)], [f"advice {n}" for n in range(30)]
COMPILER = [*DOWNLOADS, "[ERROR] Server.java:[12,9] cannot find symbol", "  symbol: sockt", *ADVICE]
KEPT = ["…", *COMPILER[99:102], "…", *ADVICE[-14:]]


def explanation(lines):
    output = BuildOutput()
    for line in lines:
        output.add(line)
    return output.explanation()


def test_buildkit_output_shows_only_the_failed_step():
    mixed = [line for text in COMPILER for line in (f"#7 1.25 {text}", "#8 0.5 error of no importance")]
    summary = ["#8 CANCELED", "------", *(f"{n} | COPY . ." for n in range(20)), "ERROR: failed to solve"]
    lines = ["#7 [3/3] RUN mvn", "#8 [2/2] RUN other", *mixed, "#7 ERROR: exit code: 1", *summary]
    assert explanation(lines) == ["[3/3] RUN mvn", *KEPT, "ERROR: exit code: 1"]


@pytest.mark.parametrize("step", ["Step 3/3 : RUN mvn", "[1/2] STEP 3/3: RUN mvn"])
def test_build_error_without_buildkit_shows_the_last_build_step(step):
    lines = ["Step 2/3 : RUN other", "error of no importance", step, " ---> Running in 0123", *COMPILER, "code: 1"]
    assert explanation(lines) == [step, *KEPT, "code: 1"]


def test_build_error_outside_any_build_step_is_shown():
    assert explanation(["#1 load Dockerfile", "#1 DONE 0.0s", "ERROR: unknown: RUNN"]) == ["ERROR: unknown: RUNN"]
