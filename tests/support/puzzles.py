"""Plays puzzles in a browser."""

from contextlib import contextmanager

from coreto.web.hosting.journal_page import serve_recording
from tests.support.tabs import scripted


@contextmanager
def page_without_cluster():
    """Yield the address of a page that offers the puzzles."""
    server, address = serve_recording(scripted(1)[0], "127.0.0.1", 0)
    try:
        yield address
    finally:
        server.stop()


def open_puzzle(page, name):
    page.wait_for_function(
        "() => globalThis.coreto?.page.isLive ? coreto.page.right : globalThis.coreto?.page.state.epoch"
    )
    page.keyboard.press("g")
    page.click(f".all [data-puzzle={name}]")
    wait_for_move(page, 0)


def wait_for_move(page, count):
    page.wait_for_selector(f'.puzzle-play[data-moves="{count}"]')


def make_moves(page, moves, *, by_keys=False):
    """Click each move's button, or press the key that it shows."""
    for count, move in enumerate(moves, int(page.get_attribute(".puzzle-play", "data-moves")) + 1):
        button = page.locator(f'[data-move="{move}"]')
        if by_keys:
            page.keyboard.press(button.locator("kbd").inner_text().lower().replace("⇧", "Shift+Digit"))
        else:
            button.click()
        wait_for_move(page, count)
