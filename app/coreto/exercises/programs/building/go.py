"""Builds a solution in Go.

The library is a module of its own. Each copy that the student keeps, in any package, becomes a *facade* of aliases. So
all packages mean the same `Node`, whether they import the library or have it beside them. An alias can't take
methods, so a package that adds some to `Node` or `Values` gets the library itself, as it does by hand.
"""

import os
import re
from pathlib import Path, PurePosixPath
from typing import NamedTuple, NoReturn

import msgspec

from coreto.exercises.programs.building.compiler_process import give_up
from coreto.exercises.programs.building.steps import Build, Tool, Version, ask_tool, missing_package, version_in
from coreto.exercises.programs.languages import GO, LIBRARIES, bare_code, is_entry_point, is_library_copy
from coreto.exercises.programs.protocol import Program
from coreto.exercises.trace import FailureError
from coreto.texts import _

_SETTINGS = {
    **dict.fromkeys(("GOOS", "GOARCH", "GOROOT", "GOEXPERIMENT", "GOCACHEPROG"), ""),
    **dict.fromkeys(("GOENV", "GOPROXY", "GOWORK"), "off"),
    "CGO_ENABLED": "0",
    "GO111MODULE": "on",
    "GOFLAGS": "-mod=readonly",
    "GOTOOLCHAIN": "local",
}
_LIBRARY = "coreto.invalid/library"
_FACADE = f"""package %s

import coretoLibrary "{_LIBRARY}"

type Node = coretoLibrary.Node
type Values = coretoLibrary.Values
type Handlers[M any] interface{{ coretoLibrary.Handlers[M] }}

func RunExercise[M any](exercise string, create func(node *Node) Handlers[M], kinds ...M) {{
	coretoLibrary.RunExercise(exercise, func(node *Node) coretoLibrary.Handlers[M] {{ return create(node) }}, kinds...)
}}
"""
_METHOD_OF_LIBRARY_TYPE = re.compile(r"^func\s*\(\s*(\w+\s*)?\*?\s*\b(Node|Values)\s*\)", re.MULTILINE)
_MAIN_FILE = "0solution.go"
"""Go skips a file whose name ends like `_test.go` or `_windows.go`, and names a package after its first file."""
_ERROR = re.compile(r"^(?:\.[/\\])?(\S.*?\.go):(\d+)(?::\d+)?: (.*(?:\n\t.*)*)", re.MULTILINE)
_NEWER_FEATURES: dict[str, Version] = {
    r"undefined: atomic\.(Bool|U?[Ii]nt(32|64)|Pointer)\b|undefined: (fmt\.Append|sort\.Find)": (1, 19),
    r"undefined: (errors\.Join|strings\.Cut(Prefix|Suffix))\b": (1, 20),
    r"undefined: (min|max|clear)\b|package (slices|maps|cmp|log/slog) is not in": (1, 21),
    r"cannot range over .*\bu?int|package math/rand/v2 is not in|undefined: (cmp\.Or|slices\.Concat)\b": (1, 22),
    r"cannot range over .*\bfunc\(|package (iter|unique) is not in": (1, 23),
    r"undefined: (maps\.(Keys|Values|All|Collect)|slices\.(Sorted\w*|Collect|All|Values|Backward|Repeat))\b": (1, 23),
    r"generic type (cannot be )?alias|undefined: strings\.(Lines|\w+Seq)\b": (1, 24),
    r"type \*?sync\.WaitGroup has no field or method Go\b": (1, 25),
}


class _Package(msgspec.Struct, rename="pascal"):
    """What `go list` says about a folder."""

    import_path: str
    name: str = ""
    imports: list[str] = []
    deps: list[str] = []


class _Error(NamedTuple):
    name: str
    """The project's file, if the error is in one."""
    number: int
    reason: str


def find_tool() -> Tool:
    settings = {"GOTOOLCHAIN": "local", "GO111MODULE": "off", "GOFLAGS": "-mod=readonly"}
    answer = r'"GOROOT": (".+"),\s+"GOVERSION": "(.*)"'
    root, version = ask_tool("go", "Go", ["env", "-json", "GOROOT", "GOVERSION"], answer, settings).groups()
    return Tool("Go", version_in(version) or (1,), (1, 18), Path(msgspec.json.decode(root), "bin", "go"))


def build(job: Build) -> Program:
    job = job._replace(project={_in_importable_folder(name): file for name, file in job.project.items()})
    module = _module_name(job)
    files = _write_project(job, module)
    packages = _list_packages(job, module)
    _write_facades(job, module, packages)
    main_folder = _main_folder(job, module, packages)
    program = job.folder / ("solution.exe" if os.name == "nt" else "solution")
    _compile(job, module, main_folder, files, program)
    return Program((str(program),), str(job.folder), _built_name(job, job.main))


