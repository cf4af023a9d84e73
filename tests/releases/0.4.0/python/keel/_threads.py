"""Real threads, and waiting for them from a thread, a greenlet or a coroutine.

gevent and eventlet replace the threads and locks of the standard library with ones that only work within one thread.
"""
import _thread
import asyncio
import contextlib
import importlib.machinery
import importlib.util
import sys
import threading
import time
import types
from typing import Any, Callable, Generic, TypeVar

T = TypeVar("T")
_LONGEST_WAIT = 3600.0  # of one call of a lock


def _is_patched() -> bool:
    return not isinstance(_thread.start_new_thread, types.BuiltinFunctionType)


def _original_module() -> Any:
    spec = importlib.machinery.BuiltinImporter.find_spec("_thread")
    if not _is_patched() or spec is None:
        return _thread
    module = importlib.util.module_from_spec(spec)
    importlib.machinery.BuiltinImporter.exec_module(module)
    return module


_original = _original_module()
_start_new_thread, _allocate_lock = _original.start_new_thread, _original.allocate_lock
thread_id: Callable[[], int] = _original.get_ident


def start(name: str, function: Callable[[], object]) -> None:
    """Starts a daemon thread: the interpreter would wait for any other before it closes the replicas."""
    if _is_patched():
        _start_new_thread(_run_with_hub, (function,))
    else:
        threading.Thread(target=function, name=name, daemon=True).start()


def _run_with_hub(function: Callable[[], object]) -> None:
    """gevent gives a hub to each thread that waits, and never closes its descriptors."""
    try:
        function()
    finally:
        if uses_gevent():
            sys.modules["gevent"].get_hub().destroy(destroy_loop=True)


def keep_hub_alive(until: "Event") -> None:
    """Otherwise gevent raises LoopExit in a greenlet that waits for nothing but a real thread."""
    if uses_gevent():
        watcher = sys.modules["gevent"].get_hub().loop.async_()
        watcher.start(watcher.close)

        def release() -> None:
            with contextlib.suppress(ValueError):  # the hub has ended with its thread
                watcher.send()

        until.when_set(release)


def uses_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and (monkey.is_module_patched("socket") or monkey.is_module_patched("threading"))


class Event:
    """Set once. It takes no lock, so the garbage collector and signal handlers may use it too."""

    def __init__(self) -> None:
        self._is_set = False
        self._callbacks: list[Callable[[], object]] = []

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        while self._callbacks:
            try:
                callback = self._callbacks.pop(0)
            except IndexError:  # another thread has taken it
                return
            callback()

    def when_set(self, callback: Callable[[], object]) -> None:
        """Calls it once, on any thread."""
        self._callbacks.append(callback)
        if self._is_set:
            self.set()

    def wait(self, timeout: float | None = None) -> bool:
        """Returns `is_set`. Ctrl-C interrupts it, and other greenlets run meanwhile."""
        if self._is_set or not uses_gevent():
            return self.block(timeout)
        hub, woken = sys.modules["gevent"].get_hub(), importlib.import_module("gevent.event").Event()
        return self._wait(lambda: hub.loop.run_callback_threadsafe(woken.set), woken.wait, timeout)

    def block(self, timeout: float | None = None) -> bool:
        """Like `wait`, on a thread that has no greenlets."""
        if self._is_set:
            return True
        gate = _allocate_lock()
        gate.acquire()
        return self._wait(gate.release, lambda seconds: gate.acquire(True, seconds), timeout)

    async def wait_async(self) -> None:
        loop = asyncio.get_running_loop()
        woken = loop.create_future()

        def complete() -> None:
            if not woken.done():
                woken.set_result(None)

        def wake() -> None:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(complete)

        self.when_set(wake)
        try:
            await woken
        finally:
            self._forget(wake)

    def _wait(self, wake: Callable[[], object], sleep: Callable[[float], object], timeout: float | None) -> bool:
        end = time.monotonic() + (float("inf") if timeout is None else timeout)
        self.when_set(wake)
        try:
            while not self._is_set and (left := end - time.monotonic()) > 0:
                sleep(min(left, _LONGEST_WAIT))
        finally:
            self._forget(wake)
        return self._is_set

    def _forget(self, callback: Callable[[], object]) -> None:
        with contextlib.suppress(ValueError):
            self._callbacks.remove(callback)


class Future(Generic[T]):
    """The result of a call, which cannot be cancelled."""

    def __init__(self) -> None:
        self.finished = Event()
        self._raised: BaseException | None = None

    def done(self) -> bool:
        return self.finished.is_set()

    def set_result(self, value: T) -> None:
        self._value = value
        self.finished.set()

    def set_exception(self, raised: BaseException) -> None:
        self._raised = raised
        self.finished.set()

    def add_done_callback(self, callback: Callable[["Future[T]"], object]) -> None:
        self.finished.when_set(lambda: callback(self))

    def result(self) -> T:
        self.finished.wait()
        if self._raised is not None:
            raise self._raised
        return self._value

    async def result_async(self) -> T:
        await self.finished.wait_async()
        return self.result()
