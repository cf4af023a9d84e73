"""A machine whose commands and queries are methods."""
import abc
import sys
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Collection, Iterator, TypeVar, cast, get_origin

from ._arguments import Data, ReadLevel
from ._machine import Command, Machine
from ._sqlite import Rollback, SqliteStore
from ._typed_description import describe, text_of
from ._typed_encoding import Unfit
from ._typed_messages import is_result, version_of
from ._typed_methods import Place, declaration_of
from ._typed_names import Names
from ._typed_remote import Proxy, Remote, Target
from ._typed_runner import Runner
from ._typed_schema import Schema
from ._typed_state import NOT_SAVED_HINT, State, copy_class_attributes

_Self = TypeVar("_Self", bound="TypedMachine")
_OWN_ATTRIBUTES = ("_keel_runner", "_keel_schema", "_keel_scope", "machine_version", "max_version_needed",
                   "not_saved", "schema_exceptions", "__orig_class__", "_abc_impl")
_recording = threading.Lock()  # the thread that opens a replica and that of its machine both write the names


def _set_outside_commands(machine: "TypedMachine", name: str, value: object) -> None:
    if name != "_keel_runner" and machine._keel_runner.is_executing and name not in _not_saved(type(machine)):
        raise TypeError(f"self.{name} would be lost at a restart: keep it in the database, or name it in not_saved")
    object.__setattr__(machine, name, value)


class _Checked(abc.ABCMeta):
    """Looks at a class when it is defined, and at a machine when its __init__ has returned."""

    def __init__(cls, name: str, bases: tuple[type, ...], members: dict[str, Any], **options: Any) -> None:
        super().__init__(name, bases, members, **options)
        for member in members:
            # Unlike hasattr, dir leaves out the names of the metaclass, such as `register` and `mro`.
            if declaration_of(members[member]) and member in dir(TypedMachine):
                raise TypeError(f"{name}.{member} cannot be a command or a query, because keel.TypedMachine uses that "
                                "name: choose another")
        if issubclass(cls, SqliteStore):  # Keel takes its snapshots
            for method in ("save", "load"):
                if getattr(cls, method) is getattr(TypedMachine, method):
                    setattr(cls, method, getattr(Machine, method))
            if getattr(cls, "__setattr__") is object.__setattr__:
                setattr(cls, "__setattr__", _set_outside_commands)
        frame = sys._getframe(1)  # annotations that are text may name the classes of the function around them
        around = {} if frame.f_locals is frame.f_globals else frame.f_locals
        cls._keel_scope = {key: value for key, value in {**around, **members}.items()
                           if isinstance(value, type) or get_origin(value) is not None}

    if not TYPE_CHECKING:  # or type checkers would take this for the signature of each constructor
        def __call__(cls, /, *args, **kwargs):
            machine = super().__call__(*args, **kwargs)
            _finish(machine)
            return machine


class TypedMachine(Machine, metaclass=_Checked):
    """A machine whose methods are marked with `keel.command` and `keel.query`, and whose attributes are its state.

    `Bank.on(replica).deposit("ann", 5)` calls one. Snapshots need no code, unless you define both `save` and `load`.
    Creating a machine raises TypeError if an annotation or the first state cannot be encoded.
    A class that also derives from SqliteStore keeps its state there, and any exception undoes its command.
    docs/guide/typed-python.md is the manual.
    """
    not_saved: ClassVar[Collection[str]] = ()  # the names of attributes that are not replicated, such as a logger
    records_results = True
    schema_exceptions: ClassVar[Collection[str]] = ()  # parts that have changed on purpose, such as "self.jobs"
    _keel_schema: ClassVar[Schema]
    _keel_runner: Runner

    def __new__(cls: type[_Self], /, *args: Any, **kwargs: Any) -> _Self:
        machine = super().__new__(cls)
        machine._keel_runner = Runner(machine, _schema_of(cls))
        if not _saves_itself(cls):
            copy_class_attributes(machine, _bases_of(cls), _not_saved(cls))
        return machine

    def __init__(self) -> None:
        """A subclass need not call it."""

    @classmethod
    def on(cls: type[_Self], target: Target, *, timeout: float | None = None, level: ReadLevel = "linearizable",
           max_age: float | None = None) -> _Self:
        """The commands and queries of this class, as calls through a replica, a session or a client.

        The result has no other attributes. It is cheap, safe from any thread, and needs no closing. `timeout` holds for
        each call, and `level` and `max_age` for queries.
        """
        schema = _schema_of(cls)
        return cast(_Self, Proxy(schema, Remote(cls, schema, target, timeout, level, max_age)))

    @property
    def command(self) -> Command:
        """The command that is running, with the log's `time`, its `index`, and `cancel` for timers."""
        return self._keel_runner.command

    def execute(self, command: Command) -> bytes:
        reply = self._keel_runner.execute(command)
        if not is_result(reply) and isinstance(self, SqliteStore):
            raise Rollback(reply)
        return reply

    def answer(self, query: bytes) -> bytes:
        return self._keel_runner.answer(query)

    def version_needed_for(self, data: bytes) -> int:
        return version_of(data)

    def save(self) -> Data:
        try:
            return _state_of(self).save()
        except Unfit as unfit:
            raise TypeError(f"cannot save {type(self).__name__}.{unfit}") from None

    def load(self, state: bytes) -> None:
        try:
            _state_of(self).load(state)
        except Unfit as unfit:
            raise ValueError(f"invalid snapshot for {type(self).__name__}: {unfit}") from None

    def _keel_save_in_pieces(self) -> Iterator[bytes] | None:
        return _pieces_of(self) if getattr(self.save, "__func__", None) is TypedMachine.save else None

    def _keel_before_open(self, directory: Path) -> None:
        _names_of(self).check(directory)
        self._keel_runner.directory = directory

    def _keel_after_open(self, directory: Path) -> None:
        with _recording:
            _names_of(self).record(directory)

    def _keel_describe(self) -> tuple[bytes, bool]:
        runner, kind = self._keel_runner, type(self)
        if not runner.description:
            first = {name: vars(self).get(name) for name in runner.state.first_names} if runner.state else {}
            runner.description = describe(_schema_of(kind), first, _exceptions_of(self))
        return text_of(runner.description), kind.version_needed_for is TypedMachine.version_needed_for

    def _keel_use_schema(self, recorded: bytes) -> None:
        self._keel_runner.use_schema(recorded)
        if self._keel_runner.directory:
            with _recording:
                _names_of(self).record(self._keel_runner.directory, is_in_cluster=bool(recorded))

    @classmethod
    def _keel_place_of(cls, machine: "TypedMachine | None") -> Place:
        return cast(Place, _OnClass(cls)) if machine is None else machine._keel_runner


