"""A release has the same version in the code, in the changelog and in the tag."""

import os
import shutil
import subprocess
import sys

import pytest
import yaml

import package
import release
from tests.exercises.layouts import write

pytestmark = pytest.mark.processes

AUTHOR = {"GIT_AUTHOR_NAME": "a", "GIT_AUTHOR_EMAIL": "a@b", "GIT_COMMITTER_NAME": "a", "GIT_COMMITTER_EMAIL": "a@b"}


class Checkout:
    """A repository with the files that a release checks."""

    def __init__(self, root):
        self.root = root
        self.git("init", "--quiet")
        self.write(version="1.2.0", heading="1.2.0 (2026-01-31)")
        self.git("tag", "v1.2.0")

    def git(self, *arguments):
        settings = {**os.environ, **AUTHOR, "GIT_CONFIG_GLOBAL": os.devnull}
        subprocess.run(["git", *arguments], cwd=self.root, check=True, env=settings)

    def write(self, **words):
        """Write the version and the changelog, and commit them."""
        files = {
            "app/coreto/__init__.py": f'__version__ = "{words["version"]}"\n',
            "CHANGELOG.md": f"# Changes\n\n## {words['heading']}\n\n- It sings.\n",
        }
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
        self.git("add", "--all")
        self.git("commit", "--quiet", "--message", "Change")

    def problems(self):
        """Return the reasons against a release."""
        return list(release.check(self.root))


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_tagged_commit_with_the_same_version_in_every_file_is_a_release(checkout):
    assert checkout.problems() == []


@pytest.mark.parametrize(
    ("words", "says"),
    [
        ({"version": "1.3.0", "heading": "1.2.0"}, "CHANGELOG.md begins with 1.2.0"),
        ({"version": "1.3.0", "heading": "Unreleased"}, "put 1.3.0 and the date there"),
    ],
)
def test_file_is_reported_if_its_version_differs_from_the_tag(checkout, words, says):
    checkout.write(**words)
    checkout.git("tag", "v1.3.0")
    (problem,) = checkout.problems()
    assert says in problem


def test_commit_without_a_version_tag_is_not_a_release(checkout):
    checkout.write(version="1.3.0", heading="1.3.0")
    (problem,) = checkout.problems()
    assert "has no tag v1.3.0" in problem


def test_uncommitted_changes_prevent_a_release(checkout):
    (checkout.root / "CHANGELOG.md").write_text("## 1.2.0\n\n- It hums.\n")
    (problem,) = checkout.problems()
    assert "CHANGELOG.md" in problem


def test_release_notes_contain_only_the_latest_changelog_section(tmp_path):
    (tmp_path / "CHANGELOG.md").write_text("# Changes\n\n## 2.0\n\n### New\n\n- two\n\n## 1.0\n\n- one\n")
    assert release.notes(tmp_path) == "### New\n\n- two\n"


DOWNLOADS = [
    "coreto-1.2.0-py3-none-any.whl",
    "coreto-1.2.0.tar.gz",
    *(
        f"coreto-1.2.0-{system}-0123abcd{ending}{checksum}"
        for system in ("linux-x86_64", "windows-x86_64", "macos-arm64", "macos-x86_64")
        for ending in (".zip", ".exe" if "windows" in system else "")
        for checksum in ("", ".sha256")
    ),
]
JOBS = yaml.safe_load((release.make.ROOT / ".github/workflows/release.yml").read_text("utf-8"))["jobs"]


def test_draft_waits_only_for_the_builds_and_not_for_their_success():
    assert JOBS["publish"]["needs"] == "build"
    assert "!cancelled()" in JOBS["publish"]["if"]
    assert "needs" not in JOBS["build"]
    assert len(JOBS["build"]["strategy"]["matrix"]["include"]) == len(release.SYSTEMS)


@pytest.mark.skipif(os.name == "nt", reason="the step runs on Linux")
@pytest.mark.parametrize(
    ("failed", "named"),
    [
        ("nothing", ""),
        ("macos-x86_64", "the zip for macos-x86_64, the single file for macos-x86_64."),
        (".exe", "the single file for windows-x86_64."),
    ],
)
def test_publishing_step_drafts_what_was_built_and_names_the_rest(failed, named, tmp_path):
    shutil.copytree(release.make.ROOT / "build", tmp_path / "build")
    built = [f"dist/{name}" for name in DOWNLOADS if failed not in name]
    files = {"CHANGELOG.md": "# Changes\n\n## 1.2.0\n\n- It sings.\n", "bin/gh": '#!/bin/sh\necho "$@" >called\n'}
    write(tmp_path, files | dict.fromkeys(built, ""))
    (tmp_path / "bin/gh").chmod(0o755)
    (tmp_path / "bin/python3").symlink_to(sys.executable)
    variables = {"PATH": f"{tmp_path / 'bin'}:{os.defpath}", "GITHUB_REF_NAME": "v1.2.0"}
    subprocess.run(["sh", "-ec", JOBS["publish"]["steps"][-1]["run"]], cwd=tmp_path, env=variables, check=True)
    arguments = (tmp_path / "called").read_text().split()
    assert arguments[:4] == ["release", "create", "v1.2.0", "--draft"]
    assert sorted(word for word in arguments if word.startswith("dist/")) == sorted(built)
    notes = (tmp_path / arguments[arguments.index("--notes-file") + 1]).read_text()
    warning = f"**Missing, because the build or its self-test failed:** {named}\n\n" if named else ""
    assert notes == f"{warning}- It sings.\n"


@pytest.mark.skipif(os.name == "nt", reason="the step runs on Linux")
@pytest.mark.parametrize(
    ("view", "commands", "status"),
    [("exit 1", "view create", 0), ("echo true", "view delete create", 0), ("echo false", "view", 1)],
    ids=["first run", "draft exists", "published"],
)
def test_publishing_step_replaces_a_draft_but_not_a_published_release(view, commands, status, tmp_path):
    stand_in = f'#!/bin/sh\necho "$2" >>called\nif [ "$2" = view ]; then {view}; fi\n'
    write(tmp_path, {"bin/gh": stand_in, "bin/python3": "#!/bin/sh\n"})
    for program in (tmp_path / "bin").iterdir():
        program.chmod(0o755)
    variables = {"PATH": f"{tmp_path / 'bin'}:{os.defpath}", "GITHUB_REF_NAME": "v1.2.0"}
    step = subprocess.run(["sh", "-ec", JOBS["publish"]["steps"][-1]["run"]], cwd=tmp_path, env=variables, check=False)
    assert (step.returncode, (tmp_path / "called").read_text().split()) == (status, commands.split())


def test_program_that_fails_its_trial_is_left_out_and_the_other_is_kept(tmp_path, monkeypatch):
    def build(folder):
        write(folder, dict.fromkeys(("a.zip", "a.zip.sha256", "b", "b.sha256"), ""))
        return {"folder": folder / "a.zip", "file": folder / "b"}

    def prove(program, temporary):
        if program.name == "a.zip":
            raise package.trial.TrialError("The self-test failed.")

    monkeypatch.setattr(sys, "argv", ["package.py", "--into", str(tmp_path / "dist")])
    for name, value in {"WORK": tmp_path / "work", "build": build, "check_glibc": lambda made: ""}.items():
        monkeypatch.setattr(package, name, value)
    for name, value in {"unpack": lambda result, place: result, "prove": prove, "use": lambda *_: None}.items():
        monkeypatch.setattr(package.trial, name, value)
    assert package.main() == 1
    assert sorted(path.name for path in (tmp_path / "dist").iterdir()) == ["b", "b.sha256"]
