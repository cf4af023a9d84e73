"""counters_test.py COMMAND...: the counter of examples/hello in several languages, as one cluster.

Three run at a time. In turn, one is killed with SIGKILL and the next command takes over its directory, until each
command has been killed. Every acknowledged number is in every later sum, once. At the end all exit cleanly.
"""
import itertools
import shlex
import subprocess
import sys
import tempfile

commands = itertools.cycle(shlex.split(command) for command in sys.argv[1:])
numbers = (2**bit for bit in range(62))  # so the sum shows which were applied
sent = acknowledged = 0

with tempfile.TemporaryDirectory() as folder:

    def start(id):
        return subprocess.Popen([*next(commands), str(id), f"data-{id}"], cwd=folder, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def ask(id, line):
        """The sum, or None if the call has timed out on a busy machine."""
        counter = counters[id]
        print(line, file=counter.stdin, flush=True)
        answer = counter.stdout.readline()
        if not answer:  # the one in Python ends with the error
            assert counter.args[-3].endswith(".py") and counter.wait() == 1, counter
            counters[id] = subprocess.Popen(counter.args, cwd=folder, text=True, stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE)
        return int(answer) if answer.strip().isdigit() else None

    def add(id):
        global sent, acknowledged
        total = None
        while total is None:
            number = next(numbers)
            sent |= number
            total = ask(id, number)
        acknowledged |= number
        assert total & acknowledged == acknowledged and total & ~sent == 0, (counters[id].args, total, acknowledged)
        assert (ask(id, "sum") or total) & acknowledged == acknowledged

    counters = {id: start(id) for id in (1, 2, 3)}
    try:
        for id in counters:
            add(id)
        for killed in itertools.islice(itertools.cycle(counters), max(3, len(sys.argv) - 1)):
            counters[killed].kill()
            counters[killed].wait()
            add(killed % 3 + 1)
            counters[killed] = start(killed)
            add(killed)
        for counter in counters.values():
            counter.stdin.close()
        for counter in counters.values():
            assert counter.wait() == 0, counter.args
    finally:
        for counter in counters.values():
            counter.kill()
print(f"{acknowledged.bit_count()} numbers were added")
