"""The schema of a release, in the lines that "Schemas" in docs/internals/formats.md describes."""
import collections
import enum
import zlib
from typing import Any, Collection, Iterable, Iterator, Mapping, NamedTuple

from ._typed_annotations import Catalog, without_marks
from ._typed_encoding import ANY_VERSION, Field, Record, encode
from ._typed_messages import Signature
from ._typed_schema import Schema
from ._typed_sight import may_reach, names_in_methods, timers_of, version_seen_by
from ._typed_words import escaped, words_of

MENTIONED = "~"  # before the name of a part that is recorded only for its date, and may change or go


class Line(NamedTuple):
    kind: str
    name: str
    types: str = ""
    since: int = 1
    owner: str = ""
    command: str = ""
    sign: str = ""


def text_of(lines: Iterable[Line]) -> bytes:
    return "".join("\t".join(map(str, line)) + "\n" for line in lines).encode()


def is_excepted(name: str, exceptions: Collection[str]) -> bool:
    return any(name == each or name.startswith((f"{each}(", f"{each}.")) for each in exceptions)


def name_of_member(kind: type, member: str) -> str:
    return f"{kind.__name__}.{member if member.isidentifier() else escaped(member)}"


def describe(schema: Schema, attributes: Mapping[str, Any], exceptions: Collection[str]) -> list[Line]:
    """`attributes` has the first values. A class that is only in sight is spare, because no data may ever have it."""
    lines = [Line("part", "self", "machine"), *(Line("exception", name) for name in exceptions)]
    stored = Catalog(schema.scope)
    for name in schema.attribute_versions:
        annotation, names = schema.catalog.annotations[f"self.{name}"]
        stored.check_for(without_marks(annotation), names)
    for name, value in attributes.items():
        lines += _lines_of_attribute(name, value, schema)
    for signature in schema.signatures.values():
        if signature.declaration.is_command:
            lines += _lines_of_command(signature, schema)
    for name, record in schema.catalog.records.items():
        is_named = name in schema.arguments.records or name in stored.records
        lines += _lines_of_class(name, record, schema.catalog, is_named)
    if may_reach("version", (), schema.bases):  # the user's own `execute` also gets bytes that are no typed call
        lines.append(Line("sees", "", "timers", ANY_VERSION))
    return [*lines, *_lines_of_stored_classes(lines, stored.records),
            *_lines_of_mentioned_classes(schema, {*schema.arguments.records, *stored.records})]


def _lines_of_mentioned_classes(schema: Schema, named: set[str]) -> Iterator[Line]:
    """A method may store or return a class that no annotation names. LateParts must know which fields are new."""
    mentioned = Catalog(schema.scope)
    for name in sorted(names_in_methods(schema.bases).intersection(schema.catalog.records)):
        mentioned.offer(schema.catalog.records[name].kind)
    yield Line("spare", f"{MENTIONED}*", "*")
    for name in sorted(mentioned.records.keys() - named):
        yield Line("attribute", MENTIONED + name, "class")
        for key, field in mentioned.records[name].fields.items():
            if field.since == 1:
                yield Line("attribute", f"{MENTIONED}{name}.{key}", "field", owner=MENTIONED + name)


def _lines_of_stored_classes(lines: list[Line], stored: Collection[str]) -> Iterator[Line]:
    """Their parts once more without a sign, because any command may store them. A class belongs to what names it."""
    classes = {line.name: line for line in lines if line.kind == "part" and line.name in stored}
    for line in lines:
        if line.owner in classes:
            yield line._replace(kind="attribute", sign="")
        if line.owner in classes or line.kind == "attribute":
            named = {word.rpartition(":")[2].partition("=")[0] for word in line.types.split(" ")}
            for name in sorted(named.intersection(classes)):
                yield classes[name]._replace(kind="attribute", owner=line.name, sign="")


def _joined(words: Iterable[str]) -> str:
    return " ".join(sorted(set(words)))


def _sign(*names: str) -> str:
    """What a call with these names contains. The head of a short text in CBOR is a letter."""
    sizes = {name: len(name.encode()) for name in names if name.isidentifier()}
    return " ".join(chr(0x60 + size) + name if size < 24 else name for name, size in sizes.items())


def _lines_of_attribute(name: str, value: Any, schema: Schema) -> Iterator[Line]:
    """Without an annotation, only a container tells its type. A number or None may stand for something else."""
    line = Line("attribute", f"self.{name}", "attribute", schema.attribute_versions.get(name, 1))
    container = next((each for each in (list, dict, set, collections.deque) if isinstance(value, each)), None)
    words = [container.__name__] if container else []
    if line.name in schema.catalog.annotations:
        annotated = list(words_of(*schema.catalog.annotations[line.name], schema.catalog))
        words += (word for word in annotated if not word.endswith("*"))
        spare = [word for word in annotated if word.endswith("*")]
    else:
        spare = [*words_of(container, {}, schema.catalog), "NoneType"] if container else ["*"]
    yield line._replace(types=_joined([line.types, *words]))
    yield line._replace(kind="spare", types=_joined([line.types, *spare]))


def _types_of(field: Field, words: Iterable[str], catalog: Catalog) -> str:
    """Data leaves out a marked field that has its default, so that must stay."""
    if field.since == 1 or field.default is None:
        return _joined(words)
    return _joined([*words, f"default:{zlib.crc32(encode(field.default(), catalog.records, field.since)):x}"])


def _kind_of(field: Field, catalog: Catalog) -> str:
    return "part" if catalog.fits_old_data(field) else "required"


def _lines_of_command(signature: Signature, schema: Schema) -> Iterator[Line]:
    name, since, catalog = signature.name, signature.declaration.since, schema.catalog
    yield Line("part", f"{name}()", "command", since, command=name)
    for key, field in signature.fields.items():
        types = _types_of(field, words_of(signature.annotations[key], signature.globals, catalog), catalog)
        yield Line(_kind_of(field, catalog), f"{name}({key})", types, max(since, field.since), f"{name}()", name,
                   _sign(key))
    seen, sets_timers = version_seen_by(signature, schema), timers_of(signature, schema) != []
    if seen > since or sets_timers:
        yield Line("sees", "", "timers" if sets_timers else "", seen, command=name)


def _lines_of_class(name: str, record: Record, catalog: Catalog, is_named: bool) -> Iterator[Line]:
    kind = "part" if is_named else "spare"
    is_flag, is_enum = issubclass(record.kind, enum.Flag), issubclass(record.kind, enum.Enum)
    yield Line(kind, name, "flag" if is_flag else "enum" if is_enum else "class", sign=_sign(name))
    for key, member in record.kind.__members__.items() if is_enum else ():
        if not is_flag:
            yield Line(kind, name_of_member(record.kind, key), "member", owner=name, sign=_sign(name, key))
        elif member.value.bit_count() == 1:  # flags travel as numbers, and a combination such as ALL may grow
            yield Line(kind, name_of_member(record.kind, key), str(member.value), owner=name, sign=_sign(name))
    for key, field in record.fields.items():
        types = _types_of(field, words_of(*catalog.annotations[f"{name}.{key}"], catalog), catalog)
        yield Line(_kind_of(field, catalog) if is_named else kind, f"{name}.{key}", types, field.since, name,
                   sign=_sign(name, key))