class _OnClass:
    """Puts off evaluating annotations, because abc and dataclasses look at methods before the module is complete."""

    def __init__(self, kind: type[TypedMachine]) -> None:
        self._kind = kind

    def __getattr__(self, name: str) -> Any:
        return getattr(_schema_of(self._kind), name)


def _bases_of(kind: type) -> list[type]:
    return [base for base in kind.__mro__ if base not in TypedMachine.__mro__ and base.__module__ != "typing"]


def _not_saved(kind: type[TypedMachine]) -> frozenset[str]:
    listed = [vars(base).get("not_saved", ()) for base in _bases_of(kind)]
    return frozenset(_OWN_ATTRIBUTES).union(*([names] if isinstance(names, str) else names for names in listed))


def _saves_itself(kind: type[TypedMachine]) -> bool:
    def has_own(method: str) -> bool:
        return getattr(kind, method) is not getattr(TypedMachine, method)
    return (has_own("save") or has_own("save_stream")) and (has_own("load") or has_own("load_stream"))


def _schema_of(kind: type[TypedMachine]) -> Schema:
    if "_keel_schema" not in vars(kind):
        bases = _bases_of(kind)
        scope = {key: value for base in reversed(bases) for key, value in vars(base).get("_keel_scope", {}).items()}
        kind._keel_schema = Schema(kind, bases, scope, _not_saved(kind), _saves_itself(kind))
    return kind._keel_schema


def _exceptions_of(machine: TypedMachine) -> Collection[str]:
    listed = machine.schema_exceptions
    return [listed] if isinstance(listed, str) else listed


def _names_of(machine: TypedMachine) -> Names:
    state = machine._keel_runner.state
    return Names(_schema_of(type(machine)), () if state is None else state.first_names, machine.machine_version,
                 _exceptions_of(machine))


def _state_of(machine: TypedMachine) -> State:
    state = machine._keel_runner.state
    if state is None:
        raise TypeError("TypedMachine's save and load work after __init__, in a class that does not define both")
    return state


def _pieces_of(machine: TypedMachine) -> Iterator[bytes]:
    try:
        yield from _state_of(machine).save_in_pieces()
    except Unfit as unfit:
        raise TypeError(f"cannot save {type(machine).__name__}.{unfit}") from None


def _finish(machine: TypedMachine) -> None:
    kind, runner = type(machine), machine._keel_runner
    schema = _schema_of(kind)
    runner.is_initialized = True
    for name, method in vars(Machine).items():  # a `self.load` would show only at the first restart with a snapshot
        if callable(method) and not name.startswith("_") and not callable(getattr(machine, name)):
            raise TypeError(f"{kind.__name__}.{name} cannot be an attribute, because keel.TypedMachine uses that name: "
                            "choose another")
    is_fixed = "machine_version" not in vars(machine) and isinstance(kind.machine_version, int)
    if is_fixed and kind.machine_version < schema.newest_version:
        raise TypeError(f"{kind.__name__} has parts of version {schema.newest_version}: raise its machine_version")
    vars(machine).setdefault("max_version_needed", machine.machine_version)  # execute refuses what needs more
    if _saves_itself(kind):
        return
    if any(vars(base).get("__slots__") for base in _bases_of(kind)):
        raise TypeError(f"cannot save the __slots__ of {kind.__name__}: remove them, or define save and load")
    try:
        runner.state = State(machine, schema.catalog, schema.attribute_versions, _not_saved(kind), runner.late)
    except Unfit as unfit:
        raise TypeError(f"cannot save {kind.__name__}.{unfit}. {NOT_SAVED_HINT}") from None
