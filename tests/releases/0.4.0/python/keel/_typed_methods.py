"""The marks `command` and `query`, and the methods that they make."""
import copy
import dataclasses
import functools
import inspect
from typing import Any, Callable, Concatenate, Generic, ParamSpec, Protocol, TypeVar, cast, overload

from ._arguments import Data
from ._typed_annotations import Since
from ._typed_encoding import MUTABLE
from ._typed_messages import Declaration

P = ParamSpec("P")
R = TypeVar("R")
Raises = type[Exception] | tuple[type[Exception], ...]


class Place(Protocol):
    """Where a method was looked up: on a class, on a machine, or on what `on` has returned."""

    def call(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any: ...

    async def call_async(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any: ...

    def schedule(self, id: Data, time: float, declaration: Declaration, call: bytes) -> None: ...

    def encode(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> bytes: ...

    def decode(self, declaration: Declaration, reply: bytes) -> Any: ...


class Method(Generic[P, R]):
    """A command or a query of a TypedMachine."""

    def __init__(self, declaration: Declaration, place: Place | None = None) -> None:
        """Only for `command` and `query`."""
        self._declaration = declaration
        self._found_at = place
        self.__doc__ = declaration.function.__doc__

    def __get__(self, instance: object, owner: type | None = None) -> "Method[P, R]":
        place_of = getattr(owner or type(instance), "_keel_place_of", None)
        return Method(self._declaration, place_of and place_of(instance))

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Calls it in the cluster, and waits for the result. Inside the machine, it is an ordinary call."""
        return cast(R, self._place().call(self._declaration, args, kwargs))

    async def call_async(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Calls it in the cluster. A command whose task is cancelled may still be applied."""
        return cast(R, await self._place().call_async(self._declaration, args, kwargs))

    def schedule(self, id: Data, time: float, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """In a command: sets or replaces the timer `id`, which calls this command when the log's time is `time`."""
        self._place().schedule(id, time, self._declaration, self.encode(*args, **kwargs))

    def encode(self, /, *args: P.args, **kwargs: P.kwargs) -> bytes:
        """The bytes of this call, for whatever takes a plain command or query."""
        return self._place().encode(self._declaration, args, kwargs)

    def decode(self, reply: bytes) -> R:
        """Returns the result in the reply to such bytes, or raises its exception."""
        return cast(R, self._place().decode(self._declaration, reply))

    def __repr__(self) -> str:
        return f"<{'command' if self._declaration.is_command else 'query'} {self._declaration.function.__qualname__}>"

    def _place(self) -> Place:
        if self._found_at is None:
            raise TypeError(f"{self!r} must be a method of a class that derives from keel.TypedMachine")
        return self._found_at


def declaration_of(member: object) -> Declaration | None:
    return member._declaration if isinstance(member, Method) else None


class Mark(Protocol):
    def __call__(self, function: Callable[Concatenate[Any, P], R], /) -> Method[P, R]: ...


def _is_mutable(default: object) -> bool:
    return type(default) in MUTABLE or dataclasses.is_dataclass(default)


def _with_own_defaults(function: Callable[..., Any]) -> Callable[..., Any]:
    """Python shares an `items=[]` among calls, which would link parts of the state until the replica restarts."""
    inner = inspect.unwrap(function)
    if not any(map(_is_mutable, (*(inner.__defaults__ or ()), *(inner.__kwdefaults__ or {}).values()))):
        return function
    signature = functools.cache(lambda: inspect.signature(function))  # later, because it may evaluate annotations

    @functools.wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        bound = signature().bind(*args, **kwargs)
        copies = {name: copy.deepcopy(each.default) for name, each in signature().parameters.items()
                  if name not in bound.arguments and _is_mutable(each.default)}
        bound.apply_defaults()
        bound.arguments.update(copies)
        return function(*bound.args, **bound.kwargs)
    return call


def _mark(function: Any, is_command: bool, raises: Raises, since: int) -> Any:
    refusals = tuple(raises) if isinstance(raises, (tuple, list)) else (raises,)
    if not all(isinstance(kind, type) and issubclass(kind, Exception) for kind in refusals):
        raise TypeError(f"raises must be a class of exceptions or a tuple of such, not {raises!r}")
    version = Since(since).version

    def mark(function: Any) -> Any:
        if not inspect.isfunction(function):
            raise TypeError(f"only a plain method can be a command or a query, not {function!r}")
        if (inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function)
                or inspect.isasyncgenfunction(function)):
            raise TypeError(f"{function.__qualname__} must not use async or yield: it runs to its end on the machine's "
                            "thread. Callers await its call_async")
        return Method(Declaration(_with_own_defaults(function), is_command, refusals, version))
    return mark if function is None else mark(function)


@overload
def command(function: Callable[Concatenate[Any, P], R], /) -> Method[P, R]: ...


@overload
def command(*, raises: Raises = (), since: int = 1) -> Mark: ...


def command(function: Any = None, /, *, raises: Raises = (), since: int = 1) -> Any:
    """Marks a method that changes the state. It runs on every replica, and must depend only on state and arguments.

    The exceptions in `raises` reach the caller. `since` is the `machine_version` that has added the method.
    """
    return _mark(function, True, raises, since)


@overload
def query(function: Callable[Concatenate[Any, P], R], /) -> Method[P, R]: ...


@overload
def query(*, raises: Raises = ()) -> Mark: ...


def query(function: Any = None, /, *, raises: Raises = ()) -> Any:
    """Marks a method that only reads the state. It runs on one replica. The exceptions in `raises` reach the caller."""
    return _mark(function, False, raises, 1)
