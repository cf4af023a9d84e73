"""kill_test.py COUNTER: kills each of three counters in turn and starts it again. The sum must stay correct."""
import subprocess
import sys
import tempfile


def start(number):
    return subprocess.Popen([sys.argv[1], str(number), f"data-{number}"], cwd=folder, text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def add(counter, amount):
    print(amount, file=counter.stdin, flush=True)
    return counter.stdout.readline().strip()


def add_on_each(counters, total):
    for counter in counters.values():
        # A command can time out during an election. Adding 0 is safe to repeat.
        assert any(add(counter, 0) == str(total) for _ in range(5))
        total += 10
        assert add(counter, 10) == str(total)
    return total


with tempfile.TemporaryDirectory() as folder:
    running = {number: start(number) for number in (1, 2, 3)}
    try:
        expected = add_on_each(running, 0)
        for killed in (1, 2, 3):
            running[killed].kill()
            running.pop(killed).wait()
            expected = add_on_each(running, expected)
            running[killed] = start(killed)
            expected = add_on_each(running, expected)
    finally:
        for process in running.values():
            process.kill()
            process.wait()
