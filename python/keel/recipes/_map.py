"""Maps, and watching them."""
import asyncio
import bisect
import collections
import contextlib
import ctypes
import dataclasses
import threading
import time
import weakref
from typing import Any, Iterator, TypeVar, overload

from .._abi import bytes_at
from .._arguments import Data, as_milliseconds, as_number
from .._calls import check_may_wait
from .._errors import ConflictError, StoppingError
from .._threads import Future
from ._abi import Result
from ._calls import Call, Named, Stop, data_in, is_ok, sized

T = TypeVar("T")
_AFTER_ALL_KEYS = b"\xff" * 1025


@dataclasses.dataclass(frozen=True)
class Item:
    """An item of a map. Versions rise over all maps of a cluster."""
    key: str
    value: bytes
    version: int

    @property
    def text(self) -> str:
        """The value as UTF-8."""
        return self.value.decode(errors="replace")


@dataclasses.dataclass(frozen=True)
class Change:
    """The new value of an item; None if it was deleted, or has expired."""
    key: str
    value: bytes | None
    version: int

    @property
    def text(self) -> str | None:
        """The value as UTF-8."""
        return None if self.value is None else self.value.decode(errors="replace")


@dataclasses.dataclass(frozen=True)
class _Page:
    changes: list[Change]
    has_more: bool
    revision: int
    map_size: int

    def items(self) -> list[Item]:
        return [Item(each.key, each.value or b"", each.version) for each in self.changes]


def _key_of(encoded: bytes) -> str:
    return encoded.decode(errors="surrogateescape")


def _page_in(result: Result) -> _Page:
    items = [each.contents for each in result.items[:result.item_count]]
    changes = [Change(_key_of(bytes_at(item.key, item.key_size)),
                      bytes_at(item.value, item.value_size) if item.value else None, item.version) for item in items]
    return _Page(changes, bool(result.has_more), result.revision, result.count)


def _conditions(if_value: Data | None, if_version: int | None) -> dict[str, Any]:
    conditions: dict[str, Any] = {}
    if if_value is not None:
        conditions["if_value"], conditions["if_value_size"] = sized(if_value, "the expected value")
    if if_version is not None:
        conditions["if_version"] = ctypes.pointer(ctypes.c_uint64(as_number(if_version, "if_version")))
    return conditions


