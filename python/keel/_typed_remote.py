"""Calls of a TypedMachine's methods through the cluster."""
import functools
from typing import Any, Awaitable, Callable, NoReturn

from ._arguments import Data, ReadLevel
from ._client import Client
from ._replica import Replica, Session
from ._typed_messages import Declaration
from ._typed_methods import Method
from ._typed_schema import Schema

Target = Replica | Session | Client


class Remote:
    """The Place of the methods that `on` returns."""

    def __init__(self, kind: type, schema: Schema, target: Target, timeout: float | None, level: ReadLevel,
                 max_age: float | None) -> None:
        if not isinstance(target, (Replica, Session, Client)):
            raise TypeError(f"expected a keel.Replica, Session or Client, not {type(target).__name__}")
        self._schema = schema
        self._target = target
        self._timeout = timeout
        self._as_query: Callable[[bytes], Any] = bytes
        reader = target.replica if isinstance(target, Session) else target
        if isinstance(reader, Replica):
            machine: Any = reader.machine
            if not isinstance(machine, kind):
                raise TypeError(f"this replica runs a {type(machine).__name__}, not a {kind.__name__}")
            replica = reader  # in keel.testing, a restart replaces its machine
            self._as_query = lambda call: functools.partial(replica.machine.answer, call)
        options: dict[str, Any] = {"timeout": timeout, "level": level, "max_age": max_age}
        self._read: Callable[[Any], Any] = functools.partial(reader.read, **options)
        self._read_async: Callable[[Any], Awaitable[Any]] = functools.partial(reader.read_async, **options)

    def call(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        call = self._schema.encode(declaration, args, kwargs)
        if declaration.is_command:
            return self._schema.decode(declaration, self._target.submit(call, timeout=self._timeout).reply)
        return self._schema.decode(declaration, self._read(self._as_query(call)))

    async def call_async(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        call = self._schema.encode(declaration, args, kwargs)
        if declaration.is_command:
            applied = await self._target.submit_async(call, timeout=self._timeout)
            return self._schema.decode(declaration, applied.reply)
        return self._schema.decode(declaration, await self._read_async(self._as_query(call)))

    def schedule(self, id: Data, time: float, declaration: Declaration, call: bytes) -> None:
        self._schema.schedule(id, time, declaration, call)

    def encode(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> bytes:
        return self._schema.encode(declaration, args, kwargs)

    def decode(self, declaration: Declaration, reply: bytes) -> Any:
        return self._schema.decode(declaration, reply)


class Proxy:
    """Has the commands and queries of a machine, and nothing else of it."""

    def __init__(self, schema: Schema, remote: Remote) -> None:
        vars(self).update((name, Method(each.declaration, remote)) for name, each in schema.signatures.items())

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"{name!r} is not a command or a query: only those can be used through the cluster")

    def __setattr__(self, name: str, value: object) -> NoReturn:
        raise AttributeError(f"cannot set {name!r}: only a command can change the state")
