"""The names that a replica's log and snapshots may contain, kept in its directory.

A command whose method or parameter is unknown gets an error reply. So after a renaming, a restart would silently drop
the commands in the log that were acknowledged.
"""
import json
import os
from pathlib import Path
from typing import Collection, Mapping

from ._errors import InvalidError
from ._handles import logger
from ._typed_schema import Schema

FILE = "typed-names.json"


def names_of(schema: Schema, attributes: Collection[str]) -> dict[str, int]:
    """Each with the machine version that has added it."""
    names = {f"self.{name}": schema.attribute_versions.get(name, 1) for name in attributes}
    for name, signature in schema.signatures.items():
        if signature.declaration.is_command:
            since = names[f"{name}()"] = signature.declaration.since
            names.update((f"{name}({each})", max(since, field.since)) for each, field in signature.fields.items())
    return names


def check(directory: Path, schema: Schema, names: Mapping[str, int], version: int) -> None:
    """Names of a later version may be missing, so that an upgrade can be rolled back."""
    recorded = _read(directory)
    problems = [f"{name} is gone" for name, since in recorded.items() if since <= version and name not in names]
    problems += [f"{name}({each}) is new and has no default" for name, signature in schema.signatures.items()
                 for each, field in signature.fields.items()
                 if f"{name}()" in recorded and f"{name}({each})" not in recorded and field.default is None]
    if problems:
        raise InvalidError(f"{schema.name} would lose what its log or snapshots hold: {', '.join(problems[:10])}. "
                           f"Put the old names back, or delete {directory / FILE} if that loss is intended")


def record(directory: Path, names: Mapping[str, int]) -> None:
    """A full disk must not keep a replica from starting."""
    if _read(directory) == names:
        return
    new = directory / f"{FILE}.new"
    try:
        with new.open("w") as file:
            json.dump(names, file, indent=0)
            file.flush()
            os.fsync(file.fileno())
        new.replace(directory / FILE)
    except OSError as error:
        logger.warning("cannot record the names of the machine's commands: %s", error)


def _read(directory: Path) -> dict[str, int]:
    """Without the file, or with a damaged one, nothing is checked."""
    try:
        with (directory / FILE).open() as file:
            return {str(name): int(since) for name, since in json.loads(file.read(1 << 24)).items()}
    except (OSError, ValueError, TypeError, AttributeError, OverflowError, RecursionError):
        return {}
