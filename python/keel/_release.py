"""Names the release of a machine after its code."""
import hashlib
import sys
from types import CodeType, FunctionType
from typing import Iterator

from ._typed_methods import Method, declaration_of

_CONSTANTS = (str, bytes, int, float, type(None))


def release_of(machine: object) -> str:
    """A hash of the machine's classes, and of the functions and classes that their modules define.

    It leaves out what may differ between the nodes of one release: paths, and the variables of modules.
    """
    classes = [each for each in type(machine).__mro__ if each.__module__.partition(".")[0] not in ("keel", "builtins")]
    modules = {each.__module__: dict(getattr(sys.modules.get(each.__module__), "__dict__", {})) for each in classes}
    neighbours = [value for name, members in modules.items() for value in members.values()
                  if type(value) in (type, FunctionType) and value.__module__ == name]
    digest = hashlib.sha256()
    for each in classes + neighbours:
        members = tuple(vars(each).values()) if isinstance(each, type) else each
        digest.update("\0".join(_parts_of(members)).encode())
    return digest.hexdigest()


# Only types are tested, because any attribute of an unknown object may run the user's code.
def _parts_of(value: object) -> Iterator[str]:
    if type(value) in _CONSTANTS:
        yield hex(value) if type(value) is int else ascii(value)
    elif type(value) is tuple:
        for each in value:
            yield from _parts_of(each)
    elif type(value) is frozenset:
        yield from sorted(_parts_of(tuple(value)))
    elif type(value) is CodeType:
        yield from _parts_of((value.co_code, value.co_names, value.co_consts))
    elif type(value) is FunctionType:
        yield from _parts_of((value.__code__, vars(value).get("__wrapped__")))
    elif type(value) is staticmethod or type(value) is classmethod:
        yield from _parts_of(value.__func__)
    elif type(value) is property:
        yield from _parts_of((value.fget, value.fset))
    elif type(value) is Method and (declaration := declaration_of(value)):
        yield from _parts_of(declaration.function)