def _in_importable_folder(name: str) -> str:
    """A folder's name becomes part of an import path, in which Go refuses spaces, accents and most punctuation."""
    folder, slash, file_name = name.rpartition("/")
    folder = re.sub(r"[^A-Za-z0-9_./~+-]|\.(?=/|$)", lambda match: f"x{ord(match[0]):x}", folder)
    return folder + slash + file_name


def _module_name(job: Build) -> str:
    """Go can't read a go.mod from a later version, and nothing else in it may affect the build."""
    declaration = re.search(r'^\s*module\s+"?([\w./~-]+)', job.source("go.mod"), re.MULTILINE)
    return declaration[1] if declaration else "solution"


def _folder_of(name: str) -> str:
    return str(PurePosixPath(name).parent)


def _built_name(job: Build, name: str) -> str:
    return str(PurePosixPath(name).with_name(_MAIN_FILE)) if name == job.main else name


def _has_main(source: str) -> bool:
    return re.search(r"\bfunc main\(", bare_code(source)) is not None


def _write_project(job: Build, module: str) -> dict[str, str]:
    """Return the project's names of the written files, by their names in the build."""
    files = {}
    for name, file in job.project.items():
        if not name.endswith(".go") or file.problem or _is_other_program(job, name):
            continue
        source = file.source
        if file.is_main:  # `//go:build ignore` lets several programs share a folder
            source = re.sub(r"(?m)^//(go:build| \+build) ", "// ", source)
        if is_library_copy(PurePosixPath(name), source):
            # Only its package's name is of use. A facade takes its place.
            name = str(PurePosixPath(name).with_name(GO.library))  # noqa: PLW2901
            source = source.partition("\nimport ")[0]
        files[_built_name(job, name)] = name
        job.write(f"project/{_built_name(job, name)}", source)
    go_line = "go {}.{}\n".format(*job.tool.version)  # so that the solution may use all of the installed language
    settings = f"module {module}\n{go_line}"
    for name, folder in ((_LIBRARY, "library"), ("coreto", "facade")):
        job.write(f"{folder}/go.mod", f"module {name}\n{go_line}")
        if name != module:
            settings += f"require {name} v0.0.0\nreplace {name} => ../{folder}\n"
    job.write("project/go.mod", settings)
    job.write("library/coreto.go", _library_in("coreto"))
    job.write("library/coreto_linux.go", (LIBRARIES / "coreto_linux.go").read_bytes())
    job.write("facade/coreto.go", _FACADE % "coreto")
    (job.folder / "tmp").mkdir()
    return files


def _library_in(package_name: str) -> str:
    return GO.library_text().decode().replace("\npackage main", f"\npackage {package_name}", 1)


def _is_other_program(job: Build, name: str) -> bool:
    if name == job.main or _folder_of(name) != _folder_of(job.main):
        return False
    main_source, source = job.source(job.main), job.source(name)
    if _has_main(main_source) and _has_main(source):
        return True
    return is_entry_point(PurePosixPath(job.main), main_source) and is_entry_point(PurePosixPath(name), source)


def _go(job: Build, *arguments: str) -> tuple[int, str, str]:
    done = job.run(arguments, "project", _SETTINGS | {"GOTMPDIR": str(job.folder / "tmp")})
    return done.returncode, done.stdout, done.stderr


def _list_packages(job: Build, module: str) -> dict[str, _Package]:
    """Return the project's packages, by folder."""
    _status, output, _errors = _go(job, "list", "-e", "-json", "./...")
    # The output is a series of objects, each of which ends at the left margin.
    try:
        packages = msgspec.json.decode("[" + output.replace("\n}\n{", "},{") + "]", type=list[_Package])
    except msgspec.DecodeError:  # the build will fail too, and say why
        return {}
    return {package.import_path.removeprefix(module).strip("/") or ".": package for package in packages}


def _write_facades(job: Build, module: str, packages: dict[str, _Package]) -> None:
    copies, callers, extenders = set(), set(), set()
    for name, file in job.project.items():
        if is_library_copy(PurePosixPath(name), file.source):
            copies.add(_folder_of(name))
            continue
        if is_entry_point(PurePosixPath(name), file.source):
            callers.add(_folder_of(name))
        if _METHOD_OF_LIBRARY_TYPE.search(bare_code(file.source)) and not _is_other_program(job, name):
            extenders.add(_folder_of(name))
    facades = {folder: packages[folder].name for folder in copies if folder in packages}
    # The student needn't hand in the library.
    for imported in {imported for package in packages.values() for imported in package.imports}:
        folder = imported.removeprefix(f"{module}/")
        if folder != imported and PurePosixPath(folder).name == "coreto" and ".." not in folder:
            facades.setdefault(folder, "coreto")
    library_paths = {"coreto", *(f"{module}/{folder}".removesuffix("/.") for folder in facades)}
    for folder in callers:
        package = packages.get(folder, _Package("", "main"))
        if library_paths.isdisjoint(package.imports):
            facades[folder] = package.name
    for folder, declared_name in facades.items():
        package_name = declared_name or "main"
        text = _library_in(package_name) if folder in extenders else _FACADE % package_name
        job.write(f"project/{folder}/{GO.library}", text)


