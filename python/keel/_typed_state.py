"""Snapshots of a machine's attributes: [1, {attribute: value}, [deleted attributes]], and the postponed objects."""
import collections
import copy
import functools
import inspect
import logging
from typing import Any, Collection, Iterator, Mapping

from ._typed_annotations import Catalog, globals_of, since_of, without_marks
from ._typed_decoding import Reader
from ._typed_encoding import BUILT_IN, Field, QuietDefaults, StateWriter, Unfit, encode, encode_default, is_record
from ._typed_frozen import FrozenWriter
from ._typed_late import LateParts

_START = b"\x83\1"  # an array of three, and the format
NOT_SAVED_HINT = "If it is not part of the replicated state, name the attribute in not_saved"


def _is_constant(name: str, annotation: Any) -> bool:
    """Whether an attribute in a class body belongs to the class. The annotation may be text."""
    return (name.isupper() or name.startswith("__")
            or str(annotation).partition("[")[0].rpartition(".")[2] in ("ClassVar", "InitVar"))


def _can_change(value: object) -> bool:
    """By Python's convention, only an immutable class has a hash of its own. Code and loggers are no state."""
    if isinstance(value, tuple):
        return any(map(_can_change, value))
    return type(value).__hash__ in (None, object.__hash__) and not (
        value is None or callable(value) or hasattr(type(value), "__get__") or isinstance(value, logging.Logger))


def copy_class_attributes(machine: object, bases: Collection[type], not_saved: Collection[str]) -> None:
    """Gives the machine its own copy of each `jobs = {}` in a class body, which a snapshot would otherwise miss.

    It also gets an `ids = itertools.count()`, so that State refuses it.
    """
    found: dict[str, Any] = {}
    for base in reversed(list(bases)):
        annotations = inspect.get_annotations(base)
        found.update((name, None if _is_constant(name, annotations.get(name)) else value)
                     for name, value in vars(base).items())
    state = {name: value for name, value in found.items()
             if name not in not_saved and (_can_change(value) or is_record(type(value)))}
    vars(machine).update(state)
    vars(machine).update(copy.deepcopy({
        name: value for name, value in state.items() if type(value) in BUILT_IN or is_record(type(value))}))


def learn_attributes(bases: Collection[type], not_saved: Collection[str], catalog: Catalog) -> dict[str, int]:
    """Adds the classes that the annotations of attributes name, and returns the version that added each attribute."""
    versions = {}
    for base in reversed(list(bases)):
        for name, written in inspect.get_annotations(base).items():
            if name not in not_saved and not _is_constant(name, written):
                try:
                    annotation = catalog.resolve(written, globals_of(base))
                    catalog.check_for(without_marks(annotation), globals_of(base))
                except Unfit as unfit:
                    raise Unfit(f"{unfit}. {NOT_SAVED_HINT}").within(name) from None
                versions[name] = since_of(annotation)
                catalog.annotations[f"self.{name}"] = annotation, globals_of(base)
    return versions


class State:
    """Saves and loads the attributes of one machine. Its methods raise Unfit."""

    def __init__(self, machine: object, catalog: Catalog, versions: Mapping[str, int],
                 not_saved: Collection[str], late: LateParts) -> None:
        """For a machine that has just been initialized."""
        self._attributes = vars(machine)
        self._records = catalog.records
        self._late = late
        self._not_saved = not_saved
        self._caches = {name for base in type(machine).__mro__ for name in vars(base)
                        if isinstance(inspect.getattr_static(type(machine), name), functools.cached_property)}
        if saved_caches := self._caches.difference(not_saved):
            raise Unfit("a query would fill this cached_property on one replica only").within(min(saved_caches))
        self._fields: dict[str, Field] = {}
        self._first_names: list[str] = []
        quiet: dict[int, QuietDefaults] = {}
        for name, value in self._saved().items():
            if type(value) is collections.defaultdict:
                self._attributes[name] = quiet.setdefault(id(value), QuietDefaults(value.default_factory, value))
        self._first = self.save()
        self._first_names = list(self._decode(self._first)[0])
        for name, since in versions.items():
            if since > 1:
                if not hasattr(machine, name):
                    raise Unfit("what is marked with Since needs a first value").within(name)
                self._fields[name] = Field(since, left_out=encode_default(getattr(machine, name), self._records))

    @property
    def first_names(self) -> list[str]:
        """The attributes that __init__ has made."""
        return list(self._first_names)

    def save(self, budget: float = float("inf")) -> bytes:
        values = self._saved()
        writer = StateWriter(self._late.records(), _START, budget)
        writer.fields(self._fields_for(values), values)
        writer.data += self._deleted_names(values)
        writer.finish()
        return bytes(writer.data)

    def save_in_pieces(self) -> Iterator[bytes]:
        """What `save` would return at the first piece. After an error, `save` runs too, because it names the place."""
        values = self._saved()
        try:
            writer = FrozenWriter(self._late.records(), _START, values)
        except Unfit:
            yield self.save()
            return
        try:
            writer.fields(self._fields_for(values), values)
            yield from writer.pieces(self._deleted_names(values))
        except Unfit:
            self.save()
            raise

    def try_snapshot(self, budget: float) -> None:
        """Saves the state, and reads that without loading it."""
        self._decode(self.save(budget))

    def load(self, snapshot: bytes) -> None:
        """An attribute that the snapshot lacks gets its first value. Nothing changes if the snapshot is not valid."""
        values, deleted, absent = self._decode(snapshot)
        self._late.loaded(set(self._first_names).difference(values), absent)
        values = {**self._decode(self._first)[0], **values}
        for name in (*self._saved(), *self._caches):
            self._attributes.pop(name, None)
        self._attributes.update((name, value) for name, value in values.items()
                                if name not in deleted and name not in self._not_saved)

    def _saved(self) -> dict[str, Any]:
        return {name: self._attributes[name] for name in sorted(self._attributes) if name not in self._not_saved}

    def _fields_for(self, values: Mapping[str, Any]) -> dict[str, Field]:
        return {name: self._fields.get(name) or self._late.attribute(name, lambda: self._decode(self._first)[0])
                for name in values}

    def _deleted_names(self, values: Mapping[str, Any]) -> bytes:
        return encode([name for name in self._first_names if name not in values], {})

    def _decode(self, snapshot: bytes) -> tuple[dict[str, Any], list[str], set[tuple[int, str]]]:
        if not snapshot.startswith(_START):
            raise Unfit("this is not the snapshot of a TypedMachine")
        reader = Reader(snapshot, self._records, is_state=True)
        reader.array()
        reader.number()
        values = {reader.text(): reader.value() for _ in range(reader.map())}
        deleted = [reader.text() for _ in range(reader.array())]
        reader.end()
        return values, deleted, reader.absent
