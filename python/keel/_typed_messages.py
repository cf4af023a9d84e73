"""The bytes of calls and replies.

A call is [version, name, {parameter: value}], and a reply is [status, content]. Sessions keep replies in the replicated
state, so the reply to a command holds no text that could differ between releases or processes.
"""
import copy
import dataclasses
import dis
import inspect
import re
import sys
import types
from typing import Any, Callable, Iterator, Mapping, Optional

from ._errors import Error, FailedError, InvalidError, Outcome, UnsupportedError, WrongVersionError
from ._typed_annotations import Catalog, Check, copies_of, or_none, without_marks
from ._typed_decoding import Reader
from ._typed_encoding import ANY_VERSION, Field, Record, Unfit, Writer, encode

RESULT, REFUSED, UNHANDLED, UNKNOWN, MALFORMED, TOO_NEW = range(6)
_CALL = b"\x83"  # an array of three
_RESULT = b"\x82\0"  # an array of two, and RESULT
_NAME_LIMIT = 100  # of a name in a reply, which may have come from anywhere
_RAISE = dis.opmap["RAISE_VARARGS"]
_NO_TEXT = "raised by Python itself; the log of a replica has the text"


class UnhandledError(FailedError):
    """A command or query has raised an exception that it does not declare, whose class is named `raised`.

    The machine goes on. What the command changed before the exception stays changed, on all replicas alike.
    """

    def __init__(self, message: str, outcome: Outcome = Outcome.UNKNOWN, raised: str = "") -> None:
        super().__init__(message, outcome)
        self.raised = raised


@dataclasses.dataclass(frozen=True)
class Declaration:
    """What a decorator says about a function."""
    function: Callable[..., Any]
    is_command: bool
    raises: tuple[type[Exception], ...]
    since: int


def begin_call(reader: Reader) -> str:
    """Reads up to the arguments, sets the reader's version, and returns the method's name."""
    if reader.array() != 3:
        raise Unfit("expected an array of three")
    reader.version = reader.number()
    return reader.text()


def version_of(call: bytes) -> int:
    if call[:1] != _CALL or len(call) < 2 or call[1] < 2:
        return 1
    reader = Reader(call, {})
    try:
        begin_call(reader)
    except Unfit:
        return 1
    return min(max(reader.version, 1), ANY_VERSION)


def is_result(reply: bytes) -> bool:
    return reply.startswith(_RESULT)


def failure(status: int, *words: str) -> bytes:
    return encode([status, [words[0][:_NAME_LIMIT], *words[1:]]], {})


def name_of(kind: type) -> str:
    """The same in all versions of Python."""
    return "error" if kind is re.error else kind.__name__


def _is_standard(module: object) -> bool:
    return str(module).partition(".")[0] in sys.stdlib_module_names


def is_worded_by_python(raised: Exception) -> bool:
    """Whether Python or its library has worded an exception, as in `max([])`. Its versions do that differently."""
    origin = raised.__traceback__
    if origin is None or type(raised) is KeyError or not _is_standard(type(raised).__module__):
        return False
    while origin.tb_next is not None:
        origin = origin.tb_next
    frame = origin.tb_frame
    return _is_standard(frame.f_globals.get("__name__")) or frame.f_code.co_code[origin.tb_lasti] != _RAISE


def _family(kind: type[Exception]) -> Iterator[type[Exception]]:
    yield kind
    for subclass in kind.__subclasses__():
        yield from _family(subclass)


