"""Three counters on this machine. Each is killed with SIGKILL in turn and started again: the sum is right all the way."""
import subprocess
import sys
import tempfile

with tempfile.TemporaryDirectory() as folder:

    def start(number):
        return subprocess.Popen([sys.argv[1], str(number), f"data-{number}"], cwd=folder, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def add(counter, number):
        counter.stdin.write(f"{number}\n")
        counter.stdin.flush()
        return int(counter.stdout.readline())

    counters = {number: start(number) for number in (1, 2, 3)}
    try:
        expected = 0
        for counter in counters.values():  # the cluster begins only when all three run
            expected += 1
            assert add(counter, 1) == expected
        for killed in (1, 2, 3):
            counters[killed].kill()
            counters[killed].wait()
            for other in counters:
                if other != killed:
                    expected += 10
                    assert add(counters[other], 10) == expected
            counters[killed] = start(killed)
            expected += 1
            assert add(counters[killed], 1) == expected
    finally:
        for counter in counters.values():
            counter.kill()
print(f"the sum is {expected}")
