"""The paths that Compose opens while it reads, without Compose."""

import json
import os

import pytest
import yaml

from coreto.projects.compose.references import checked_references
from coreto.projects.compose.safety_checks import RefusedError


@pytest.fixture
def given_to_compose(tmp_path):
    folder = tmp_path.resolve() / "project $1"
    (folder / "sub/deep").mkdir(parents=True)
    (folder / "sub/inner.yml").write_text("services: {a: {env_file: ../../beside}}")
    file = folder / "compose.yaml"

    def read(text):
        file.write_text(text)
        with checked_references([file], folder, lambda path: path.replace("${UP}", "..").replace("${MODE}", "dev")):
            checked = file.read_text()
        assert file.read_text() == text
        return checked.replace(json.dumps(str(folder)).replace("$", "$$")[1:-1], "TOP")

    read.folder = folder
    return read


@pytest.mark.parametrize(
    "text",
    [
        "services: {a: {env_file: ../beside}}",
        "services: {a: {env_file: [{path: /beside, required: false}]}}",
        "services: {a: {env_file: '${UP}/beside'}}",
        "services: {a: {env_file: ~/beside}}",
        "services: {a: {label_file: '..\\beside'}}",
        "services: {a: {extends: {file: sub/inner.yml, service: a}}}",
        "x: &a {env_file: ../beside}\nservices: {a: {<<: [*a]}}",
        "x: &a {a: {env_file: ../beside}}\nservices: {<<: *a}",
        "x: &a {file: ../beside}\nservices: {a: {extends: {<<: *a, service: a}}}",
        "x: &a {include: [../beside]}\n<<: *a",
        "services: {}\n---\ninclude: [sub/inner.yml]",
        "include: [{path: compose.yaml, env_file: ../beside}]",
        "include: ['git@project.invalid:other.git']",
        "include: [{path: compose.yaml, project_directory: sub}]",
        "include: [{path: [compose.yaml, compose.yaml]}]",
    ],
)
def test_path_outside_the_project_is_refused_in_any_field(given_to_compose, text):
    with pytest.raises(RefusedError):
        given_to_compose(text)


@pytest.mark.skipif(os.name != "posix", reason="links need special rights on Windows")
def test_dot_dot_after_a_link_is_resolved_lexically(given_to_compose):
    (given_to_compose.folder / "link").symlink_to("sub/deep")
    with pytest.raises(RefusedError):
        given_to_compose("services: {a: {env_file: link/../../beside}}")


@pytest.mark.skipif(os.name != "posix", reason="the paths are written with /")
def test_compose_receives_the_resolved_paths_that_were_validated(given_to_compose):
    text = "services:\n  a:\n    env_file: [&own 'sub/../.env.${MODE}', a?b]\n  b: {extends: a, label_file: *own}\n"
    assert yaml.safe_load(given_to_compose(text))["services"] == {
        "a": {"env_file": ["TOP/.env.dev", "TOP/a?b"]},
        "b": {"extends": "a", "label_file": "TOP/.env.dev"},
    }


@pytest.mark.parametrize(
    "setting",
    ["environment: {ENV_FILE: /app/.env, include: /usr/include}", "command: [curl, a/b?c=1]", "env_file: !reset null"],
)
def test_non_path_values_are_left_alone(given_to_compose, setting):
    text = f"services:\n  a:\n    {setting}\n"
    assert given_to_compose(text) == text
