"""A service is backed up, restored, grown from one replica to three, upgraded, and has one replica replaced."""
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

running: dict[int, subprocess.Popen[str]] = {}
temporary = tempfile.TemporaryDirectory()


def wait_for(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.05)


def read_line(number: int) -> str:
    output = running[number].stdout
    assert output
    return output.readline().strip()


def start(number: int, arguments: str) -> None:
    """A join is refused until the cluster has a leader, and has noticed that the replica's predecessor is dead."""
    def has_started() -> bool:
        running[number] = subprocess.Popen([sys.argv[1], *arguments.split()], cwd=temporary.name, text=True,
                                           stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if read_line(number) == "started":
            return True
        kill(number)
        assert "join" in arguments, f"registry {arguments} does not start"
        return False

    wait_for(f"registry {arguments}", has_started)


def kill(number: int) -> None:
    replica = running.pop(number)
    replica.kill()
    replica.communicate()


def ask(number: int, line: str) -> str:
    commands = running[number].stdin
    assert commands
    commands.write(line + "\n")
    commands.flush()
    reply = read_line(number)
    assert reply, f"replica {number} has ended"
    return reply


def expect(number: int, line: str, expected: str = "OK") -> None:
    """Repeats the line after errors, such as a timeout on a busy machine. All these commands can be repeated."""
    def is_answered() -> bool:
        reply = ask(number, line)
        assert reply == expected or reply.startswith("error:"), f"{line}: {reply} instead of {expected}"
        return reply == expected

    wait_for(f"a reply to {line}", is_answered)


def wait_for_voters(number: int, *voters: int) -> None:
    expected = " ".join(f"{voter}=voter" for voter in voters)
    wait_for(expected, lambda: ask(number, "members") == expected)


def back_up_and_restore() -> None:
    start(1, "1 monday 1 old-1")
    expect(1, "set colour red")
    expect(1, "backup monday.backup")
    expect(1, "set size large")
    kill(1)
    start(1, "1 tuesday 1 data-1 restore monday.backup")
    expect(1, "get colour", "red")
    expect(1, "get size", "(none)")


def grow() -> None:
    start(2, "1 tuesday 2 data-2 join 1")
    wait_for_voters(2, 1, 2)
    start(3, "1 tuesday 3 data-3 join 1")
    wait_for_voters(3, 1, 2, 3)
    expect(3, "get colour", "red")


def upgrade() -> None:
    for number, rest in ((3, "join 1"), (2, "join 1"), (1, "")):
        wait_for("a refusal of the new command", lambda: "needs version 2" in ask(3, "erase colour"))
        expect(3, "get colour", "red")
        kill(number)
        start(number, f"2 tuesday {number} data-{number} {rest}")
    expect(2, "erase colour")
    expect(3, "get colour", "(none)")


def replace_and_shrink() -> None:
    expect(3, "set shape round")
    kill(3)
    start(3, "2 tuesday 3 new-3 join 1")
    wait_for_voters(3, 1, 2, 3)
    kill(1)
    expect(3, "set size small")  # needs the new replica's acknowledgement
    expect(3, "get shape", "round")
    wait_for("the removal", lambda: ask(2, "remove 1") == "OK" or ask(2, "members") == "2=voter 3=voter")
    wait_for_voters(3, 2, 3)


try:
    back_up_and_restore()
    grow()
    upgrade()
    replace_and_shrink()
finally:
    for left in list(running):
        kill(left)
    temporary.cleanup()
