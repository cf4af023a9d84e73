"""Which version a command can see. The cluster begins to use a version before the first command that can see it."""
import dis
import types
from typing import Any, Iterable, Iterator

from ._typed_annotations import Catalog, without_marks
from ._typed_encoding import ANY_VERSION
from ._typed_messages import Signature
from ._typed_methods import declaration_of
from ._typed_schema import Schema
from ._typed_words import words_of

_ATTRIBUTE = ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR", "DELETE_ATTR", "LOAD_SUPER_ATTR")
_FILLERS = ("EXTENDED_ARG", "COPY", "DUP_TOP", "NOP")
_OF_COMMAND = ("time", "index", "term", "timer_id", "is_timer", "cancel", "schedule", "version", "data", "text")


def version_seen_by(signature: Signature, schema: Schema) -> int:
    """Through `self.command.version`, its timers, or the later fields of its reply. When in doubt, it sees any."""
    timers = timers_of(signature, schema)
    if timers is None or may_reach("version", [signature.name], schema.bases):
        return ANY_VERSION
    return max([_version_of_reply(signature, schema), *(_version_of_call(each, schema) for each in timers)])


def timers_of(signature: Signature, schema: Schema) -> list[Signature] | None:
    """The commands that this one may schedule, which are all that it names. None stands for any."""
    names = _names_used("schedule", [signature.name], schema.bases)
    if names is None:
        return None
    return [each for name, each in schema.signatures.items() if name in names and each.declaration.is_command]


def _version_of_call(signature: Signature, schema: Schema) -> int:
    annotations = [signature.annotations[key] for key in signature.fields]
    return max(signature.declaration.since, *(field.since for field in signature.fields.values()),
               _newest_field(map(without_marks, annotations), signature.globals, schema))


def _version_of_reply(signature: Signature, schema: Schema) -> int:
    return _newest_field([Any if signature.declaration.raises else signature.result], signature.globals, schema)


def _newest_field(annotations: Iterable[Any], names: dict[str, Any], schema: Schema) -> int:
    named, outermost = Catalog(schema.scope), [(annotation, names) for annotation in annotations]
    for each in outermost:
        named.check_for(*each)
    words = (word for each in [*outermost, *named.annotations.values()] for word in words_of(*each, named))
    records = (schema.catalog if any(word.endswith("*") for word in words) else named).records.values()
    return max((field.since for record in records for field in record.fields.values()), default=1)


def may_reach(wanted: str, methods: Iterable[str], bases: list[type]) -> bool:
    """Whether these methods, or those that they name, can reach this attribute of `self.command`."""
    return _names_used(wanted, methods, bases) is None


def names_in_methods(bases: list[type]) -> set[str]:
    functions = (each for base in bases for member in vars(base).values() for each in _functions_in(member))
    return {name for each in functions if isinstance(each, types.FunctionType)
            for code in _with_nested(each.__code__) for name in code.co_names + code.co_freevars}


def _names_used(wanted: str, methods: Iterable[str], bases: list[type]) -> set[str] | None:
    """The names in these methods, and in those that they name. None if they may reach `wanted`."""
    if any(name in vars(base) for base in bases for name in ("execute", "version_needed_for", "__getattr__")):
        return None
    used: set[str] = set()
    names = [*methods, "__init__", "__setattr__"]  # __init__ may store a bound method, or give the machine to a helper
    for name in names:  # which grows meanwhile
        members = (vars(base).get(name) for base in bases)
        for function in (each for member in members if not _is_of_keel(member) for each in _functions_in(member)):
            if not isinstance(function, types.FunctionType) or function.__code__.co_argcount == 0:
                return None
            for code in _with_nested(function.__code__):
                if _lets_go_of(function.__code__.co_varnames[0], code, wanted):
                    return None
                used.update(code.co_names)
                names += used.difference(names)
    return used


def _is_of_keel(member: object) -> bool:
    """Whether Keel has written this method, such as `sql` or `__setattr__` of a store. None looks at the version."""
    module = member.__globals__.get("__name__") if isinstance(member, types.FunctionType) else None
    return str(module).partition(".")[0] == "keel"


def _functions_in(member: Any) -> list[Any]:
    """What gets the machine when this member of its class is used."""
    if declaration := declaration_of(member):
        function: Any = declaration.function
        return [function.__wrapped__ if function.__globals__ is declaration_of.__globals__ else function]
    if isinstance(member, property):
        return [each for each in (member.fget, member.fset, member.fdel) if each]
    is_bound = hasattr(type(member), "__get__") and not isinstance(member, (staticmethod, classmethod))
    return [member] if is_bound else []


def _with_nested(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _with_nested(constant)


def _lets_go_of(machine: str, code: types.CodeType, wanted: str) -> bool:
    """Whether the code does more with this variable than use its attributes, and the others of `command`."""
    load = "LOAD_DEREF" if machine in code.co_cellvars + code.co_freevars else "LOAD_FAST"
    steps = [step for step in dis.get_instructions(code) if step.opname not in _FILLERS]
    for step, following in zip(steps, steps[1:]):
        attribute = following.argval if following.opname in _ATTRIBUTE else None
        is_command = step.opname in _ATTRIBUTE and step.argval == "command"
        if is_command and (attribute == wanted or attribute not in _OF_COMMAND):
            return True
        if load in step.opname:
            *earlier, last = step.argval if isinstance(step.argval, tuple) else (step.argval,)  # 3.13 loads two at once
            if machine in earlier or last == machine and attribute is None:
                return True
    return False
