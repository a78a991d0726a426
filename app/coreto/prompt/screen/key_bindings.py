"""The key bindings of the prompt: completion, history, Ctrl-C."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

from prompt_toolkit.auto_suggest import AutoSuggest, Suggestion
from prompt_toolkit.buffer import Buffer
from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document
from prompt_toolkit.filters import is_searching
from prompt_toolkit.history import FileHistory, History, InMemoryHistory
from prompt_toolkit.key_binding import KeyBindings, KeyPressEvent
from prompt_toolkit.search import stop_search

from coreto.prompt.interpreter.completion import suggest
from coreto.prompt.session import ChatSession
from coreto.store.files import OWNER_ONLY_FILE, make_folder
from coreto.texts import _
from coreto.texts.user_text import join_surrogates
from coreto.wire.limits import TEXT_BYTES

HISTORY_SEARCHED_MAX = 500
"""Number of earlier lines that are searched for a suggestion."""
STORED_CHARACTERS_MAX = TEXT_BYTES + 100
"""Maximum length of a line in the history file: the longest message, with a command and a name before it."""


class EarlierCommands(AutoSuggest):
    """Suggests the rest of the latest command that begins with the typed text."""

    def get_suggestion(self, buffer: Buffer, document: Document) -> Suggestion | None:
        if not document.text.startswith("/"):
            return None
        for line in reversed(buffer.history.get_strings()[-HISTORY_SEARCHED_MAX:]):
            if line.startswith(document.text):
                return Suggestion(line.removeprefix(document.text))
        return None


class NameCompleter(Completer):
    """Passes the suggestions of `completion` to prompt-toolkit."""

    def __init__(self, session: ChatSession) -> None:
        self._session = session

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterable[Completion]:
        for suggestion in suggest(
            document.text_before_cursor, self._session.known_names, self._session.cluster.servers
        ):
            yield Completion(suggestion.insert, -suggestion.replaces, display_meta=suggestion.note)


class _StoredHistory(FileHistory):
    """Typed lines in a file. While the file cannot be written, they are only remembered until the prompt closes."""

    def __init__(self, path: Path, warn: Callable[[str], None]) -> None:
        super().__init__(path)
        self._path = path
        self._warn = warn
        self._has_warned = False

    def load_history_strings(self) -> Iterable[str]:
        try:
            return super().load_history_strings()
        except OSError:
            return ()

    def store_string(self, string: str) -> None:
        if len(string) > STORED_CHARACTERS_MAX:
            return
        try:
            _create_history_file(self._path)
            # A terminal's invalid UTF-8 arrives as lone surrogates, which older versions of the toolkit cannot write.
            super().store_string(join_surrogates(string).encode(errors="replace").decode())
        except OSError as error:
            if not self._has_warned:
                self._has_warned = True
                self._warn(
                    _(
                        "What you type cannot be saved in {file} ({error}). The chat works without that.",
                        file=self._path,
                        error=error.strerror,
                    )
                )


def _create_history_file(path: Path) -> None:
    make_folder(path.parent)
    path.touch(OWNER_ONLY_FILE)  # it holds private messages


def typed_history(path: Path | None, warn: Callable[[str], None]) -> History:
    """Return the history of typed lines. If `path` is None, the history is not stored."""
    if path is None:
        return InMemoryHistory()
    with suppress(OSError):  # `store_string` tries again, and warns the user
        _create_history_file(path)
    return _StoredHistory(path, warn)


class WithoutSecrets(History):
    """Wraps another history, and keeps out the lines for which `is_secret` is true: those with a name's code."""

    def __init__(self, history: History, is_secret: Callable[[str], bool]) -> None:
        super().__init__()
        self._history = history
        self._is_secret = is_secret

    def load_history_strings(self) -> Iterable[str]:
        return self._history.load_history_strings()

    def append_string(self, string: str) -> None:
        if not self._is_secret(string):
            super().append_string(string)

    def store_string(self, string: str) -> None:
        self._history.store_string(string)


def key_bindings(on_empty_cancel: Callable[[], None]) -> KeyBindings:
    """Return the key bindings of the prompt.

    Ctrl-C ends a search through earlier lines. Otherwise it clears the line, or calls `on_empty_cancel` if the line is
    empty.
    """
    bindings = ignored_keys()

    @bindings.add("c-c")
    def _clear(event: KeyPressEvent) -> None:
        if event.app.layout.is_searching:
            stop_search()
        elif event.current_buffer.text:
            event.current_buffer.reset()
        else:
            on_empty_cancel()

    @bindings.add("escape", "enter")  # a terminal sends this for Alt-Enter
    def _begin_line(event: KeyPressEvent) -> None:
        event.current_buffer.insert_text("\n")

    return bindings


def ignored_keys() -> KeyBindings:
    """Return bindings that disable two keys which people press by habit."""
    bindings = KeyBindings()

    @bindings.add("c-z")
    @bindings.add("c-s", filter=~is_searching)
    def _ignore(_event: KeyPressEvent) -> None:
        """Ctrl-Z would insert an invisible character, and Ctrl-S would take the next line as a text to search for."""

    return bindings
