"""Work queues."""
import contextlib
import dataclasses
import os

from .._arguments import Data, as_milliseconds, as_seconds
from .._errors import ConflictError, Error
from ._abi import Receipt, Result
from ._calls import Call, Named, data_in, is_ok, sized

_DELAY_AFTER_EXCEPTION = 1.0


@dataclasses.dataclass(frozen=True)
class QueueSize:
    """The number of jobs in a queue."""
    ready: int
    delayed: int
    taken: int


def _size_in(result: Result) -> QueueSize:
    return QueueSize(result.ready, result.delayed, result.taken)


def _delay_ms(delay: float) -> int:
    """A time that has passed means now."""
    return as_milliseconds(max(as_seconds(delay, "delay"), 0), "delay", 0)


def _lease_ms(lease: float) -> int:
    return as_milliseconds(as_seconds(lease, "lease"), "lease")


class Job:
    """One delivery of a job. `with` and `async with` acknowledge it, or after an exception retry it a second later.

    Its calls return False, and change nothing, if the job is gone, was returned, or has been delivered again.
    `with` raises ConflictError then. The child of a fork leaves the job alone at the end of its parent's block.
    """

    def __init__(self, queue: "Queue", result: Result, lease: float) -> None:
        """Only for `Queue.take`."""
        self.id: int = result.job.id
        self.token: int = result.job.token  # a fencing token: higher with each delivery
        self.payload = data_in(result)
        self.deliveries: int = result.deliveries  # 1 the first time
        self._queue, self._lease = queue, lease
        self._is_settled = False  # the program has acknowledged or returned it
        self._process = os.getpid()  # that has taken the job, or entered its block

    @property
    def text(self) -> str:
        """The payload as UTF-8."""
        return self.payload.decode(errors="replace")

    def acknowledge(self, *, timeout: float | None = None) -> bool:
        """Removes the job. The work is done, so this call goes on if you cancel it."""
        return self._call("acknowledge", timeout).wait()

    async def acknowledge_async(self, *, timeout: float | None = None) -> bool:
        return await self._call("acknowledge", timeout).wait_async()

    def retry(self, delay: float = 0, *, timeout: float | None = None) -> bool:
        """Returns the job to the queue, where it is ready after `delay`."""
        return self._call("retry", timeout, delay_ms=_delay_ms(delay)).wait()

    async def retry_async(self, delay: float = 0, *, timeout: float | None = None) -> bool:
        return await self._call("retry", timeout, delay_ms=_delay_ms(delay)).wait_async()

    def extend(self, lease: float | None = None, *, timeout: float | None = None) -> bool:
        """Keeps the job for `lease` from now on, by default for the one that it was taken with."""
        return self._extend(lease, timeout).wait()

    async def extend_async(self, lease: float | None = None, *, timeout: float | None = None) -> bool:
        return await self._extend(lease, timeout).wait_async()

    def __enter__(self) -> "Job":
        self._process = os.getpid()
        return self

    def __exit__(self, raised: type[BaseException] | None, *_: object) -> None:
        if raised is None:
            self._check_kept(self._is_settled or self._is_inherited() or self.acknowledge())
        else:
            self._give_back(_DELAY_AFTER_EXCEPTION)

    async def __aenter__(self) -> "Job":
        return self.__enter__()

    async def __aexit__(self, raised: type[BaseException] | None, *_: object) -> None:
        if raised is None:
            self._check_kept(self._is_settled or self._is_inherited() or await self.acknowledge_async())
        else:
            self._give_back(_DELAY_AFTER_EXCEPTION)

    def __repr__(self) -> str:
        return f"Job({self.payload!r}, id={self.id}, deliveries={self.deliveries})"

    def _call(self, name: str, timeout: float | None, **options: int) -> Call[bool]:
        self._is_settled = self._is_settled or name != "extend"
        return self._queue._call(is_ok, f"work_queue_{name}", Receipt(self.id, self.token), timeout=timeout,
                                 may_stop=name != "acknowledge", **options)

    def _extend(self, lease: float | None, timeout: float | None) -> Call[bool]:
        return self._call("extend", timeout, lease_ms=_lease_ms(self._lease if lease is None else lease))

    def _is_inherited(self) -> bool:
        return self._process != os.getpid()

    def _check_kept(self, is_fine: bool) -> None:
        if not is_fine:
            raise ConflictError(f"job {self.id} has outlasted its lease, and was delivered again: choose a longer one")

    def _give_back(self, delay: float) -> None:
        """Does not wait. After an error, the job is ready when its lease runs out."""
        if self._is_inherited():
            return
        with contextlib.suppress(Error):
            self._queue._begin(is_ok, "work_queue_retry", Receipt(self.id, self.token), delay_ms=_delay_ms(delay))


class Queue(Named):
    """Jobs in the order in which they become ready. Each is delivered until it is acknowledged, so at least once."""

    def put(self, payload: Data, *, delay: float = 0, timeout: float | None = None) -> int:
        """Adds a job that is ready after `delay`, and returns its id."""
        return self._put(payload, delay, timeout).wait()

    async def put_async(self, payload: Data, *, delay: float = 0, timeout: float | None = None) -> int:
        return await self._put(payload, delay, timeout).wait_async()

    def take(self, *, lease: float = 30, timeout: float | None = None) -> Job | None:
        """The next job; None if none is ready within `timeout`. It is ready again unless acknowledged in `lease`."""
        return self._take(lease, timeout).wait()

    async def take_async(self, *, lease: float = 30, timeout: float | None = None) -> Job | None:
        return await self._take(lease, timeout).wait_async()

    def size(self, *, timeout: float | None = None) -> QueueSize:
        return self._call(_size_in, "work_queue_size", timeout=timeout).wait()

    async def size_async(self, *, timeout: float | None = None) -> QueueSize:
        return await self._call(_size_in, "work_queue_size", timeout=timeout).wait_async()

    def _put(self, payload: Data, delay: float, timeout: float | None) -> Call[int]:
        return self._call(lambda result: int(result.job.id), "work_queue_put", *sized(payload, "payload"),
                          timeout=timeout, delay_ms=_delay_ms(delay))

    def _take(self, lease: float, timeout: float | None) -> Call[Job | None]:
        def job_in(result: Result) -> Job | None:
            return Job(self, result, lease) if result.ok else None

        return self._await(job_in, "work_queue_take", timeout=timeout, lease_ms=_lease_ms(lease),
                           undo=lambda job: job._give_back(0) if job else None)
