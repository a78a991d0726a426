"""Checks which other files a compose file names, before Compose reads it.

`docker compose config` opens every `include`, `extends`, `env_file` and `label_file` at once, also on the network, and
its output no longer shows where a value came from. So these keys are looked for first, anywhere in the YAML: through an
anchor, a mapping from any place can become a service.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path

import yaml

from coreto.compose.engine import ComposeError
from coreto.compose.refusals import RefusedError, is_inside
from coreto.texts import _
from coreto.texts.written import UnreadableError, read_file

FILE_BYTES_MAX = 1 << 20
FILES_MAX = 50
"""Maximum compose files of one project."""
VALUES_MAX = 100_000
"""Maximum values in a file once its anchors are expanded; ten nested anchors can stand for billions."""

_NAMING_FILES = frozenset({"include", "extends", "env_file", "label_file"})
_NAMING_NO_FILE = frozenset({"service", "required", "format"})
_NOT_LOCAL = re.compile(r"[$:@]|^[~/\\]|^[\w-]+\.com/")
"""A variable, an address, or a path from the top."""
_PLAIN_TAG = re.compile(r"!reset|!override|tag:yaml\.org,2002:(?!binary)\w+")
_INDENTATION = re.compile("^[ \u00a0]+(-[ \u00a0]+)?|(?<=:)\u00a0", re.MULTILINE)


def check_references(files: Sequence[Path], folder: Path) -> None:
    """Raise `RefusedError` if these compose files, or those that they name, name a file outside `folder`."""
    waiting, seen, sentences = list(files), set(files), []
    while waiting:
        file = waiting.pop()
        for key, path in _references(file, folder):
            target = file.parent / path.replace("\\", "/")
            if _NOT_LOCAL.search(path) or not is_inside(target, folder):
                sentence = _(
                    "{file}: {setting} must name a file in the project's folder, without variables, not {path}.",
                    file=file.name,
                    setting=key,
                    path=path,
                )
                sentences.append(sentence)
            elif key in ("include", "extends") and target.is_file() and target not in seen:
                seen.add(target)
                waiting.append(target)
            elif key == "env_file" and target.is_file():
                clean_text(target, folder)
        if len(seen) > FILES_MAX:
            raise ComposeError(_("The project has more than {limit} compose files.", limit=FILES_MAX))
    if sentences:
        raise RefusedError(list(dict.fromkeys(sentences)))


def clean_text(file: Path, folder: Path) -> str:
    """Rewrite a file of the copy as plain UTF-8, whichever editor saved it, and return its text."""
    try:
        text = read_file(file, FILE_BYTES_MAX)
    except UnreadableError as error:
        raise _invalid(file, folder, str(error)) from None
    text = _INDENTATION.sub(lambda found: found[0].replace("\u00a0", " "), text)
    file.write_bytes(text.encode())
    return text


def _references(file: Path, folder: Path) -> list[tuple[str, str]]:
    """Return (key, path) for each file that a compose file names."""
    # Compose accepts a tab between words, and PyYAML does not.
    text = clean_text(file, folder).replace("\t", " ")
    try:
        nodes = [node for top in yaml.compose_all(text, yaml.SafeLoader) for node in _expanded(top)]
    except yaml.MarkedYAMLError as error:
        line = error.problem_mark.line + 1 if error.problem_mark else 1
        raise _invalid(file, folder, _("line {line}: {reason}", line=line, reason=error.problem)) from None
    except (yaml.YAMLError, ValueError) as error:
        raise _invalid(file, folder, str(error).partition("\n")[0]) from None
    except RecursionError:
        raise _invalid(file, folder, _("brackets are nested too deeply")) from None
    pairs = [pair for node in nodes if isinstance(node, yaml.MappingNode) for pair in node.value]
    return [found for key, value in pairs if _word(key) in _NAMING_FILES for found in _paths(_word(key), value)]


def _expanded(top: yaml.Node) -> Iterator[yaml.Node]:
    waiting = [top]
    for _count in range(VALUES_MAX):
        if not waiting:
            return
        node = waiting.pop()
        if not _PLAIN_TAG.fullmatch(node.tag):  # it could spell a key in a way that we do not read
            raise ValueError(_("line {line}: {reason}", line=node.start_mark.line + 1, reason=node.tag))
        yield node
        if isinstance(node, yaml.MappingNode):
            waiting += [part for pair in node.value for part in pair]
        elif isinstance(node, yaml.SequenceNode):
            waiting += node.value
    raise ValueError(_("it has more than {limit} values", limit=VALUES_MAX))


def _paths(key: str, node: yaml.Node) -> Iterator[tuple[str, str]]:
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from _paths(key, item)
    elif isinstance(node, yaml.MappingNode):
        for name, value in node.value:
            has_several = _word(name) == "path" and isinstance(value, yaml.SequenceNode) and len(value.value) > 1
            if has_several or _word(name) == "project_directory":  # paths would start from another folder
                raise RefusedError([_("An include with project_directory or several paths is not supported.")])
            if _word(name) not in _NAMING_NO_FILE and _word(name) not in _NAMING_FILES:
                yield from _paths(key, value)
    elif node.value:
        yield key, node.value


def _word(key: yaml.Node) -> str:
    return key.value.lower() if isinstance(key.value, str) else ""


def _invalid(file: Path, folder: Path, reason: str) -> ComposeError:
    return ComposeError(_("{file} is not valid: {reason}", file=file.relative_to(folder).as_posix(), reason=reason))
