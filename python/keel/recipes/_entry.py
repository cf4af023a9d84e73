"""How replicas and clients offer the recipes."""
import abc

from .._arguments import Data
from .._handles import Handle
from ._calls import Connection
from ._counter import Counter
from ._lock import Election, Lock
from ._map import Map
from ._queue import Queue


class RecipeCalls(abc.ABC):
    """An object exists as soon as you use its name. Every replica of the cluster needs `recipes=True`."""
    _kind: str  # as in the names of keel.h

    @abc.abstractmethod
    def _open_handle(self) -> Handle:
        """The handle for a call."""

    def map(self, name: str) -> Map:
        """A map with compare-and-set, expiry and watching."""
        return Map(self, self._connect(), name)

    def lock(self, name: str, *, lease: float = 10, timeout: float | None = None, value: Data = b"") -> Lock:
        """`with cluster.lock("report") as token:` waits for the lock, at most `timeout`.

        The lock stays taken for `lease` after its holder has died. Others see `value` in `Lock.holder`.
        """
        return Lock(self, self._connect(), name, lease, timeout, value)

    def election(self, name: str) -> Election:
        """An election among your own processes, which has nothing to do with the cluster's leader."""
        return Election(self, self._connect(), name)

    def queue(self, name: str) -> Queue:
        """A work queue with delay, acknowledgement and redelivery."""
        return Queue(self, self._connect(), name)

    def counter(self, name: str) -> Counter:
        return Counter(self, self._connect(), name)

    def _connect(self) -> Connection:
        """Two threads may both make one, and then use the same."""
        attributes = vars(self)
        connection: Connection = attributes.get("_recipes") or attributes.setdefault(
            "_recipes", Connection(self._kind, self._open_handle))
        return connection
