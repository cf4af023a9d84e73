"""A program's own metrics."""
import numbers
from typing import Any, Mapping

from . import _abi
from ._arguments import as_number, as_pairs, as_text
from ._errors import InvalidError, check


class Metrics:
    """Collects samples for one request to the admin port: at most 10,000, with at most 8 labels each."""

    def __init__(self, address: int) -> None:
        """Only for the option `metrics`."""
        self._address: int | None = address

    def gauge(self, name: str, help: str, value: float, labels: Mapping[str, object] | None = None) -> None:
        """Adds a value that goes up and down."""
        if not isinstance(value, numbers.Real):
            raise TypeError(f"the value of {name} must be a number, not {type(value).__name__}")
        self._add(_abi.library().keel_metrics_gauge, name, help, float(value), labels)

    def counter(self, name: str, help: str, value: int, labels: Mapping[str, object] | None = None) -> None:
        """Adds a value that only grows. Its name should end in "_total"."""
        self._add(_abi.library().keel_metrics_counter, name, help, as_number(value, f"the value of {name}"), labels)

    def _add(self, function: Any, name: str, help: str, value: float, labels: Mapping[str, object] | None) -> None:
        if self._address is None:
            raise InvalidError("metrics can be added only while the function that got them runs")
        pairs = as_pairs(labels or {}, "labels", lambda _, label: str(label))
        check(function(self._address, as_text(name, "name"), as_text(help, "help"), value, pairs, len(pairs)))