class Map(Named):
    """Keys are text, and values arrive as bytes. `[]`, `del`, `in`, `len` and `for` work as with a dict."""

    @overload
    def get(self, key: Data, *, timeout: float | None = None) -> bytes | None: ...

    @overload
    def get(self, key: Data, default: T, *, timeout: float | None = None) -> bytes | T: ...

    def get(self, key: Data, default: object = None, *, timeout: float | None = None) -> object:
        item = self.item(key, timeout=timeout)
        return default if item is None else item.value

    @overload
    async def get_async(self, key: Data, *, timeout: float | None = None) -> bytes | None: ...

    @overload
    async def get_async(self, key: Data, default: T, *, timeout: float | None = None) -> bytes | T: ...

    async def get_async(self, key: Data, default: object = None, *, timeout: float | None = None) -> object:
        item = await self.item_async(key, timeout=timeout)
        return default if item is None else item.value

    def item(self, key: Data, *, timeout: float | None = None) -> Item | None:
        """The value with its version."""
        return self._item(key, timeout).wait()

    async def item_async(self, key: Data, *, timeout: float | None = None) -> Item | None:
        return await self._item(key, timeout).wait_async()

    def put(self, key: Data, value: Data, *, ttl: float | None = None, if_value: Data | None = None,
            if_version: int | None = None, timeout: float | None = None) -> int | None:
        """Sets an item, which is removed after `ttl`, and returns its version; None if a condition does not hold.

        `if_version=0` asks that there is no such item.
        """
        return self._put(key, value, ttl, if_value, if_version, timeout).wait()

    async def put_async(self, key: Data, value: Data, *, ttl: float | None = None, if_value: Data | None = None,
                        if_version: int | None = None, timeout: float | None = None) -> int | None:
        return await self._put(key, value, ttl, if_value, if_version, timeout).wait_async()

    def compare_and_set(self, key: Data, expected: Data | None, value: Data, *, ttl: float | None = None,
                        timeout: float | None = None) -> bool:
        """Sets the item if it has the value `expected`, where None stands for no item."""
        return self.put(key, value, ttl=ttl, if_value=expected, if_version=0 if expected is None else None,
                        timeout=timeout) is not None

    async def compare_and_set_async(self, key: Data, expected: Data | None, value: Data, *, ttl: float | None = None,
                                    timeout: float | None = None) -> bool:
        return await self.put_async(key, value, ttl=ttl, if_value=expected, if_version=0 if expected is None else None,
                                    timeout=timeout) is not None

    def delete(self, key: Data, *, if_value: Data | None = None, if_version: int | None = None,
               timeout: float | None = None) -> bool:
        """False if there is no such item, or a condition does not hold."""
        return self._delete(key, if_value, if_version, timeout).wait()

    async def delete_async(self, key: Data, *, if_value: Data | None = None, if_version: int | None = None,
                           timeout: float | None = None) -> bool:
        return await self._delete(key, if_value, if_version, timeout).wait_async()

    def items(self, prefix: Data = "", *, timeout: float | None = None) -> list[tuple[str, bytes]]:
        """The keys with this prefix in their order, with their values. Each page of up to 1,000 is of one moment."""
        return [(each.key, each.value) for page in self._pages(prefix, timeout) for each in page.items()]

    async def items_async(self, prefix: Data = "", *, timeout: float | None = None) -> list[tuple[str, bytes]]:
        return [(each.key, each.value) for page in await self._pages_async(prefix, timeout) for each in page.items()]

    def keys(self, prefix: Data = "", *, timeout: float | None = None) -> list[str]:
        return [key for key, _ in self.items(prefix, timeout=timeout)]

    def watch(self, prefix: Data = "", *, after: int | None = None, initial: bool = False,
              timeout: float | None = None) -> "Watch":
        """The changes of the keys with this prefix: from now on, or `after` a version or a `Watch.revision`.

        With `initial`, the present items come first, so that you can keep a copy.
        """
        if after is not None:
            return self._watch_after(prefix, after, initial)
        pages = self._pages(prefix, timeout) if initial else [self._list(prefix, _AFTER_ALL_KEYS, timeout).wait()]
        return Watch(self, prefix, pages)

    async def watch_async(self, prefix: Data = "", *, after: int | None = None, initial: bool = False,
                          timeout: float | None = None) -> "Watch":
        if after is not None:
            return self._watch_after(prefix, after, initial)
        if initial:
            return Watch(self, prefix, await self._pages_async(prefix, timeout))
        return Watch(self, prefix, [await self._list(prefix, _AFTER_ALL_KEYS, timeout).wait_async()])

    def __getitem__(self, key: Data) -> bytes:
        item = self.item(key)
        if item is None:
            raise KeyError(key)
        return item.value

    def __setitem__(self, key: Data, value: Data) -> None:
        self.put(key, value)

    def __delitem__(self, key: Data) -> None:
        if not self.delete(key):
            raise KeyError(key)

    def __contains__(self, key: Data) -> bool:
        return self.item(key) is not None

    def __iter__(self) -> Iterator[str]:
        return iter(self.keys())

    def __len__(self) -> int:
        return self._list("", _AFTER_ALL_KEYS, None).wait().map_size

    def _item(self, key: Data, timeout: float | None) -> Call[Item | None]:
        encoded, size = sized(key, "key")
        return self._call(lambda result: Item(_key_of(encoded), data_in(result), result.version) if result.ok else None,
                          "map_get", encoded, size, timeout=timeout)

    def _put(self, key: Data, value: Data, ttl: float | None, if_value: Data | None, if_version: int | None,
             timeout: float | None) -> Call[int | None]:
        return self._call(lambda result: result.version or None, "map_put", *sized(key, "key"), *sized(value, "value"),
                          timeout=timeout, ttl_ms=as_milliseconds(ttl, "ttl"), **_conditions(if_value, if_version))

    def _delete(self, key: Data, if_value: Data | None, if_version: int | None, timeout: float | None) -> Call[bool]:
        return self._call(is_ok, "map_erase", *sized(key, "key"), timeout=timeout, **_conditions(if_value, if_version))

    def _list(self, prefix: Data, first: Data, timeout: float | None) -> Call[_Page]:
        return self._call(_page_in, "map_list", *sized(prefix, "prefix"), *sized(first, "key"), timeout=timeout)

    def _pages(self, prefix: Data, timeout: float | None) -> list[_Page]:
        pages = [self._list(prefix, "", timeout).wait()]
        while pages[-1].has_more:
            pages.append(self._list(prefix, pages[-1].changes[-1].key + "\0", timeout).wait())
        return pages

    async def _pages_async(self, prefix: Data, timeout: float | None) -> list[_Page]:
        pages = [await self._list(prefix, "", timeout).wait_async()]
        while pages[-1].has_more:
            pages.append(await self._list(prefix, pages[-1].changes[-1].key + "\0", timeout).wait_async())
        return pages

    def _watch_after(self, prefix: Data, after: int, initial: bool) -> "Watch":
        if initial:
            raise ValueError("give either `after` or `initial`")
        return Watch(self, prefix, [_Page([], False, as_number(after, "after"), 0)])

    def _changes(self, prefix: Data, after: int, timeout: float | None, stop: Stop) -> Call[_Page]:
        return self._await(_page_in, "map_changes", *sized(prefix, "prefix"), after, timeout=timeout, stop=stop)


