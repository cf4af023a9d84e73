"""The lives of keel.h's handles, and of the objects that its callbacks use.

Keel's threads call into Python, so every replica and client is closed before the interpreter ends.
"""
import asyncio
import atexit
import contextlib
import contextvars
import ctypes
import inspect
import itertools
import logging
import multiprocessing.util  # noqa: F401  (see _close_all)
import os
import sys
from typing import Any, Callable, Iterator, TypeVar

from . import _abi
from ._errors import InvalidError, StoppingError, check, message_of
from ._threads import Event, Future, start, thread_id

_Self = TypeVar("_Self", bound="Handle")
logger = logging.getLogger("keel")
task_process = contextvars.ContextVar("keel_task_process", default=0)  # its id, in a function of while_leading
blocked_loops: list[asyncio.AbstractEventLoop | None] = []  # whose threads wait in a `close`

kept: dict[int, Any] = {}  # by the numbers that callbacks get as `user`
after_fork: list[Callable[[], object]] = []  # called in the child, at the latest when it makes its first handle
_numbers = itertools.count(1)
_this_process = os.getpid()
_exiting_thread: int | None = None  # set once `_close_all` has closed what was open


def _note_process() -> int:
    """Also called for each new handle, because a server such as uWSGI forks without Python's hooks."""
    global _this_process, _exiting_thread
    if (process := os.getpid()) != _this_process:
        for forget in after_fork:
            forget()
        _this_process, _exiting_thread = process, None
    return process


def keep(thing: object) -> int:
    number = next(_numbers)
    kept[number] = thing
    return number


@_abi.Log
def log(_: int, level: int, subject: bytes, text: bytes) -> None:
    levels = (5, logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)
    logger.getChild(subject.decode()).log(levels[min(level, 4)], "%s", message_of(text))


def may_wait_for_an_end() -> bool:
    return not _abi.library().keel_in_callback() and task_process.get() != _this_process


def _is_logging() -> bool:
    """Then this thread may hold the lock of a log handler, as when a signal has interrupted it there."""
    frame = inspect.currentframe()
    while frame is not None and frame.f_globals.get("__name__") != "logging":
        frame = frame.f_back
    return frame is not None


def exit_now(raised: BaseException | None) -> None:
    """Ends the process with the status that the exception would give, but without ending the interpreter."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(Exception):
            stream.flush()
    status = raised.code if isinstance(raised, SystemExit) else 130 if isinstance(raised, KeyboardInterrupt) else raised
    os._exit(status if isinstance(status, int) else 0 if status is None else 1)


def running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def wait_for_an_end(closing: "Future[None]") -> None:
    """Closing waits for leader tasks, which must learn that their loop cannot run meanwhile."""
    if _is_logging():  # closing also waits for the last lines of the log
        return
    loop = running_loop()
    blocked_loops.append(loop)
    try:
        closing.result()
    finally:
        blocked_loops.remove(loop)


class Handle:
    """Freed with its last reference, so no call can still be using it."""

    def __init__(self, kind: str, address: int | None = None) -> None:
        self._as_parameter_ = self.output = ctypes.c_void_p(address)  # for ctypes; for the function that opens it
        self.kind = kind  # as in the names of keel.h
        self._process = _note_process()
        self._free = getattr(_abi.library(), f"keel_{kind}_free")

    def is_inherited(self, getpid: Callable[[], int] = os.getpid) -> bool:
        return self._process != getpid()

    def usable(self) -> "Handle":
        if self._process != _this_process:  # a system call would be a tenth of what a command costs
            raise InvalidError("this object belongs to the parent process: open another one after a fork")
        return self

    def for_this_process(self: _Self, reopen: Callable[[], _Self],
                         discard: Callable[[_Self], object] = lambda _: None) -> _Self:
        """Returns this handle, or in the child of a fork the one that replaces it.

        Threads that race here each open one, and all use the first. A lock could be held at the next fork.
        """
        handle = self
        while handle.is_inherited():
            if "_successor" not in (attributes := vars(handle)):
                opened = reopen()
                if attributes.setdefault("_successor", opened) is not opened:
                    discard(opened)
            handle = attributes["_successor"]
        return handle

    def free(self) -> None:
        address, self.output.value = self.output.value, None
        if address and not self.is_inherited():
            self._free(address)

    def __del__(self) -> None:
        self.free()


class OwnerHandle(Handle):
    """That of a replica or a client, which has threads until it is closed.

    One of them does the closing, because Ctrl-C interrupts no function of keel.h. It is started beforehand: the garbage
    collector must take no lock, and Python 3.12 starts no thread at exit.
    """

    def __init__(self, kind: str) -> None:
        super().__init__(kind)
        self._lent: list[tuple[Handle, Event]] = []  # each with the event of its end
        self._opened = Event()  # or failed to open
        self._closing = Event()
        self._closed: Future[None] = Future()
        self._has_closer = False

    @contextlib.contextmanager
    def opening(self) -> Iterator[None]:
        """A closing that is asked for meanwhile, as at exit, waits until the block has ended."""
        try:
            start(f"keel {self.kind} closer", self._close_when_asked)
            self._has_closer = True
            _running.add(self)
            if _exiting_thread not in (None, thread_id()):
                raise StoppingError(f"cannot open a {self.kind}: the interpreter is exiting")
            yield
        finally:
            self._opened.set()

    def lend_thread(self, purpose: str) -> int | None:
        """Starts a thread for the library, and returns the address of its keel_thread."""
        thread, ended = Handle("thread"), Event()
        check(_abi.library().keel_thread_open(thread.output))

        def run() -> None:
            try:
                check(_abi.library().keel_thread_run(thread))
            finally:
                ended.set()

        start(f"keel {purpose}", run)
        self._lent.append((thread, ended))
        return thread.output.value

    def is_running(self) -> bool:
        return self in _running and not self.is_inherited()

    def is_closing(self) -> bool:
        return self._closing.is_set()

    def close(self) -> "Future[None] | None":
        if self.is_inherited():
            return None
        self._closing.set()
        return self._closed if self._has_closer else None

    def _close_when_asked(self) -> None:
        self._closing.block()
        self._opened.block()
        library = _abi.library()
        try:
            if self.output:
                check(getattr(library, f"keel_{self.kind}_close")(self))
            for thread, ended in self._lent:
                library.keel_thread_stop(thread)
                ended.block()
        except Exception as error:
            self._closed.set_exception(error)
        else:
            _running.discard(self)
            self._closed.set_result(None)


_running: set[OwnerHandle] = set()
os.register_at_fork(after_in_child=_note_process)


def _close_running() -> None:
    for closing in [handle.close() for handle in list(_running)]:
        if closing is not None:
            closing.finished.block()


@atexit.register
def _close_all() -> None:
    """Registered after the exit handler of multiprocessing, and so called before it.

    That one would wait for the processes of leader tasks, and end the pools that these tasks wait for.
    """
    global _exiting_thread
    try:
        _close_running()  # a task may still open a client to clean up
        _exiting_thread = thread_id()
        _close_running()  # daemon threads go on, and may have opened more
    except BaseException as raised:  # from a signal handler. A machine that still runs would crash the interpreter
        exit_now(raised)
