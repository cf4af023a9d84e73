#!/usr/bin/python3
"""Runs clang-tidy, flake8, mypy and shellcheck on the files that .ci/lint-exempt.txt does not list.
Also checks that the mutants apply.

Usage, in the root of the checkout: .ci/lint.py [PATH...]
With KEEL_LINT_TURN=0 to 7 and no paths, clang-tidy reads the files that changed lately, and an eighth of the rest.
"""
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Iterable, NamedTuple

BUILD = Path("build/tidy")
TURNS = 8
SOURCES = {".cpp", ".cc", ".cxx"}
HEADERS = {".hpp", ".h", ".hh", ".hxx", ".ipp"}
INCLUDE_FOLDERS = [Path(folder) for folder in ("include", "src", "apps", "tests/support")]
SHORT_EXAMPLE = "--per-file-ignores=examples/python/counter.py:E301,E302,E305"  # it saves on blank lines


class Unit(NamedTuple):
    """Files that are compiled together."""
    files: list[Path]
    flags: list[str]


class Check(NamedTuple):
    tool: str
    arguments: list[str]


def listed_files(paths: list[str]) -> list[Path]:
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *paths]
    names = subprocess.check_output(command, text=True)
    return sorted({Path(name) for name in names.split("\0") if os.path.isfile(name)})


def exempt_files() -> set[Path]:
    lines = Path(".ci/lint-exempt.txt").read_text().splitlines()
    return {Path(line) for line in lines if not line.startswith("#")}


def is_script(file: Path, suffixes: set[str], interpreter: bytes) -> bool:
    with file.open("rb") as content:
        return file.suffix in suffixes or re.match(rb"#!.*\b" + interpreter + rb"\b", content.readline(200)) is not None


def is_test(file: Path) -> bool:
    return file.parts[0] == "tests" or file.stem.endswith("_test") or file.stem.startswith("test_")


def included_names(file: Path) -> list[str]:
    return re.findall(r'^#include ["<](.+?)[">]', file.read_text(errors="replace"), re.MULTILINE)


def reached_from(files: Iterable[Path]) -> set[Path]:
    """These files, and all of the project's files that they include."""
    reached = set(files)
    unread = list(reached)
    while unread:
        file = unread.pop()
        for name in included_names(file):
            candidates = (Path(os.path.normpath(folder / name)) for folder in [file.parent, *INCLUDE_FOLDERS])
            found = next((candidate for candidate in candidates if candidate.is_file()), None)
            if found is not None and found not in reached:
                reached.add(found)
                unread.append(found)
    return reached


def built_units() -> list[Unit]:
    """The translation units of the tidy preset, which is a unity build."""
    subprocess.run(["cmake", "--preset", "tidy"], check=True, stdout=subprocess.DEVNULL)
    libgcc = Path(subprocess.check_output(["g++", "-print-libgcc-file-name"], text=True).strip())
    units = []
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        names = included_names(Path(entry["file"])) if "/Unity/" in entry["file"] else [entry["file"]]
        words = shlex.split(entry["command"])
        files = [Path(os.path.relpath(os.path.realpath(name))) for name in names]
        units.append(Unit(files, [*words[1:words.index("-o")], f"--gcc-install-dir={libgcc.parent}"]))
    return units


def flags_near(file: Path, units: list[Unit]) -> list[str]:
    """Flags for a header, or for a source that no target builds: those of its nearest neighbour."""
    def nearness(unit: Unit) -> int:
        return max(len(Path(os.path.commonpath([file, other])).parts) for other in unit.files)
    return max(units, key=nearness).flags + [f"-I{folder.resolve()}" for folder in INCLUDE_FOLDERS]


def units_for(files: set[Path]) -> list[Unit]:
    """Units with just these files. Those of one target stay together, because most time goes into shared headers."""
    built = built_units()
    units = [Unit([file for file in unit.files if file in files], unit.flags) for unit in built]
    reached = reached_from(file for unit in units for file in unit.files)
    for file in sorted(files, key=lambda each: (each.suffix in HEADERS, each)):
        if file not in reached:
            units.append(Unit([file], flags_near(file, built)))
            reached |= reached_from([file])
    return sorted((unit for unit in units if unit.files), key=lambda unit: -len(unit.files))  # the slowest start first


def changed_lately() -> set[Path]:
    """What is not committed, or was committed within a day of the last commit. Without history, that is every file.

    A file that has only moved, or changed its includes, waits for its turn.
    """
    def git(*arguments: str) -> list[str]:
        return subprocess.run(["git", *arguments], text=True, capture_output=True).stdout.splitlines()
    times = git("log", "-1", "--format=%ct")
    if not times:
        return set(listed_files([]))
    committed = git("log", f"--max-age={int(times[0]) - 24 * 3600}", "--name-only", "--format=",
                    "--find-renames", "-G^ *([^# ]|#[^i]|#if)")
    edited = git("diff", "--name-only", "HEAD") + git("ls-files", "--others", "--exclude-standard")
    return {Path(name) for name in committed + edited}


