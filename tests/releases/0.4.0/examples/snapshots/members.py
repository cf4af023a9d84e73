"""The three members of an example, in a temporary directory."""
import pathlib
import subprocess
import sys
import tempfile


class Members:
    def __enter__(self):
        self.temporary = tempfile.TemporaryDirectory()
        self.folder = pathlib.Path(self.temporary.name)
        self.running = {}
        for number in (1, 2, 3):
            self.start(number)
        return self

    def __exit__(self, *_):
        for number in list(self.running):
            self.kill(number)
        self.temporary.cleanup()

    def start(self, number):
        self.running[number] = subprocess.Popen([sys.argv[1], str(number), f"data-{number}"], cwd=self.folder, text=True,
                                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def kill(self, number):
        member = self.running.pop(number)
        member.kill()
        member.communicate()

    def say(self, number, line):
        member = self.running[number]
        member.stdin.write(line + "\n")
        member.stdin.flush()
        return member.stdout.readline().removesuffix("\n")

    def snapshots(self, number):
        """How many snapshots this member has saved or received. It keeps the last two, and the log after them."""
        heads = self.folder.glob(f"data-{number}/snapshot-????????")
        return max((int(head.name[-8:]) for head in heads), default=0)