class Watch:
    """Changes in their order, each once. Iterate over it with `for` or `async for`, which end when you close it.

    An error, Ctrl-C or a cancellation loses no change. CompactedError: you have stayed away for too long, or the
    cluster was restored; watch again with `initial`. One thread or task may wait at a time.
    """

    def __init__(self, source: Map, prefix: Data, pages: list[_Page]) -> None:
        """Only for `Map.watch`."""
        self._map, self._prefix = source, prefix
        self._changes = collections.deque(change for page in pages for change in page.changes)
        self._fetched = self._revision = pages[0].revision
        self._initial = len(self._changes)  # these are not in the order of their versions
        # A later page has the effects of later changes. Each begins after the last key of the one before.
        self._page_ends = [sized(page.changes[-1].key, "key")[0] for page in pages[:-1]]
        self._page_revisions = [page.revision for page in pages]
        self._is_closed = False
        self._prepare_waiting()

    def _prepare_waiting(self) -> None:
        """The child of a fork does this again, because it lacks its parent's pending call and waiting thread."""
        self._stop = Stop()
        self._pending: Future[_Page] | None = None  # outlasts a caller that gives up, and so keeps up with the cluster
        self._busy = threading.Lock()
        weakref.finalize(self, self._stop.request).atexit = False

    @property
    def revision(self) -> int:
        """Pass this as `after`, to go on after the changes that you have got. 0 until you have all initial items."""
        return 0 if self._initial else self._revision if self._changes else self._fetched

    def next(self, timeout: float | None = None) -> Change | None:
        """None if nothing has changed within `timeout`."""
        with self._alone():
            for pending, left in self._calls(timeout):
                pending.finished.wait(left)
            return self._take()

    async def next_async(self, timeout: float | None = None) -> Change | None:
        with self._alone():
            for pending, left in self._calls(timeout):
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(pending.finished.wait_async(), left)
            return self._take()

    def close(self) -> None:
        """Any thread may close it, which ends the wait."""
        self._is_closed = True
        self._stop.request()

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> "Watch":
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Change:
        try:
            while not self._is_closed:
                if (change := self.next()) is not None:
                    return change
        except StoppingError:
            if not self._is_closed:
                raise
        raise StopIteration

    def __aiter__(self) -> "Watch":
        return self

    async def __anext__(self) -> Change:
        try:
            while not self._is_closed:
                if (change := await self.next_async()) is not None:
                    return change
        except StoppingError:
            if not self._is_closed:
                raise
        raise StopAsyncIteration

    @contextlib.contextmanager
    def _alone(self) -> Iterator[None]:
        check_may_wait()
        if self._stop.handle.is_inherited():
            self._prepare_waiting()
        if not self._busy.acquire(blocking=False):
            raise ConflictError("another thread or task is using this watch")
        try:
            if self._is_closed:
                raise StoppingError("this watch is closed")
            yield
        finally:
            self._busy.release()

    def _calls(self, timeout: float | None) -> Iterator[tuple["Future[_Page]", float | None]]:
        """Each call to wait for, and for how long, until there are changes or `timeout` has passed."""
        end = None if timeout is None else time.monotonic() + as_milliseconds(timeout, "timeout", 0) / 1000
        while not self._changes:
            left = None if end is None else max(end - time.monotonic(), 0)
            is_new = self._pending is None
            pending = self._pending = self._pending or self._map._changes(self._prefix, self._fetched, left,
                                                                          self._stop).begin()
            yield pending, None if is_new else left  # a new call ends by itself
            if not pending.done():
                return
            self._pending = None
            page = pending.result()
            self._store(page)
            if is_new and not page.changes:
                return

    def _store(self, page: _Page) -> None:
        self._revision = self._fetched
        self._changes.extend(change for change in page.changes if not self._was_listed(change))
        self._fetched = page.revision

    def _was_listed(self, change: Change) -> bool:
        return change.version <= self._page_revisions[bisect.bisect_left(self._page_ends, sized(change.key, "key")[0])]

    def _take(self) -> Change | None:
        if not self._changes:
            return None
        change = self._changes.popleft()
        if self._initial > 0:
            self._initial -= 1
        else:
            self._revision = change.version
        return change
