"""All that the class of a TypedMachine declares."""
from typing import Any, Collection, Mapping, NoReturn

from ._arguments import Data
from ._errors import InvalidError
from ._typed_annotations import Catalog, globals_of
from ._typed_encoding import Unfit
from ._typed_messages import Declaration, Signature
from ._typed_methods import declaration_of
from ._typed_state import learn_attributes


class Schema:
    """Raises TypeError for what cannot work. It is also the Place of a method that is looked up on the class."""

    def __init__(self, kind: type, bases: list[type], scope: Mapping[str, Any], not_saved: Collection[str],
                 saves_itself: bool) -> None:
        """`bases` are the user's classes, the most derived first. `scope` has the names around their definitions."""
        self.name = kind.__name__
        self.bases = bases
        self.scope = scope
        self.catalog = Catalog(scope)
        self.arguments = Catalog(scope)  # only the classes that the parameters of commands name
        self.signatures: dict[str, Signature] = {}
        self._by_function: dict[object, Signature] = {}
        try:
            for base in reversed(bases):
                for name, member in vars(base).items():
                    self._add(name, declaration_of(member))
            self.attribute_versions = {} if saves_itself else learn_attributes(bases, not_saved, self.catalog)
            for signature in self.signatures.values():
                if signature.declaration.is_command:
                    signature.add_classes_of_arguments(self.arguments)
        except Unfit as unfit:
            raise TypeError(f"{self.name}.{unfit}") from None
        self.newest_version = max(self.catalog.newest_version, *self.attribute_versions.values(),
                                  *(each.declaration.since for each in self.signatures.values()), 1)
        # Annotations inside __init__ do not exist at run time, so the state may use any class that is in sight.
        for names in (scope, *map(globals_of, bases)):
            for value in list(names.values()):
                self.catalog.offer(value)

    def _add(self, name: str, declaration: Declaration | None) -> None:
        if declaration is None:
            if name in self.signatures:
                raise Unfit("it replaces a command or query, so it must be marked too").within(name)
            return
        try:
            self.signatures[name] = Signature(name, declaration, self.catalog)
        except Unfit as unfit:
            raise unfit.within(name)
        self._by_function[declaration.function] = self.signatures[name]

    def signature_of(self, declaration: Declaration) -> Signature:
        return self._by_function[declaration.function]

    def encode(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> bytes:
        return self._by_function[declaration.function].encode_call(args, kwargs)

    def decode(self, declaration: Declaration, reply: bytes) -> Any:
        return self._by_function[declaration.function].decode_reply(reply)

    def call(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """As in `Base.deposit(self, 5)`."""
        if not args or not hasattr(type(args[0]), "_keel_place_of"):
            self.refuse_call(declaration)
        return args[0]._keel_place_of(args[0]).call(declaration, args[1:], kwargs)

    async def call_async(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        self.refuse_call(declaration)

    def schedule(self, id: Data, time: float, declaration: Declaration, call: bytes) -> None:
        name = declaration.function.__name__
        raise InvalidError(f"only a command can set a timer, with self.{name}.schedule(...)")

    def refuse_call(self, declaration: Declaration) -> NoReturn:
        name = declaration.function.__name__
        raise InvalidError(f"this call of {name} would not go through the cluster: "
                           f"use {self.name}.on(replica).{name}(...)")
