"""Whatever happens to a member, its journal has every line once."""
import os

from members import Members

lines = []


def add(members, number):
    """Adds a line at this member. Its reply means that its journal has all lines."""
    lines.append(f"line {len(lines) + 1} " + "x" * 200)
    reply = members.say(number, lines[-1])
    assert reply == str(len(lines)), f"{reply} instead of {len(lines)}"
    journal = (members.folder / f"data-{number}.journal").read_text()
    assert [line.split(" ", 2)[2] for line in journal.splitlines()][:len(lines)] == lines


with Members() as members:
    for number in (1, 2, 3):
        add(members, number)
    members.kill(2)  # it lacks nothing when it returns
    members.start(2)
    add(members, 2)

    members.kill(3)  # it returns when the others no longer have the log that it lacks
    while min(members.snapshots(1), members.snapshots(2)) < 4:
        add(members, 1)
    members.start(3)
    assert members.say(3, "") == str(len(lines))
    assert members.snapshots(3) > 0
    add(members, 3)

    members.kill(1)  # a power failure takes half of its journal
    journal = members.folder / "data-1.journal"
    os.truncate(journal, journal.stat().st_size // 2)
    members.start(1)
    add(members, 1)
print(f"{len(lines)} lines")
