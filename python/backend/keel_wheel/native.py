"""Compiles libkeel-c and keelctl, and collects the files that they need at run time."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from . import prerequisites, project

# The names of these libraries change with each version, so they go into the wheel. OpenSSL does not, because it needs
# the system's security updates. Nor does SQLite: two copies of it in one process would break each other's file locks.
_BUNDLED = re.compile(r"^\s*(lib(?:fmt|boost_\w+)\.so\S*) => (.+) \(0x[0-9a-f]+\)$", re.MULTILINE)
_BYTES_PER_JOB = 2 << 30
_OPTIONS = (
    "-DCMAKE_BUILD_TYPE=Release", "-DKEEL_BUILD_TESTS=OFF", "-DKEEL_WITH_SIM=OFF", "-DKEEL_WITH_LUA=OFF",
    "-DKEEL_WITH_TLS=ON", "-DKEEL_WITH_SQLITE=ON",
    # The quickest way to compile everything once.
    "-DCMAKE_UNITY_BUILD=ON", "-DCMAKE_UNITY_BUILD_BATCH_SIZE=0",
)


def _cmake(*arguments: str | Path) -> bool:
    return subprocess.run(["cmake", *arguments], stdin=subprocess.DEVNULL, stdout=sys.stderr).returncode == 0


def _jobs() -> str:
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    most = min(len(os.sched_getaffinity(0)), max(1, memory // _BYTES_PER_JOB))
    return os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or str(most)


def _configure(tree: Path) -> None:
    """CMake decides whether something is missing, because a library need not come from Debian."""
    if (tree / "build.ninja").exists() or (tree / "Makefile").exists():
        return
    generator = "Ninja" if shutil.which("ninja") else "Unix Makefiles"
    if not _cmake("-S", project.REPOSITORY, "-B", tree, "-G", generator, *_OPTIONS):
        raise SystemExit(prerequisites.advice("CMake did not find all that the engine needs"))


def _build_tree(work: Path) -> Path:
    named = os.environ.get("KEEL_BUILD_DIR")
    if named and not os.path.isabs(named):
        raise SystemExit(f"keel: invalid KEEL_BUILD_DIR '{named}': expected an absolute path, because pip builds in "
                         "another folder")
    return Path(named) if named else work / "build"


def build(work: Path) -> dict[str, Path]:
    """Returns the files by the names under which they are loaded. Some are in the empty folder `work`."""
    if sys.platform != "linux":
        raise SystemExit(f"keel: Keel runs only on Linux, not on {sys.platform}")
    tree = _build_tree(work)
    if prerequisites.missing_programs():
        raise SystemExit(prerequisites.advice("the engine cannot be compiled"))
    _configure(tree)
    if not _cmake("--build", tree, "--parallel", _jobs(), "--target", "keel_c", "wheel_keelctl"):
        raise SystemExit(prerequisites.advice("the engine did not compile"))

    prefix = work / "installed"
    for component in ("c", "wheel"):
        if not _cmake("--install", tree, "--component", component, "--strip", "--prefix", prefix):
            raise SystemExit(f"keel: cannot copy the engine from {tree}: see CMake's message above")
    files = {"libkeel-c.so.1": next(prefix.rglob("libkeel-c.so.1")), "keelctl": prefix / "bin/keelctl"}
    # Asks about the files in the build tree, which know where their libraries are.
    keelctl = next(tree.glob("apps/wheel/keelctl"), tree / "bin/keelctl")
    needed = subprocess.check_output(["ldd", tree / "libkeel-c.so.1", keelctl], text=True)
    return files | {name: Path(path) for name, path in _BUNDLED.findall(needed)}
