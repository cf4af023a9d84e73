"""Replays a script in other processes, because only there do sets get another order, and clocks another day."""
import contextlib
import gc
import os
import pickle
import subprocess
import sys
import time
import types
from pathlib import Path
from typing import Callable, Collection

from ._machine import Machine
from ._testing_replay import Call, Player, Record

_PROCESSES = 6  # a set of two strings has the same order in each with a probability of one half
_TIME_ZONES = ("WEST+12", "EAST-14")  # their dates always differ
_LATER_SECONDS = 400 * 86_400 + 3_660  # another year, month, day, hour and minute
_JOB_VARIABLE = "KEEL_TESTING_JOB"
_MAIN_NAME = "__keel_main__"  # so that the script's `if __name__ == "__main__"` is false


class NoProcess(Exception):
    """Another process cannot make the machine."""


def replay_elsewhere(make: Callable[[], Machine], script: list[Call], saves_after: Collection[int],
                     directory: Path) -> list[Record]:
    """Raises NoProcess."""
    try:
        pickled = pickle.dumps(make)
    except Exception as problem:
        raise NoProcess(str(problem)) from None
    main = getattr(sys.modules["__main__"], "__file__", None) if b"__main__" in pickled else None
    job = directory / "job"
    job.write_bytes(pickle.dumps((main, pickled, script, saves_after)))
    home = getattr(sys.modules.get(getattr(make, "__module__", "")), "__file__", None)
    paths = [*sys.path, str(Path(__file__).parents[1]), *([str(Path(home).parent)] if home else [])]
    command = [sys.executable, "-B", "-c", f"import {__name__} as child; child.main()"]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(paths), _JOB_VARIABLE: str(job)}
    with contextlib.ExitStack() as stack:
        children = {
            seed: stack.enter_context(subprocess.Popen(
                command, env={**environment, "PYTHONHASHSEED": str(seed), "TZ": _TIME_ZONES[seed % 2]},
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                stderr=stack.enter_context(open(f"{job}.{seed}.log", "wb"))))
            for seed in range(1, _PROCESSES + 1)}
    try:
        return [pickle.loads(Path(f"{job}.{seed}").read_bytes()) for seed in children]
    except FileNotFoundError as missing:
        said = Path(f"{missing.filename}.log").read_text(errors="replace").splitlines()
        raise NoProcess(said[-1] if said else "the process has ended early") from None


def is_child() -> bool:
    return _JOB_VARIABLE in os.environ


def serve() -> None:
    """Ends this process after its replay. Raises AttributeError if the machine's class is not defined yet."""
    job = Path(os.environ[_JOB_VARIABLE])
    _, pickled, script, saves_after = pickle.loads(job.read_bytes())
    make = pickle.loads(pickled)
    sys.modules["__main__"].__name__ = "__main__"
    for value in gc.get_objects():
        if issubclass(type(value), (type, types.FunctionType)) and getattr(value, "__module__", "") == _MAIN_NAME:
            value.__module__ = "__main__"  # a snapshot may name it
    record = Player(make, job.parent, saves_after).play(script)
    Path(f"{job}.{os.environ['PYTHONHASHSEED']}").write_bytes(pickle.dumps(record))
    os._exit(0)  # the rest of a script without that `if` must not run


def main() -> None:
    seconds, nanoseconds = time.time, time.time_ns
    time.time = lambda: seconds() + _LATER_SECONDS
    time.time_ns = lambda: nanoseconds() + _LATER_SECONDS * 10**9
    if path := pickle.loads(Path(os.environ[_JOB_VARIABLE]).read_bytes())[0]:
        module = sys.modules["__main__"] = sys.modules[_MAIN_NAME] = types.ModuleType(_MAIN_NAME)
        module.__file__ = path
        exec(compile(Path(path).read_bytes(), path, "exec"), vars(module))
    serve()
