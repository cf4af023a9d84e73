"""The default name of a release."""
import contextlib
import dis
import enum
import hashlib
import itertools
import sys
from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction
from types import CodeType, FunctionType, ModuleType
from typing import Any, Iterator

from ._release_modules import Module, digest_of, digests_from, module_named, module_with, text_of, variables_of
from ._typed_methods import Method, declaration_of

_STORES = (dis.opmap["STORE_GLOBAL"], dis.opmap["STORE_ATTR"])
_MAX_HANDLERS = 1000  # a larger collection is data, not a table of functions


def release_of(machine: object) -> str:
    """A hash that changes with the program, and is equal on all nodes that run it. It never fails. It covers:

    * The interpreter's major and minor version, and which class the machine has.
    * The source, and so every literal, of the machine's modules, of the modules that its commands use, and of all that
      these import. An import counts whether or not this process has executed it. Python's own modules and Keel never
      count, and another installed package only if it has the machine or a command names it.
    * The loaded code of the machine's methods, and of the functions that its commands use. That is all that is known
      of a module without a file.
    * The values of the upper-case constants that commands use, directly or through those functions, such as
      `LIMIT = int(os.environ["LIMIT"])`. Mutable values, absolute paths and names that commands assign are left out.

    So `NODE_ID = int(sys.argv[1])` counts only if a command uses it. Set the option `release` if it does, if those
    modules import a file that differs between nodes, or if behaviour depends on anything else, such as a data file or
    the arguments of `__init__`.
    """
    parts: set[str] = set()
    if machine is not None:  # the recipes alone run none of the user's code
        with contextlib.suppress(Exception):  # a name that covers less is better than a replica that cannot start
            for part in _parts_of(type(machine)):
                parts.add(part)
    return hashlib.sha256("\0".join(sorted(parts)).encode(errors="backslashreplace")).hexdigest()


def _parts_of(kind: type) -> Iterator[str]:
    yield f"{sys.implementation.name} {sys.version_info[:2]}"
    classes = dict(_own_classes_of(kind))
    for place, (each, module) in enumerate(classes.items()):
        content = module.content()
        yield f"{place} {each.__qualname__} {digest_of(content)}"
        for name, member in dict(vars(each)).items():
            yield from (f"{place} {name} {text_of(function.__code__)}" for function in _functions_in(member)
                        if not module_with(function.__globals__).is_provided)
            # Without the source, any attribute may be a literal. `file` is the path of a store.
            if content is None and not name.startswith("__") and name != "file" and (text := text_of(member)):
                yield f"{place} {name} {text}"
    reach = _Reach(classes)
    yield from reach.parts()
    yield from digests_from([*classes.values(), *reach.modules], reach.packages, reach.names)


def _own_classes_of(kind: type) -> Iterator[tuple[type, Module]]:
    for each in kind.__mro__:
        if not (module := module_named(each.__module__)).is_provided:
            yield each, module
        elif variables_of(sys.modules.get(module.name)).get(each.__name__) is not each:  # made by `type` or `exec`
            yield each, module_with({})


class _Reach:
    """What the commands of a machine can use, judged by the names in their code.

    Only types are tested, because any attribute of an unknown object may run the user's code.
    """

    def __init__(self, classes: dict[type, Module]) -> None:
        self.packages = {module.top for module in classes.values()}
        self.modules: list[Module] = []
        self.names = {"execute"}
        self._code: set[str] = set()
        self._constants: set[tuple[str, str]] = set()
        self._assigned: set[str] = set()
        self._seen: dict[int, object] = {id(each): each for each in classes}
        # The members of classes and modules that no code has named so far. `__init__` often takes the node's id.
        self._members = [item for each in classes for item in dict(vars(each)).items() if item[0] != "__init__"]
        self.names.update(name for name, member in self._members if type(member) is Method
                          and (declaration := declaration_of(member)) and declaration.is_command)
        self._waiting: list[tuple[str, Any]] = []  # variables that are used
        while self._take_named_members():
            while self._waiting:
                self._use(*self._waiting.pop())

    def parts(self) -> set[str]:
        return self._code | {f"{name}={text}" for name, text in self._constants if name not in self._assigned}

    def _take_named_members(self) -> bool:
        self._waiting += [item for item in self._members if item[0] in self.names]
        self._members = [item for item in self._members if item[0] not in self.names]
        return bool(self._waiting)

    def _use(self, name: str, value: Any) -> None:
        kind = type(value)
        if name.isupper() and (text := _text_of_constant(value)):
            self._constants.add((name, text))
        if issubclass(kind, ModuleType):
            if self._enter(value, module_with(variables_of(value))):
                self._members += variables_of(value).items()
        elif issubclass(kind, type):
            self._use_class(value)
        elif kind is dict or kind is list or kind is tuple:  # a plugin that no statement imports may register here
            for each in tuple(itertools.islice(value.values() if kind is dict else value, _MAX_HANDLERS)):
                if type(each) is FunctionType or issubclass(type(each), type):
                    self._add(module_named(each.__module__))
        elif functions := _functions_in(value):
            for function in functions:
                self._use_function(function)
        elif name.isupper():
            self._use_class(kind)

    def _use_class(self, kind: type) -> None:
        for each in kind.__mro__:
            if self._enter(each, module_named(each.__module__)):
                members = dict(vars(each)).items()
                self._members += members
                self._waiting += [item for item in members if item[0].startswith("__") and _functions_in(item[1])]

    def _use_function(self, function: FunctionType) -> None:
        if not self._enter(function, module_with(function.__globals__)):
            return
        defaults = (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())
        self._code.add(f"{text_of(function.__code__)} {[_text_of_constant(each) for each in defaults]}")
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
            with contextlib.suppress(ValueError):  # it is empty
                self._waiting.append((name, cell.cell_contents))
        codes = [function.__code__]
        for code in codes:  # which grows meanwhile
            codes += [each for each in code.co_consts if type(each) is CodeType]
            self.names.update(code.co_names, code.co_freevars)
            self._waiting += [(name, function.__globals__.get(name)) for name in code.co_names
                              if name in function.__globals__]
            steps = zip(code.co_code[::2], code.co_code[1::2])
            self._assigned.update(code.co_names[argument] for step, argument in steps if step in _STORES)

    def _enter(self, value: object, module: Module) -> bool:
        """Whether this is the user's code, and seen for the first time."""
        if id(value) in self._seen:
            return False
        self._seen[id(value)] = value
        return self._add(module)

    def _add(self, module: Module) -> bool:
        is_own = not module.is_provided and (not module.is_installed or module.top in self.packages)
        if is_own:
            self.modules.append(module)
        return is_own


def _functions_in(value: Any, depth: int = 10) -> list[FunctionType]:
    kind = type(value)
    inner: list[Any]
    if kind is Method and (declaration := declaration_of(value)):
        inner = [declaration.function]
    elif kind is staticmethod or kind is classmethod:
        inner = [value.__func__]
    elif kind is property:
        inner = [value.fget, value.fset]
    else:
        inner = [variables_of(value).get("__wrapped__")]
    found = [function for each in inner if depth and each is not None for function in _functions_in(each, depth - 1)]
    return [value, *found] if kind is FunctionType else found


def _text_of_constant(value: Any) -> str:
    kind = type(value)
    if issubclass(kind, enum.Enum):
        return text_of(variables_of(value).get("_name_"))
    if any(kind is each for each in (Decimal, Fraction, date, timedelta)):
        return repr(value)
    return "" if kind is str and value.startswith("/") else text_of(value)
