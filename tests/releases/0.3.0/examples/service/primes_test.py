"""Replies that another thread has computed reach the caller and the state, also when the log is applied again."""
import subprocess
import sys
import tempfile


def run(folder: str, lines: str) -> list[str]:
    done = subprocess.run([sys.argv[1], "data"], cwd=folder, input=lines, text=True, stdout=subprocess.PIPE, check=True)
    return done.stdout.splitlines()


with tempfile.TemporaryDirectory() as directory:
    first = run(directory, "100 1000000 sum")
    assert first == ["25", "78498", "78523"], first
    second = run(directory, "10 sum")
    assert second == ["4", "78527"], second
