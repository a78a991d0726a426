"""A release has the same version in the code, in the changelog and in the tag."""

import os
import subprocess

import pytest

import release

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
