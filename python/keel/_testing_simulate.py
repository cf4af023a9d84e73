"""keel.testing.simulate. Its checks and their sentences follow src/sim/machine/replay_checks.cpp."""
import contextlib
import tempfile
import time
import warnings
from pathlib import Path
from random import Random
from typing import Any, Callable, Sequence

from ._arguments import Data, as_bytes
from ._errors import FailedError
from ._machine import Machine
from ._testing_process import NoProcess, is_child, replay_elsewhere, serve
from ._testing_replay import Call, Change, Player, Record
from ._typed import TypedMachine, _schema_of
from ._typed_messages import Declaration
from ._typed_remote import Proxy, Remote
from ._typed_schema import Schema

Step = Callable[[Any, Random], object]
_START_MS = 1_700_000_000_000


class _Caller:
    """What the steps call. It gives each call to the first player."""

    def __init__(self, player: Player) -> None:
        self.player = player
        self.time_ms = _START_MS

    def submit(self, command: Data) -> bytes:
        return self.player.take(Call(True, "", as_bytes(command, "command"), self.time_ms))

    def read(self, query: Data) -> bytes:
        return self.player.take(Call(False, "", as_bytes(query, "query"), self.time_ms))


class _TypedCaller(Remote):
    def __init__(self, schema: Schema, caller: _Caller) -> None:
        self._schema, self._caller = schema, caller
        self.refusal: Exception | None = None  # the last one that a method has declared and raised

    def call(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        name, data = self._schema.signature_of(declaration).name, self._schema.encode(declaration, args, kwargs)
        reply = self._caller.player.take(Call(declaration.is_command, name, data, self._caller.time_ms))
        try:
            return self._schema.decode(declaration, reply)
        except declaration.raises as refusal:
            self.refusal = refusal
            raise


def _draw_pause_ms(random: Random) -> int:
    """Mostly short, so that commands meet while their timers wait; sometimes long enough for any timer."""
    return random.randrange(random.choices([200, 600_000, 60 * 86_400_000], weights=[970, 27, 3])[0])


def _take_steps(player: Player, schema: Schema | None, steps: Sequence[Step], count: int, random: Random) -> None:
    caller = _Caller(player)
    typed = _TypedCaller(schema, caller) if schema else None
    target = Proxy(schema, typed) if schema and typed else caller
    for _ in range(count):
        caller.time_ms += _draw_pause_ms(random)
        try:
            random.choice(steps)(target, random)
        except Exception as raised:
            if typed is None or raised is not typed.refusal:
                raise


class _Examination:
    def __init__(self, make: Callable[[], Machine], directory: Path, first: Player, schema: Schema | None) -> None:
        self._make, self._directory, self._first, self._schema = make, directory, first, schema
        self._saves_after = {position for position, what in first.record if what == "state"}

    def find_slip(self) -> str:
        """Empty if there is none."""
        ended = time.time()
        if found := self._replay(Change.NONE) or self._replay_elsewhere() or self._replay_in_later_second(ended):
            return (f"the state machine is not deterministic, so nodes would differ: when a second machine gets the "
                    f"same calls, {found}. Use no clock but self.command.time, no local time zone, no random numbers, "
                    "no class or global variables, no id() or hash(), and sort a set before you loop over it")
        for change, verb in ((Change.NO_QUERIES, "left out"), (Change.MORE_QUERIES, "repeated")):
            if found := self._replay(change):
                return (f"{self._guilty_query(change)} changes the state: when it is {verb}, {found}. Only one node "
                        "runs a query, so it must change nothing that shows later. Leave a cache out of the snapshot, "
                        "in a typed machine with not_saved")
        if found := self._replay(Change.RESTARTS):
            return (f"a field is not saved: when a new machine has loaded a snapshot, {found}. Save and load every "
                    f"field{self._not_saved()}. A cache must follow from the saved fields alone, and a set may have "
                    "another order after a load")
        if found := self._replay(Change.CATCHING_UP):
            return (f"loading a snapshot keeps a part of the old state: when a machine that lags has loaded one, "
                    f"{found}. `load` must replace every field and clear every cache{self._not_saved()}")
        return ""

    def _replay(self, change: Change, query: str = "") -> str:
        player = Player(self._make, self._directory, self._saves_after, change, query)
        return self._difference(player.play(self._first.script))

    def _replay_elsewhere(self) -> str:
        try:
            records = replay_elsewhere(self._make, self._first.script, self._saves_after, self._directory)
        except NoProcess as why:
            warnings.warn(f"the order of sets is not checked, because another process cannot make the machine ({why}): "
                          "pass a class or a function that is defined at the top of a module", stacklevel=4)
            return ""
        return next((f"{found}, in another process" for found in map(self._difference, records) if found), "")

    def _replay_in_later_second(self, ended: float) -> str:
        """Within one second, a clock that is read in seconds looks like a constant."""
        time.sleep(min(max(ended + 1 - time.time(), 0), 1))
        return self._replay(Change.NONE)

    def _difference(self, record: Record) -> str:
        for (position, what), value in record.items():
            expected = self._first.record.get((position, what))
            if value == expected:
                continue
            call = self._first.script[position - 1]
            kind = "command" if call.is_command else "query"
            subject = f"the {kind} {call.name or call.data!r:.200} in call {position}"
            if what == "error":
                return f"{subject} fails ({value.decode()})"
            if what == "reply" and expected is not None:
                return (f"the {'reply' if call.is_command else 'answer'} to {subject} is {self._shown(call, value)} "
                        f"instead of {self._shown(call, expected)}")
            return f"{'the saved state after' if what == 'state' else 'a timer before'} {subject} differs"
        return ""

    def _shown(self, call: Call, reply: bytes) -> str:
        try:
            return f"{self._schema.signatures[call.name].decode_reply(reply) if self._schema else reply!r:.200}"
        except Exception as raised:
            return f"{raised!r:.200}"

    def _guilty_query(self, change: Change) -> str:
        names = sorted({call.name for call in self._first.script if call.name and not call.is_command})
        return next((f"the query {name!r}" for name in names if self._replay(change, name)), "a query")

    def _not_saved(self) -> str:
        names = getattr(self._first.machine, "not_saved", ())
        return f" (not_saved has {names!r})" if names else ""


def simulate(machine: Callable[[], Machine], *steps: Step, seed: int = 1, count: int = 1000) -> None:
    """Looks for slips that would make nodes differ, and raises FailedError with the cause.

    `machine` is the class, or a function that makes one. `count` times, a random step is called with the calls of
    `TypedMachine.on` and a `random.Random`. An exception that a method declares in `raises` only ends the step. For
    another machine, a step gets an object whose `submit(command)` and `read(query)` return bytes.

        keel.testing.simulate(Bank, lambda bank, random: bank.deposit(random.choice("abc"), random.randrange(9)),
                              lambda bank, random: bank.balance(random.choice("abc")))

    Further machines then get the same calls: with fewer and more queries, with a snapshot between the commands, a
    second later, and in other processes. Those import the machine's module, as `multiprocessing` does, and have other
    time zones and a later `time.time`.
    """
    if is_child():
        with contextlib.suppress(AttributeError):
            serve()
        return
    if not callable(machine) or not steps or not all(map(callable, steps)):
        raise TypeError("simulate needs the machine's class, and functions such as `lambda bank, random: bank.total()`")
    with tempfile.TemporaryDirectory(prefix="keel-testing-") as name:
        first = Player(machine, Path(name))
        schema = _schema_of(type(first.machine)) if isinstance(first.machine, TypedMachine) else None
        _take_steps(first, schema, steps, count, Random(seed))
        if not any(call.is_command for call in first.script):
            raise ValueError("the steps have submitted no command")
        if slip := _Examination(machine, Path(name), first, schema).find_slip():
            raise FailedError(slip)
