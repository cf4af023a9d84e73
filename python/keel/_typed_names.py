"""The names that a replica's log and snapshots may contain, kept in its directory.

A command with an unknown name in it gets an error reply. So after a renaming, a restart would silently drop the
commands in the log that were acknowledged. Once the cluster has recorded a schema, that
decides instead, because it knows which names were used. The file then serves only for a warning.
"""
import enum
import json
import os
import zlib
from pathlib import Path
from typing import Collection, Mapping

from ._errors import CorruptError, InvalidError, IoError
from ._handles import logger
from ._typed_description import is_excepted
from ._typed_encoding import Field
from ._typed_schema import Schema

FILE = "typed-names.json"


class Names:
    """Those of one release, such as `self.jobs`, `add()`, `add(job)`, `Job`, `Job.title` and `Colour.RED`."""

    def __init__(self, schema: Schema, attributes: Collection[str], version: int, exceptions: Collection[str]) -> None:
        self._exceptions = exceptions
        self._schema = schema
        self._version = version
        # With the machine version that has added each.
        self._marked = {f"self.{name}": schema.attribute_versions.get(name, 1) for name in attributes}
        self._unmarked: list[str] = []  # classes and the members of enums, which cannot say their version
        self._fields: dict[str, tuple[str, Field]] = {}  # with their command or class
        for name, signature in schema.signatures.items():
            if signature.declaration.is_command:
                self._marked[f"{name}()"] = signature.declaration.since
                self._fields.update((f"{name}({key})", (f"{name}()", each)) for key, each in signature.fields.items())
        for name, record in schema.arguments.records.items():
            self._unmarked.append(name)
            self._fields.update((f"{name}.{key}", (name, each)) for key, each in record.fields.items())
            if issubclass(record.kind, enum.Enum) and not issubclass(record.kind, enum.Flag):
                self._unmarked += (f"{name}.{member}" for member in record.kind.__members__)

    def check(self, directory: Path) -> None:
        """Names of a later version may be missing, so that an upgrade can be rolled back."""
        recorded, is_in_cluster = _read(directory / FILE)
        recorded = {name: since for name, since in recorded.items() if not is_excepted(name, self._exceptions)}
        versions = self._versions(recorded)
        added = {name: field for name, (owner, field) in self._fields.items()
                 if owner in recorded and name not in recorded and not is_excepted(name, self._exceptions)}
        problems = [f"{name} is gone" for name, since in recorded.items()
                    if max(since, recorded.get(name.partition(".")[0], 1)) <= self._version and name not in versions]
        # A call is read with the parts of its own version, and leaves out a marked field that has its default.
        problems += [f"{name} was of version {since} and is now of version {versions[name]}"
                     for name, since in recorded.items()
                     if versions.get(name, since) != since and not name.startswith("self.")]
        problems += [f"{name} is new and has no constant default" for name in added
                     if not self._schema.catalog.fits_old_data(added[name])]
        if problems and not is_in_cluster:
            raise InvalidError(f"{self._schema.name} would lose what its log or snapshots hold: "
                               f"{', '.join(problems[:10])}. Put the old names and marks back, or delete "
                               f"{directory / FILE} if no call has used them or that loss is intended")
        new = {name: since for name, since in self._marked.items() if name not in recorded}
        new.update((name, field.since) for name, field in added.items())
        before = max(recorded.values(), default=0)
        if unversioned := [name for name, since in new.items()
                           if since <= before and not is_excepted(name, self._exceptions)]:
            logger.warning("%s adds %s without a new machine_version, which is safe to use only once no replica "
                           "runs the earlier release: mark what is new with since= or keel.Since", self._schema.name,
                           ", ".join(unversioned[:10]))

    def record(self, directory: Path, is_in_cluster: bool | None = None) -> None:
        """A full disk must not keep a replica from starting."""
        new = directory / f"{FILE}.new"
        try:
            recorded, was_in_cluster = _read(directory / FILE)
            is_in_cluster = was_in_cluster if is_in_cluster is None else is_in_cluster
            if (versions := self._versions(recorded)) != recorded or is_in_cluster != was_in_cluster:
                with new.open("w") as file:
                    json.dump({"names": versions, "crc32": _checksum(versions), "in_cluster": is_in_cluster}, file,
                              indent=0)
                    file.flush()
                    os.fsync(file.fileno())
                new.replace(directory / FILE)
        except (OSError, IoError, CorruptError) as error:
            logger.warning("cannot record the names of the machine's commands: %s", error)

    def _versions(self, recorded: Mapping[str, int]) -> dict[str, int]:
        """A name that cannot have a mark has the version of the first release that this replica has seen it in."""
        newest = max(self._version, self._schema.newest_version)
        versions = {**self._marked, **{name: recorded.get(name, newest) for name in self._unmarked}}
        versions.update((name, max(self._marked.get(owner, 1), field.since))
                        for name, (owner, field) in self._fields.items())
        return versions


def _checksum(versions: object) -> int:
    return zlib.crc32(json.dumps(versions).encode())


def _read(path: Path) -> tuple[dict[str, int], bool]:
    """The names, of which there are none before the first start, and whether the cluster has a schema."""
    way_out = "Delete it once you are sure that this release has all the names of the last one that ran here"
    try:
        with path.open("rb") as file:
            content = json.loads(file.read(1 << 24))
        if content["crc32"] != _checksum(content["names"]):
            raise ValueError("checksum mismatch")
        return {name: int(since) for name, since in content["names"].items()}, content.get("in_cluster") is True
    except (FileNotFoundError, NotADirectoryError):
        return {}, False
    except OSError as error:
        raise IoError(f"cannot read {path}: {error.strerror}") from None
    except (ValueError, TypeError, LookupError, AttributeError, OverflowError, RecursionError):
        raise CorruptError(f"{path} is damaged, so the names of the commands cannot be checked. {way_out}") from None
