"""Finds the modules of the user's program by their import statements, so it does not matter which ones are loaded."""
import contextlib
import hashlib
import importlib.util
import os
import re
import sys
from importlib.machinery import ModuleSpec, PathFinder
from types import CodeType
from typing import Any, Collection, Iterable, Iterator, NamedTuple

_STANDARD_LIBRARY = os.path.dirname(getattr(os, "__file__", "frozen/")) + os.sep
# A parser would take a hundred times as long. A false match is harmless, because it is the same on all nodes.
_IMPORT = re.compile(r"[\n;:][ \t]*(?:from[ \t]+([\w.]+)[ \t]*)?import\b[ \t]*(\((?:#.*\n|[^)#])*|[\w., \t]*)")
_IMPORT_CALL = re.compile(r"""(?:import_module|__import__)\(["']([\w.]+)["']""")
_SHEBANG = re.compile(rb"\A#!.*\n(?:'''exec'.*\n)?")  # pip writes the interpreter's path there
_PLAIN = (str, bytes, float, complex, bool, type(None))


class Module(NamedTuple):
    """A module, which need not be loaded."""
    name: str
    file: str  # empty if it has none
    package: str  # for relative imports
    loader: Any

    @property
    def top(self) -> str:
        return (self.package or self.name).partition(".")[0]

    @property
    def is_installed(self) -> bool:
        return "/site-packages/" in self.file or "/dist-packages/" in self.file

    @property
    def is_provided(self) -> bool:
        """By Python or by Keel."""
        if not self.file:
            return self.top in sys.stdlib_module_names or self.top == "keel"
        return self.top == "keel" or self.file.startswith(_STANDARD_LIBRARY) and not self.is_installed

    def content(self) -> bytes | None:
        with contextlib.suppress(Exception):
            if self.file.endswith(".pyc"):  # its bytes have a path and a time
                return text_of(self.loader.get_code(self.loader.name)).encode()
            if not self.file:
                return _command_line_program() if self.name == "__main__" else None
            if hasattr(self.loader, "get_data"):  # it may be in an archive
                return bytes(self.loader.get_data(self.file))
            with open(self.file, "rb") as file:
                return file.read()
        return None


def variables_of(value: object) -> dict[str, Any]:
    """A copy, since other threads run. Unlike `vars`, this runs none of the object's code, such as a lazy import."""
    try:
        return dict(object.__getattribute__(value, "__dict__"))
    except (AttributeError, TypeError):
        return {}


def module_with(variables: dict[str, Any]) -> Module:
    name, file, package = (each if type(each) is str else ""
                           for each in map(variables.get, ("__name__", "__file__", "__package__")))
    return Module(name, "" if file == "<stdin>" else file, package, variables.get("__loader__"))


def module_named(name: str) -> Module:
    return module_with({"__name__": name, **variables_of(sys.modules.get(name))})


def text_of(value: Any, depth: int = 50) -> str:
    """Describes code or an immutable value, in the same way in every process. Empty for anything else."""
    kind = type(value)
    if kind is CodeType:
        return text_of((value.co_code, value.co_names, value.co_consts), depth)
    if (kind is tuple or kind is frozenset) and depth > 0:
        parts = [text_of(each, depth - 1) for each in value]
        return f"({','.join(parts if kind is tuple else sorted(parts))})"
    return hex(value) if kind is int else ascii(value) if any(kind is each for each in _PLAIN) else ""


def digest_of(content: bytes | None) -> str:
    return hashlib.sha256(_SHEBANG.sub(b"", content or b"")).hexdigest()


def digests_from(first: Iterable[Module], own_packages: Collection[str], used_names: set[str]) -> Iterator[str]:
    """Of these modules, and of all that they import. Another installed package must be imported under a used name."""
    waiting, seen = list(first), set()
    specs: dict[str, ModuleSpec | None] = {}
    while waiting:
        module = waiting.pop()
        if module[:3] in seen or module.is_provided:
            continue
        seen.add(module[:3])
        if (content := module.content()) is None:
            continue
        yield digest_of(content)
        for name, words in _imports_in(content, module.package):
            for found in _modules_along(name, specs):
                if not found.is_installed or found.top in (module.top, *own_packages) or words & used_names:
                    waiting.append(found)


def _command_line_program() -> bytes | None:
    """The text after `python -c`, unless multiprocessing has written it, with the numbers of its pipes."""
    for option, following in zip(sys.orig_argv[1:], [*sys.orig_argv[2:], ""]):
        if match := re.fullmatch(r"-[bBdEiIOPqRsSuvx]*c(.*)", option, re.DOTALL):
            return None if "--multiprocessing-fork" in sys.orig_argv else os.fsencode(match[1] or following)
    return None


def _imports_in(content: bytes, package: str) -> Iterator[tuple[str, set[str]]]:
    """The full name of all that may be a module, with the names under which the importer can use it."""
    source = "\n" + content.decode("utf-8-sig", errors="replace").replace("\\\n", " ")
    for origin, items in _IMPORT.findall(source) + [("", name) for name in _IMPORT_CALL.findall(source)]:
        with contextlib.suppress(ImportError):
            prefix = importlib.util.resolve_name(origin, package) + "." if origin else ""
            for item in re.sub(r"#.*|\(", "", items).split(","):
                words = item.split() or [""]  # as after `import *`
                yield prefix + words[0], {words[-1].partition(".")[0]}


def _modules_along(name: str, specs: dict[str, ModuleSpec | None]) -> Iterator[Module]:
    """For "a.b.c", the modules a, a.b and a.b.c, as far as they exist. Imports nothing."""
    path, folders = "", None
    for part in name.split("."):
        path = f"{path}.{part}" if path else part
        if path not in specs:
            specs[path] = None
            with contextlib.suppress(Exception):  # a finder may raise anything
                specs[path] = _top_spec(part) if folders is None else PathFinder.find_spec(part, folders)
        if (spec := specs[path]) is None:
            return
        folders = list(spec.submodule_search_locations or ())
        file = spec.origin if spec.origin and spec.has_location else ""
        module = Module(path, file, path if folders else path.rpartition(".")[0], spec.loader)
        if module.is_provided:
            return
        yield module


def _top_spec(name: str) -> ModuleSpec | None:
    return variables_of(sys.modules[name]).get("__spec__") if name in sys.modules else importlib.util.find_spec(name)
