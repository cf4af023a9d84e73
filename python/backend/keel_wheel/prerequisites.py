"""Tells a user whose build has failed what to install."""
import os
import shutil
import subprocess

from . import project


def missing_programs() -> set[str]:
    def has(*names: str) -> bool:
        return any(map(shutil.which, names))
    found = {"CMake": has("cmake"), "Ninja": has("ninja", "make"),
             "GCC": bool(os.environ.get("CXX")) or has("c++", "g++", "clang++")}
    return {program for program, is_there in found.items() if not is_there}


def _missing_libraries() -> set[str]:
    """All of them, on a system that cannot tell."""
    script = project.REPOSITORY / "packaging/missing-packages"
    path = os.environ.get("PATH", "") + os.pathsep + os.defpath
    bash = shutil.which("bash", path=path)
    if bash is None:
        return set()
    listed = subprocess.run([bash, script, "run"], env={**os.environ, "PATH": path}, capture_output=True, text=True)
    return set(listed.stdout.split())


def advice(problem: str) -> str:
    text = f"keel: {problem}. The build needs GCC 16, CMake 4.4 and Ninja."
    if programs := missing_programs():
        text += f" Not on the PATH: {', '.join(sorted(programs))}."
    if packages := _missing_libraries():
        text += (f" These Debian packages are missing:\n\n    apt-get install {' '.join(sorted(packages))}\n\n"
                 "On a system without apt, install their equivalents.")
    return text
