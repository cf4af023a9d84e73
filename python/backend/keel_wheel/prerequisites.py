"""Tells a user whose build has failed what to install."""
import os
import re
import shutil
import subprocess

from . import project

_OPTIONAL = {"ccache", "mold"}  # they only make the build quicker


def _needed() -> set[str]:
    group = (project.REPOSITORY / "packages.txt").read_text("utf-8").partition("\n[run]\n")[2].partition("\n[")[0]
    return set(re.findall(r"^[a-z0-9]\S*", group, re.MULTILINE)) - _OPTIONAL


def _programs() -> dict[str, bool]:
    """For the Debian package of each program, whether that program or an equivalent is there."""
    def has(*names: str) -> bool:
        return any(map(shutil.which, names))
    return {"cmake": has("cmake"), "ninja-build": has("ninja", "make"),
            "g++": bool(os.environ.get("CXX")) or has("c++", "g++", "clang++")}


def missing_programs() -> set[str]:
    return {package for package, is_there in _programs().items() if not is_there}


def _missing_libraries() -> set[str]:
    """All of them, on a system that cannot tell."""
    libraries = _needed() - set(_programs())
    query = shutil.which("dpkg-query") or shutil.which("dpkg-query", path=os.defpath)
    if query is None:
        return libraries
    listed = subprocess.run([query, "-W", "-f=${db:Status-Status} ${Package}\n", *libraries], capture_output=True,
                            text=True).stdout
    return libraries - set(re.findall(r"^installed (\S+)$", listed, re.MULTILINE))


def advice(problem: str) -> str:
    missing = missing_programs() | _missing_libraries()
    lead = "These Debian packages are missing" if missing else "The build uses these Debian packages"
    return (f"keel: {problem}. {lead}:\n\n"
            f"    apt-get install {' '.join(sorted(missing or _needed()))}\n\n"
            "The names are those of Debian 12. Elsewhere, install their equivalents, with GCC 12 or Clang 19 or later.")
