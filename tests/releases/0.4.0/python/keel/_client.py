"""For programs outside the cluster."""
from typing import Iterable

from . import _abi
from ._arguments import Data, File, ReadLevel, as_bytes, as_text, as_texts, call_options
from ._calls import applied_at, begin, wait, wait_async
from ._handles import log
from ._owner import Owner
from ._threads import Future


class Client(Owner):
    """A connection to a cluster. It finds the leader, and repeats calls while that is safe.

    `servers` are the `client_listen` of all replicas; none need run before the first call. With `exactly_once`,
    commands belong to a session. `user` signs in with `password_file`, or with its certificate in `tls_directory`.
    """
    _kind = "client"

    def __init__(self, servers: Iterable[str], *, cluster: str, exactly_once: bool = False,
                 token_file: File | None = None, tls_directory: File | None = None, user: str | None = None,
                 password_file: File | None = None) -> None:
        """Does not block: it connects at the first call."""
        addresses = as_texts(servers, "servers")
        super().__init__({"callbacks_on": "client callbacks"}, _abi.ClientOptions(
            cluster=as_text(cluster, "cluster"), servers=addresses, server_count=len(addresses),
            exactly_once=bool(exactly_once), token_file=as_text(token_file, "token_file"),
            tls_directory=as_text(tls_directory, "tls_directory"), user_name=as_text(user, "user"),
            password_file=as_text(password_file, "password_file"), log=log))

    def read(self, query: Data, *, level: ReadLevel = "linearizable", max_age: float | None = None,
             timeout: float | None = None) -> bytes:
        """Returns what `Machine.answer` returns on a replica. Retrying is always safe."""
        return wait(self._read, query, call_options(timeout, level, max_age))

    async def read_async(self, query: Data, *, level: ReadLevel = "linearizable", max_age: float | None = None,
                         timeout: float | None = None) -> bytes:
        return await wait_async(self._read, query, call_options(timeout, level, max_age))

    def _read(self, query: Data, options: _abi.CallOptions) -> "Future[bytes]":
        data = as_bytes(query, "query")
        return begin(self, lambda address: applied_at(address).reply, "client_read", self._handle, data, len(data),
                     options)
