"""Counters."""
import operator

from ._calls import Call, Named, count_in


class Counter(Named):
    """A signed number of 64 bits, which begins at 0."""

    def add(self, amount: int = 1, *, timeout: float | None = None) -> int:
        """Returns the new value. TooLargeError if that does not fit."""
        return self._add(amount, timeout).wait()

    async def add_async(self, amount: int = 1, *, timeout: float | None = None) -> int:
        return await self._add(amount, timeout).wait_async()

    def get(self, *, timeout: float | None = None) -> int:
        return self._call(count_in, "counter_get", timeout=timeout).wait()

    async def get_async(self, *, timeout: float | None = None) -> int:
        return await self._call(count_in, "counter_get", timeout=timeout).wait_async()

    def _add(self, amount: int, timeout: float | None) -> Call[int]:
        if not -2**63 <= operator.index(amount) < 2**63:
            raise ValueError(f"invalid amount {amount}: expected a signed number of 64 bits")
        return self._call(count_in, "counter_add", operator.index(amount), timeout=timeout)
