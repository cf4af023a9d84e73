"""What a cluster would record of a machine in keel.testing. The library decides, as it does for a real replica."""
import ctypes
from typing import cast

from . import _abi
from ._errors import check
from ._machine import Machine
from ._typed import TypedMachine


class ClusterSchema:
    """For one release. Raises InvalidError if that would not start."""

    def __init__(self, machine: Machine, version: int, before: "ClusterSchema | None") -> None:
        """All members have `version`. Only a typed machine can leave it unused."""
        self._machine, self._version = machine, version
        self._own = machine._keel_describe()[0]
        self._recorded: bytes = before._recorded if before and self._own else b""
        self.used_version: int = before.used_version if before and self._own else version
        self._is_complete = self._own is None
        self.admit(None, 0)

    def admit(self, call: bytes | None, index: int) -> None:
        """Records what the entry at `index` may use. None stands for the start."""
        if self._is_complete:
            return
        library, result = _abi.library(), ctypes.POINTER(_abi.Result)()
        check(library.keel_schema_follow(self._own, self._version, self._recorded, self.used_version, call,
                                         len(call or b""), index, result))
        recorded = _abi.bytes_at(result[0].data, result[0].size)
        self.used_version, self._is_complete = result[0].index, bool(result[0].is_last)
        library.keel_result_free(result)
        if call is None or recorded != self._recorded:
            self._recorded = recorded
            cast(TypedMachine, self._machine)._keel_use_schema(recorded)
