"""A directory reaches another member as a snapshot, whole, and without being held in memory."""
import filecmp
import pathlib

from members import Members

FILES = 32
FILE_BYTES = 4 << 20


def peak_bytes(cluster: Members, number: int) -> int:
    status = pathlib.Path(f"/proc/{cluster.running[number].pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024


def expect_same_files(cluster: Members, number: int) -> None:
    one, other = (cluster.folder / f"data-{each}.files" for each in (1, number))
    names = sorted(path.name for path in one.iterdir())
    assert cluster.say(number, "") == str(len(names))
    assert filecmp.cmpfiles(one, other, names, shallow=False)[0] == names


with Members() as members:
    assert members.say(3, "empty 0") == "1"
    members.kill(3)
    for file in range(FILES):
        assert members.say(1, f"table{file} {FILE_BYTES}") == str(file + 2)
    before = peak_bytes(members, 1)
    for size in (1, 2):  # a member keeps the log after the older of two snapshots
        assert members.say(1, f"last {size}") == str(FILES + 2)
        for member in (1, 2):
            assert members.say(member, "") == str(FILES + 2)
            assert members.say(member, "!") == "saved"

    members.start(3)
    expect_same_files(members, 3)
    assert members.snapshots(3) > 0
    members.kill(2)
    members.start(2)
    expect_same_files(members, 2)
    for member in (1, 2, 3):
        growth = peak_bytes(members, member) - before
        assert growth < FILES * FILE_BYTES // 2, f"member {member} has grown by {growth} bytes"
print(f"{FILES * FILE_BYTES} bytes")
