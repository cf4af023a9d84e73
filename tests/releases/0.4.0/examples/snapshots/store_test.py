"""A member that was away for too long gets a snapshot, and members that were killed load theirs."""
from members import Members

values = {}
changes = 0


def change(members, number):
    global changes
    changes += 1
    name, value = f"name-{changes % 50}", f"value-{changes}-" + "x" * 200
    assert members.say(number, f"{name}={value}") == values.get(name, "")
    values[name] = value


with Members() as members:
    for number in (1, 2, 3):
        change(members, number)
    members.kill(3)
    while min(members.snapshots(1), members.snapshots(2)) < 4:
        change(members, 1)
    members.start(3)
    for name, value in values.items():
        assert members.say(3, name) == value
    assert members.snapshots(3) > 0

    for number in (1, 2, 3):
        members.kill(number)
    for number in (1, 2, 3):
        members.start(number)
    for name, value in values.items():
        assert members.say(1, name) == value
print(f"{changes} changes, {len(values)} names")