def _main_folder(job: Build, module: str, packages: dict[str, _Package]) -> str:
    """The given file may be in a package that a command imports."""
    folder = _folder_of(job.main)
    if folder not in packages or packages[folder].name == "main":
        return folder
    import_path = f"{module}/{folder}".removesuffix("/.")
    commands = (other for other, package in packages.items() if package.name == "main" and import_path in package.deps)
    return next(commands, folder)


def _compile(job: Build, module: str, main_folder: str, files: dict[str, str], program: Path) -> None:
    """Build the main package. Go would compile every file in its folder, so leave out those that only get in the
    way."""

    def errors_without(left_out: set[str]) -> list[_Error]:
        for built_name in left_out:
            (job.folder / "project" / built_name).rename(job.folder / "project" / f"{built_name}.unused")
        # Optimized code has inexact line numbers.
        options = ("-buildvcs=false", f"-gcflags={module}/...=-N -l", "-ldflags=-compressdwarf=false")
        status, _output, errors = _go(job, "build", *options, "-o", str(program), f"./{main_folder}")
        for built_name in left_out:
            (job.folder / "project" / f"{built_name}.unused").rename(job.folder / "project" / built_name)
        return _errors_in(errors, files) if status else []

    neighbours = set()
    if main_folder == _folder_of(job.main) and _has_main(job.source(job.main)):
        neighbours = {name for name in files.values() if _folder_of(name) == main_folder and name != job.main}
        neighbours -= {name for name in neighbours if name.endswith(GO.library) or job.project[name].is_library}
    # Without a go.mod, the folder may hold anything.
    tries_alone_first = bool(neighbours) and "go.mod" not in job.project
    errors_alone = errors_without(neighbours) if tries_alone_first else None
    if errors_alone == []:
        return
    first_errors = errors = errors_without(set())
    left_out: set[str] = set()
    while broken := {error.name for error in errors} & neighbours - left_out:
        left_out |= broken
        errors = errors_without(left_out)
    if errors and neighbours - left_out and errors_alone is None:
        errors_alone = errors_without(neighbours)
    if not errors or errors_alone == []:
        _require_command(job, program)
        return
    # If nothing is missing without the broken neighbours, they were never part of the solution.
    needs_left_out = any(re.search(r"undefined|undeclared|missing .*method", error.reason) for error in errors)
    _reject(job, module, (first_errors if needs_left_out else errors)[0])


def _require_command(job: Build, program: Path) -> None:
    """For any other package than main, Go writes an archive."""
    with program.open("rb") as file:
        if file.read(7) == b"!<arch>":
            job.reject("go", _("the project has no package main"), line=None)


def _errors_in(output: str, files: dict[str, str]) -> list[_Error]:
    errors = []
    for built_name, number, reason in _ERROR.findall(output):
        name = files.get(built_name.replace("\\", "/"), "")
        errors.append(_Error(name, int(number), reason))
    if mixed := re.search(r"found packages \w+ \(.*\) and \w+ \((.*)\) in .*project[/\\]?(.*)", output):
        name = str(PurePosixPath(mixed[2].replace("\\", "/"), mixed[1]))
        errors.append(_Error(files.get(name, ""), 1, mixed[0].rpartition(" in ")[0]))
    return errors or [_Error("", 0, output)]


def _reject(job: Build, module: str, error: _Error) -> NoReturn:
    line = job.line(error.name, error.number)
    reason = error.reason.replace(_MAIN_FILE, PurePosixPath(job.main).name).replace("coretoLibrary.", "")
    if job.code_at(line).startswith("//go:embed"):
        give_up(_("No verdict: Coreto builds only a project's Go files, so //go:embed finds nothing."), line)
    feature_version = job.newer_feature(_NEWER_FEATURES, reason, line)
    package = re.search(r"(?:provides|providing) package ([^\s;:]+)|package (\S+) is not in (?:GOROOT|std)", reason)
    name = (package[1] or package[2]) if package else ""
    declaration = re.search(r"^go\s+(\S+)", job.source("go.mod"), re.MULTILINE)
    needed_version = max(feature_version, version_in(declaration[1] if declaration else ""))
    may_be_newer = feature_version > job.tool.version or ("." not in name and needed_version > job.tool.version)
    if name and (name.startswith(f"{module}/") or not may_be_newer):
        raise FailureError(missing_package(name, line))
    job.reject("go", reason, line, needed_version)
