"""For programs outside the cluster."""
import os
from typing import Iterable

from . import _abi
from ._arguments import Data, File, ReadLevel, as_bytes, as_text, as_texts, call_options
from ._calls import Applied, applied_at, begin, wait, wait_async
from ._errors import StoppingError
from ._handles import Handle, OwnerHandle, log
from ._owner import Owner
from ._queues import running_channel
from ._threads import Future

_THREADS = {"callbacks_on": "client callbacks"}


def _as_path(file: File | None, name: str) -> bytes | None:
    """The path is absolute, because the child of a fork reads the file again, perhaps after a `chdir`."""
    path = as_text(file, name)
    return os.path.join(os.getcwdb(), path) if path and not os.path.isabs(path) else path


class Client(Owner):
    """A connection to a cluster. It finds the leader, and repeats calls while that is safe.

    `servers` are the `client_listen` of all replicas; none need run before the first call. With `exactly_once`, a
    command is applied once, in order. `user` signs in with `password_file`, or with its certificate in `tls_directory`.

    In the child of a fork, the first call opens a connection and a session for that process.
    """
    _kind = "client"

    def __init__(self, servers: Iterable[str], *, cluster: str, exactly_once: bool = True,
                 token_file: File | None = None, tls_directory: File | None = None, user: str | None = None,
                 password_file: File | None = None) -> None:
        """Does not block: it connects at the first call."""
        addresses = as_texts(servers, "servers")
        self._is_closed = False
        self._options = dict(
            cluster=as_text(cluster, "cluster"), servers=addresses, server_count=len(addresses),
            exactly_once=1 if exactly_once else _abi.NONE,
            token_file=_as_path(token_file, "token_file"),
            tls_directory=_as_path(tls_directory, "tls_directory"), user_name=as_text(user, "user"),
            password_file=_as_path(password_file, "password_file"), log=log)
        super().__init__(_THREADS, _abi.ClientOptions(**self._options))

    async def submit_async(self, command: Data, *, timeout: float | None = None,
                           expected_term: int | None = None) -> Applied:
        """Like `submit`. A command whose task is cancelled may still be applied."""
        data = command if type(command) is bytes else as_bytes(command, "command")
        channel = running_channel()
        # Looking for a fork takes a system call, so only the first command in a turn of the loop does that.
        handle = self._handle if self._handle is channel.target else self._open_handle()
        return await channel.submit(handle, data, timeout, expected_term)

    def read(self, query: Data, *, level: ReadLevel = "linearizable", max_age: float | None = None,
             timeout: float | None = None) -> bytes:
        """Returns what `Machine.answer` returns on a replica. Retrying is always safe."""
        return wait(self._read, query, call_options(timeout, level, max_age))

    async def read_async(self, query: Data, *, level: ReadLevel = "linearizable", max_age: float | None = None,
                         timeout: float | None = None) -> bytes:
        return await wait_async(self._read, query, call_options(timeout, level, max_age))

    def _read(self, query: Data, options: _abi.CallOptions) -> "Future[bytes]":
        data = as_bytes(query, "query")
        return begin(self, lambda address: applied_at(address).reply, "client_read", self._open_handle(), data,
                     len(data), options)

    def _open_handle(self) -> Handle:
        if self._handle.is_inherited():
            self._handle = self._handle.for_this_process(self._reopen, discard=OwnerHandle.close)
            if self._is_closed:  # another thread has closed the client meanwhile
                self._handle.close()
        return self._handle

    def _reopen(self) -> OwnerHandle:
        if self._is_closed:
            raise StoppingError("this client is closed")
        return self._start(OwnerHandle(self._kind), _THREADS, _abi.ClientOptions(**self._options))

    def _close(self) -> "Future[None] | None":
        self._is_closed = True
        return super()._close()
