"""The files of the web interface: small, and complete without a network."""

import re
from typing import get_args

import pytest

from coreto.web.server.bundle import BUNDLED_FILES, bundle
from coreto.web.server.static_files import FILES, loaded_by, read_file, text_of
from coreto.wire.log import CommandKind
from scripts.measuring.interface.page import PAGE, PAGE_KB, PHONE, PHONE_KB, packed


def test_page_is_small_enough_for_a_slow_network():
    assert packed(PAGE) <= PAGE_KB
    assert packed(PHONE) <= PHONE_KB


def test_every_static_file_is_used_by_a_page_and_can_be_served():
    names = {file.relative_to(FILES).as_posix() for file in FILES.rglob("*.*")}
    only_types = {name for name in names if name.endswith(("ts", "types.js"))}
    counterexample = {*loaded_by("counterexample/main.js"), *loaded_by("counterexample.css")}
    manual = {*loaded_by("manual.js"), *loaded_by("manual.css")}
    assert names - only_types - {"licences.txt"} == {*PAGE, *PHONE, *counterexample, "grading.js", *manual}
    assert all(read_file(name) for name in {*PAGE, *PHONE})


def test_model_modules_do_not_import_rendering_modules():
    for file in FILES.glob("model/*.js"):
        assert {name.partition("/")[0] for name in loaded_by(f"model/{file.name}")} == {"model"}


def test_phone_client_does_not_load_the_dashboard_modules():
    assert {name.rpartition("/")[0] for name in PHONE} == {"", "base", "cards", "chat", "texts"}
    assert {name for name in PHONE if name.startswith("texts/")} == {
        f"texts/{one}.js" for one in ("ballot", "catalogue", "chat", "conditions", "names")
    }


def test_each_page_loads_one_self_contained_script_and_one_style_sheet():
    pages = text_of("index.html") + text_of("phone.html")
    assert sorted(re.findall(r'files/(\S+\.(?:js|css))"', pages)) == sorted(BUNDLED_FILES)
    for name in BUNDLED_FILES:
        assert not re.search(r"^@?import\b|</script|<!--", bundle(name), re.MULTILINE)  # the last two end an export


@pytest.mark.parametrize(
    ("other", "problem"),
    [
        ("export let count = 0;", "other.js cannot be joined with the other modules: export let"),
        ('import * as all from "./more.js";', "other.js cannot be joined"),
        ('import "./main.js";', "main.js → other.js → main.js"),
    ],
)
def test_module_that_would_change_behaviour_when_bundled_is_refused(monkeypatch, tmp_path, other, problem):
    (tmp_path / "main.js").write_text('import { count } from "./other.js";')
    (tmp_path / "other.js").write_text(other)
    monkeypatch.setattr("coreto.web.server.static_files.FILES", tmp_path)
    with pytest.raises(ValueError, match=problem):
        bundle("main.js")


def test_log_describes_every_kind_of_command_in_both_languages():
    english, portuguese = re.findall(r"\bkinds: \{(.*?)\}", text_of("texts/log.js"), re.DOTALL)
    for labels in (english, portuguese):
        assert set(get_args(CommandKind)) <= set(re.findall(r"(\w+):", labels))