def files_of_turn(files: list[Path], turn: int) -> list[Path]:
    chosen = changed_lately().union(*(unit.files for unit in units_for(set(files))[turn::TURNS]))
    return [file for file in files if file in chosen]


def c_checks(files: list[Path]) -> list[Check]:
    """No target of the project compiles C."""
    return [Check("clang-tidy-22", ["--quiet", str(file), "--", "-std=c23", "-Iinclude"])
            for file in files if file.suffix == ".c"]


def tidy_checks(files: list[Path], covered: list[Path]) -> list[Check]:
    """Findings count in every covered file that a unit includes: a template is checked only where it is used."""
    if not files:
        return []
    reported = json.dumps([{"name": f"/{file}"} for file in covered if file.suffix in SOURCES | HEADERS])
    checks = []
    for number, unit in enumerate(units_for(set(files))):
        main = unit.files[0].resolve()
        if len(unit.files) > 1 or main.suffix in HEADERS:
            main = (BUILD / f"lint_{os.getpid()}_{number}.cpp").resolve()
            main.write_text("".join(f'#include "{file.resolve()}"\n' for file in unit.files))
        config = next(folder / ".clang-tidy" for folder in unit.files[0].parents if (folder / ".clang-tidy").exists())
        checks.append(Check("clang-tidy-22", ["--quiet", f"--config-file={config}", "--header-filter=.*",
                                              f"--line-filter={reported}", str(main), "--", *unit.flags]))
    return checks


def script_checks(files: list[Path]) -> list[Check]:
    python = [file for file in files if is_script(file, {".py"}, rb"python[0-9.]*")]
    shell = [file for file in files if is_script(file, {".sh", ".bash"}, rb"(ba|da)?sh")]
    # One call for each file or package, because scripts in different folders may have the same name. Imported files
    # may be exempt.
    mypy = ["--strict", "--allow-untyped-calls", "--follow-imports=silent", "--ignore-missing-imports",
            "--no-error-summary", f"--cache-dir={BUILD}/mypy"]
    typed = {file.parent if (file.parent / "__init__.py").exists() else file for file in python if not is_test(file)}
    checks = [Check("mypy", [*mypy, str(path)]) for path in sorted(typed)]
    if python:
        checks.append(Check("flake8", ["--max-line-length=120", SHORT_EXAMPLE, *map(str, python)]))
    if shell:
        checks.append(Check("shellcheck", ["--external-sources", "--source-path=SCRIPTDIR", *map(str, shell)]))
    return checks


def passes(check: Check) -> bool:
    # Debian's tools come first: a version manager for Python may shadow them.
    environment = {**os.environ, "PATH": "/usr/bin:" + os.environ["PATH"], "MYPYPATH": "python"}
    try:
        ended = subprocess.run([check.tool, *check.arguments], env=environment, text=True, errors="replace",
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    except FileNotFoundError:
        print(f"lint: {check.tool} is not installed; run ./dev setup", flush=True)
        return False
    print(re.sub(r"(?m)^\d+ warnings? generated\.\n", "", ended.stdout), end="", flush=True)
    return ended.returncode == 0


def mutants_are_sound(files: list[Path]) -> bool:
    """A patch that no longer fits the code tests nothing. Keeping one up is worth it only for a hazard or scenario."""
    patches = [file for file in files if file.match("tests/mutants/*.patch")]
    unnamed = [file for file in patches if not re.search(r"^Ids: [A-Z]+-?[0-9]", file.read_text(), re.MULTILINE)]
    for file in unnamed:
        print(f"lint: {file} names no hazard or scenario; add a line such as 'Ids: H12, D-03', or delete the patch")
    stale = [file for file in patches if not passes(Check("git", ["apply", "--check", str(file)]))]
    for file in stale:
        print(f"lint: {file} does not apply; make the same fault in today's code")
    return not unnamed and not stale


def main(paths: list[str]) -> int:
    named = listed_files(paths)
    exempt = exempt_files()
    if paths:  # older files of the apps are checked on request
        exempt -= {file for file in named if file.parts[0] == "apps"}
    files = [file for file in named if file not in exempt]
    covered = [file for file in listed_files([]) if file not in exempt]
    compiled = [file for file in files if file.suffix in SOURCES | HEADERS]
    if not paths and os.environ.get("KEEL_LINT_TURN", "") in map(str, range(TURNS)):
        compiled = files_of_turn(compiled, int(os.environ["KEEL_LINT_TURN"]))
    checks = tidy_checks(compiled, covered)
    checks += c_checks(files) + script_checks(files)
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        failed = {check.tool for check, passed in zip(checks, pool.map(passes, checks)) if not passed}
    for unit in BUILD.glob(f"lint_{os.getpid()}_*.cpp"):
        unit.unlink()
    if not mutants_are_sound(named):
        failed.add("mutants")
    if failed:
        print(f"lint: {', '.join(sorted(failed))} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
