"""The lives of keel.h's handles, and of the objects that its callbacks use.

Keel's threads call into Python, so every replica and client is closed before the interpreter ends.
"""
import _thread
import atexit
import ctypes
import itertools
import logging
import os
import threading
from concurrent.futures import Future
from typing import Any, Callable

from . import _abi
from ._errors import InvalidError, check

logger = logging.getLogger("keel")
this_thread = threading.local()  # has `is_task` while it runs a function of while_leading

kept: dict[int, Any] = {}  # by the numbers that callbacks get as `user`
_numbers = itertools.count(1)


def keep(thing: object) -> int:
    number = next(_numbers)
    kept[number] = thing
    return number


@_abi.Ended
def forget(number: int) -> None:
    del kept[number]


@_abi.Log
def log(_: int, level: int, subject: bytes, text: bytes) -> None:
    levels = (5, logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)
    logger.getChild(subject.decode()).log(levels[min(level, 4)], "%s", text.decode(errors="replace"))


def may_wait_for_an_end() -> bool:
    return not _abi.library().keel_in_callback() and not hasattr(this_thread, "is_task")


def in_background(work: Callable[[], None]) -> "Future[None]":
    """For a blocking function of keel.h: Ctrl-C interrupts the wait for a future, but not that function."""
    future: Future[None] = Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            work()
            future.set_result(None)
        except Exception as error:
            future.set_exception(error)

    try:
        _thread.start_new_thread(run, ())  # takes no lock, which the garbage collector's thread might hold
    except RuntimeError:  # the interpreter is ending
        run()
    return future


class Handle:
    """Freed with its last reference, so no call can still be using it."""

    def __init__(self, kind: str, address: int | None = None) -> None:
        self._as_parameter_ = self.output = ctypes.c_void_p(address)  # for ctypes; for the function that opens it
        self._process = os.getpid()
        self._free = getattr(_abi.library(), f"keel_{kind}_free")

    def is_inherited(self, getpid: Callable[[], int] = os.getpid) -> bool:
        return self._process != getpid()

    def usable(self) -> "Handle":
        if self.is_inherited():
            raise InvalidError("this object belongs to the parent process: open another one after a fork")
        return self

    def free(self) -> None:
        address, self.output.value = self.output.value, None
        if address and not self.is_inherited():
            self._free(address)

    def __del__(self) -> None:
        self.free()


class OwnerHandle(Handle):
    """That of a replica or a client, which has threads until it is closed."""

    def __init__(self, kind: str) -> None:
        super().__init__(kind)
        self._close = getattr(_abi.library(), f"keel_{kind}_close")
        _running.add(self)

    def is_running(self) -> bool:
        return self in _running and not self.is_inherited()

    def close(self) -> "Future[None]":
        def work() -> None:
            if self.output and self.is_running():
                check(self._close(self))
            _running.discard(self)

        return in_background(work)


_running: set[OwnerHandle] = set()


@atexit.register
def _close_all() -> None:
    try:
        for closing in [handle.close() for handle in list(_running) if handle.is_running()]:
            closing.result()
    except KeyboardInterrupt:  # a machine or a task does not return, and would crash an interpreter that ends
        os._exit(130)
