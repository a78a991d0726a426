"""The files of the page: small, and complete without a network."""

from coreto.page.static import FILES, loaded_by, read_file
from scripts.measuring.page import PAGE, PAGE_KB, PHONE, PHONE_KB, packed


def test_page_is_small_enough_for_a_slow_network():
    assert packed(PAGE) <= PAGE_KB
    assert packed(PHONE) <= PHONE_KB


def test_every_file_is_loaded_by_a_page_and_is_served():
    names = {file.relative_to(FILES).as_posix() for file in FILES.rglob("*.*")}
    only_types = {name for name in names if name.endswith(("ts", "types.js"))}
    assert names - only_types - {"licences.txt"} == {*PAGE, *PHONE}
    assert all(read_file(name) for name in {*PAGE, *PHONE})


def test_modules_that_compute_import_nothing_that_draws():
    for file in FILES.glob("model/*.js"):
        assert {name.partition("/")[0] for name in loaded_by(f"model/{file.name}")} == {"model"}


def test_phone_loads_nothing_of_the_frame_and_its_lenses():
    assert {name.rpartition("/")[0] for name in PHONE} == {"", "base", "cards", "chat", "texts"}
    assert {name for name in PHONE if name.startswith("texts/")} == {
        f"texts/{one}.js" for one in ("ballot", "catalogue", "chat")
    }
