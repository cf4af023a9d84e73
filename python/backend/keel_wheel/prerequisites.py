"""Tells a user whose build has failed what to install."""
import os
import shutil
import subprocess

from . import project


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
    script = project.REPOSITORY / "packaging/missing-packages"
    path = os.environ.get("PATH", "") + os.pathsep + os.defpath
    bash = shutil.which("bash", path=path)
    if bash is None:
        return set()
    listed = subprocess.run([bash, script, "run"], env={**os.environ, "PATH": path}, capture_output=True, text=True)
    return set(listed.stdout.split()) - set(_programs())


def advice(problem: str) -> str:
    missing = missing_programs() | _missing_libraries()
    if not missing:
        return f"keel: {problem}. See the messages above."
    return (f"keel: {problem}. These Debian packages are missing:\n\n"
            f"    apt-get install {' '.join(sorted(missing))}\n\n"
            "On a system without apt, install their equivalents, with GCC 12 or Clang 19 or later.")
