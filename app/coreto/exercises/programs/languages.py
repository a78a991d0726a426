"""The languages for which Coreto has a library, and the few guesses about a file that are needed before any tool runs.

What a file declares and imports is left to its language's tool (see `building`). A program is judged by the exercise
that it names in its greeting.
"""

import re
from functools import lru_cache
from pathlib import Path, PurePath
from typing import NamedTuple

from coreto.net.system_environment import system_environment

ERROR_CHARACTERS_MAX = 300
LIBRARIES = Path(__file__).with_name("libraries")

_OPTION_VARIABLES = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS", "CLASSPATH", "NODE_OPTIONS", "NODE_PATH")
_COMMENT_OR_STRING = re.compile(r"""//.*|/\*[\s\S]*?(?:\*/|\Z)|"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?""")
_RUN_EXERCISE = re.compile(r"\b[rR]unExercise(\s*[(\[<:]| as )")
_EXERCISE_NAME = re.compile(r"""\b[rR]unExercise(?:\[[\w.*]+\])?\(\s*["'`]([\w-]+)["'`]\s*,""")
_TEST_NAME = re.compile(r"(_test\.go|Tests?\.java|[.-](test|spec)\.\w+)$|^test[._-]")
_TEST_FOLDERS = ("test", "tests", "testes", "__tests__")
_TEST_CODE = re.compile(r"@Test\b|\bassert|\b(test|describe)\(|\btesting\.T\b")


class Language(NamedTuple):
    """A language for which Coreto has a library."""

    name: str
    title: str
    endings: tuple[str, ...]
    library: str
    """The name of the library's file, beside a solution."""
    library_source: str
    manifests: tuple[str, ...]
    """The names of the files that mark the top folder of a project."""
    real_clock: str
    """A pattern for the calls that read the real time, or wait for it."""
    own_randomness: str
    """A pattern for the random numbers that no seed controls."""
    data_endings: tuple[str, ...] = ()
    """The other files that a program may import."""

    def library_text(self) -> bytes:
        return (LIBRARIES / self.library_source).read_bytes()

    def uses(self, path: PurePath) -> bool:
        """Whether a project in this language may need such a file."""
        is_data = path.suffix in self.data_endings and not path.name.startswith((".", "package-lock."))
        return language_of(path) is self or path.name in self.manifests or is_data


JAVASCRIPT = Language(
    name="javascript",
    title="JavaScript",
    endings=(".js", ".mjs", ".cjs", ".ts", ".mts", ".cts"),
    library="coreto.js",
    library_source="coreto.cjs",
    manifests=("package.json",),
    real_clock=r"\bnew Date\(\)|\bperformance\.now\b|\bprocess\.(hrtime|uptime)\b|\bTemporal\.Now\b",
    own_randomness=r"\b(random(UUID|Int|Bytes)|getRandomValues)\b",
    data_endings=(".json",),
)
GO = Language(
    name="go",
    title="Go",
    endings=(".go",),
    library="coreto.go",
    library_source="coreto.go",
    manifests=("go.mod",),
    real_clock=r"\btime\.(Now|Since|Until|After|AfterFunc|NewTimer|NewTicker|Tick)\b",
    own_randomness=r"\brand\.",
)
JAVA = Language(
    name="java",
    title="Java",
    endings=(".java",),
    library="Node.java",
    library_source="Node.java",
    manifests=("pom.xml", "build.gradle", "build.gradle.kts"),
    real_clock=r"\b(currentTimeMillis|nanoTime|(Instant|\w+Time)\.now)\b|\bnew Date\(\)",
    own_randomness=r"\b(Math\.random|(Secure|ThreadLocal|Splittable)?Random|RandomGenerator|randomUUID|shuffle)\b",
)
LANGUAGES = {language.name: language for language in (JAVASCRIPT, GO, JAVA)}
MANIFESTS = tuple(name for language in LANGUAGES.values() for name in language.manifests)
_BY_ENDING = {ending: language for language in LANGUAGES.values() for ending in language.endings}


def plain_name(name: str) -> str:
    """Remove the `.txt` that Notepad may add to a file's name, and write its ending in lower case."""
    stem, dot, ending = re.sub(r"(?i)\.txt$", "", name).rpartition(".")
    return stem + dot + ending.lower()


def language_of(path: PurePath) -> Language | None:
    return _BY_ENDING.get(PurePath(plain_name(path.name)).suffix)


def is_project_file(path: PurePath) -> bool:
    return any(language.uses(path) for language in LANGUAGES.values())


def is_library_copy(path: PurePath, source: str) -> bool:
    """Whether a file is Coreto's library, from any release, or TypeScript's declarations for it."""
    return path.name == "coreto.d.ts" or ("@coreto " in source and "running_line" in source)


def is_entry_point(path: PurePath, source: str) -> bool:
    """Whether a file seems to call `runExercise`, and so may be a solution's main file."""
    if language_of(path) is None or is_library_copy(path, source):
        return False
    return _RUN_EXERCISE.search(bare_code(source)) is not None


def expected_exercise(source: str) -> str | None:
    """Return the name in a program's `runExercise("…", …)`. Unlike a greeting, this is known before the solutions to
    grade are chosen, and despite a compile error."""
    code = _COMMENT_OR_STRING.sub(lambda match: " " if match[0].startswith("/") else match[0], source)
    names = set(_EXERCISE_NAME.findall(code))
    return names.pop() if len(names) == 1 else None


def is_test_program(path: PurePath, source: str) -> bool:
    is_in_tests = path.parent.name in _TEST_FOLDERS or "/src/test/" in f"/{path.as_posix()}"
    return bool(_TEST_NAME.search(plain_name(path.name)) or (is_in_tests and _TEST_CODE.search(source)))


def real_clock_line(language: Language, source: str) -> int | None:
    code = bare_code(source)
    call = re.search(language.real_clock, code)
    return code.count("\n", 0, call.start()) + 1 if call else None


@lru_cache(maxsize=1000)
def bare_code(source: str) -> str:
    """Return a file without its comments and strings. Its lines keep their numbers."""
    return _COMMENT_OR_STRING.sub(lambda match: " " + "\n" * match[0].count("\n"), source)


def tool_environment() -> dict[str, str]:
    """Return the variables for a compiler or a runtime. Options that the user has set for other programs could
    conflict with ours, or load code that the solution doesn't have."""
    return {name: value for name, value in system_environment().items() if name not in _OPTION_VARIABLES}