class Signature:
    """Encodes and decodes the calls of one method, and their replies."""

    def __init__(self, name: str, declaration: Declaration, catalog: Catalog) -> None:
        self.name = name
        self.declaration = declaration
        self._records: Mapping[str, Record] = catalog.records
        self.fields: dict[str, Field] = {}
        self._checks: dict[str, Check] = {}
        self.annotations: dict[str, Any] = {}
        self.result: Any = Any
        self._encoded_name = encode(name, {})
        whole = inspect.signature(declaration.function)
        parameters = list(whole.parameters.values())[1:]
        self._signature = whole.replace(parameters=parameters)
        self._takes_names = all(each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY) for each in parameters)
        self._positions = sum(each.kind is each.POSITIONAL_OR_KEYWORD for each in parameters)
        self._sorted_names = sorted(each.name for each in parameters)  # a timer must have equal bytes in all releases
        self._defaults = [(each.name, each.default) for each in parameters]
        names = self.globals = getattr(inspect.unwrap(declaration.function), "__globals__", {})
        for parameter in parameters:
            try:
                self._add(parameter, catalog, names)
            except Unfit as unfit:
                raise unfit.within(f".{parameter.name}")
        if whole.return_annotation is not whole.empty:
            self.result = catalog.resolve(whole.return_annotation, names)
            catalog.check_for(self.result, names)

    def _add(self, parameter: inspect.Parameter, catalog: Catalog, names: dict[str, Any]) -> None:
        annotation = Any if parameter.annotation is parameter.empty else catalog.resolve(parameter.annotation, names)
        default = None if parameter.default is parameter.empty else copies_of(parameter.default)
        checked = without_marks(annotation)
        if parameter.kind is parameter.VAR_POSITIONAL:
            checked, default = types.GenericAlias(tuple, (checked, ...)), tuple
        elif parameter.kind is parameter.VAR_KEYWORD:
            checked, default = types.GenericAlias(dict, (str, checked)), dict
        check = catalog.check_for(checked, names)
        self._checks[parameter.name] = or_none(check) if parameter.default is None else check
        self.annotations[parameter.name] = Optional[checked] if parameter.default is None else checked
        self.fields[parameter.name] = catalog.field(annotation, default)

    def writing(self, fields: dict[str, Field], records: Mapping[str, Record]) -> "Signature":
        """A copy that encodes with these parameters and classes."""
        other = copy.copy(self)
        other.fields, other._records = fields, records
        return other

    def add_classes_of_arguments(self, catalog: Catalog) -> None:
        for annotation in self.annotations.values():
            catalog.check_for(annotation, self.globals)

    def encode_call(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> bytes:
        """Raises TypeError. The defaults travel too, so that a later release may change them."""
        writer = Writer(self._records)
        try:
            values = self._bind(args, kwargs)
            writer.fields(self.fields, {name: values[name] for name in self._sorted_names})
            self._check(values)  # second, because the writer bounds the depth
        except (Unfit, TypeError) as problem:
            raise TypeError(f"invalid call of {self.name}: {problem}") from None
        version = max(writer.version, self.declaration.since)
        return b"".join((_CALL, b"\1" if version == 1 else encode(version, {}), self._encoded_name, writer.data))

    def _bind(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        """All parameters in their order. `inspect` is slow, so it gets only unusual signatures and wrong calls."""
        if self._takes_names and len(args) <= self._positions:
            values = dict(zip(self.fields, args))
            used = 0
            for name, default in self._defaults[len(args):]:
                used += name in kwargs
                values[name] = kwargs.get(name, default)
                if values[name] is inspect.Parameter.empty:
                    break
            else:
                if used == len(kwargs):
                    return values
        bound = self._signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return bound.arguments

    def decode_arguments(self, reader: Reader) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """After Unfit, `reader.field` is the parameter."""
        values = reader.fields(self.fields)
        reader.field = ""
        reader.end()
        self._check(values, reader)
        if self._takes_names:
            return (), values
        bound = self._signature.bind_partial()
        bound.arguments.update(values)
        return bound.args, bound.kwargs

    def _check(self, values: Mapping[str, Any], reader: Reader | None = None) -> None:
        for name, value in values.items():
            try:
                self._checks[name](value)
            except Unfit as unfit:
                if reader is not None:
                    reader.field = name
                raise unfit.within(f".{name}")

    def encode_result(self, result: Any, version: int) -> bytes:
        """Without fields after `version`, so that the replicas of earlier releases give the same reply."""
        writer = Writer(self._records, _RESULT, version)
        try:
            writer.value(result)
        except Unfit as unfit:
            raise TypeError(f"invalid result of {self.name}: {unfit}") from None
        return bytes(writer.data)

    def encode_refusal(self, refusal: Exception, with_text: bool, version: int) -> bytes:
        """With the names of its bases, for a caller that lacks the class itself."""
        names = [name_of(kind) for kind in type(refusal).__mro__ if issubclass(kind, self.declaration.raises)]
        if not with_text:
            return encode([REFUSED, [names, [_NO_TEXT], {}]], {})
        attributes = {name: self._or_type(value) for name, value in vars(refusal).items()}
        args = [self._or_type(value) for value in refusal.args]
        return encode([REFUSED, [names, args, attributes]], self._records, version)

    def _or_type(self, value: Any) -> Any:
        try:
            encode([[[value]]], self._records)  # as deep as in the reply
        except Unfit:
            return f"<{type(value).__name__}>"
        return value

    def decode_reply(self, reply: bytes) -> Any:
        """Returns the result, or raises what the reply says."""
        reader = Reader(reply, self._records, skips_unknown=True)
        try:
            if reader.array() != 2:
                raise Unfit("expected an array of two")
            status, content = reader.number(), reader.value()
            reader.end()
            if status == RESULT:
                return content
            error = self._refusal(*content) if status == REFUSED else self._error(status, *content)
        except (Unfit, TypeError, ValueError) as problem:
            raise FailedError(f"cannot decode the reply of {self.name} ({problem}): does the cluster run this machine?",
                              Outcome.UNKNOWN) from None
        raise error

    def _refusal(self, names: list[str], args: list[Any], attributes: dict[str, Any]) -> Exception:
        known = [kind for declared in self.declaration.raises for kind in _family(declared)]
        for kind in (kind for name in names for kind in known if name_of(kind) == name):
            refusal = kind.__new__(kind, *args)  # __init__ often takes other arguments than it passes on
            BaseException.__setattr__(refusal, "args", tuple(args))  # its class may be frozen
            vars(refusal).update(attributes)
            if isinstance(refusal, Error):
                refusal.outcome = Outcome.UNKNOWN  # the command has run
            return refusal
        return self._error(UNHANDLED, "".join(names[:1]))

    def _error(self, status: int, word: str, detail: str = "") -> Exception:
        if status == UNHANDLED:
            return UnhandledError(f"{self.name} raised {word}: {detail or 'the log of a replica has the traceback'}",
                                  Outcome.UNKNOWN if self.declaration.is_command else Outcome.NOT_APPENDED, word)
        if status == UNKNOWN:
            kind = "command" if self.declaration.is_command else "query"
            return UnsupportedError(f"the cluster's machine has no {kind} {word!r}")
        if status == MALFORMED:
            return InvalidError(f"the cluster's machine refuses {f'the argument {word!r}' if word else 'the form'} of "
                                f"{self.name}: {detail or 'it is missing, unknown or of another type there'}")
        if status == TOO_NEW:
            return WrongVersionError(f"this call of {self.name} needs a later machine version: upgrade all replicas")
        raise ValueError(f"unknown status {status}")
