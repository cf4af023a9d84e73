"""A client of three servers, each of which is killed with SIGKILL in turn and started again: every cup counts once."""
import subprocess
import sys
import tempfile

with tempfile.TemporaryDirectory() as folder:

    def start(*command):
        return subprocess.Popen(command, cwd=folder, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    servers = {number: start(sys.argv[1], str(number), f"data-{number}") for number in (1, 2, 3)}
    client = start(sys.argv[2])

    def ask(line):
        client.stdin.write(line + "\n")
        client.stdin.flush()
        return client.stdout.readline().strip()

    try:
        cups = 0
        for killed in (1, 2, 3):
            for _ in range(20):
                cups += 3
                assert ask("cup 3") == str(cups)
            servers[killed].kill()
            servers[killed].wait()
            cups += 1
            assert ask("cup 1") == str(cups)
            servers[killed] = start(sys.argv[1], str(killed), f"data-{killed}")
        assert ask("cup") == str(cups)
    finally:
        for process in [client, *servers.values()]:
            process.kill()
print(f"{cups} cups")
