import sys
import keel

class Counter(keel.Machine):  # gets the same commands in the same order on every replica
    total = 0
    def execute(self, command: keel.Command) -> str:
        self.total += int(command.data[:19]) if command.data.isdigit() else 0
        return str(self.total)
    def save(self) -> str: return str(self.total)
    def load(self, state: bytes) -> None: self.total = int(state)

members = {1: "127.0.0.1:7101", 2: "127.0.0.1:7102", 3: "127.0.0.1:7103"}
with keel.Replica(Counter(), cluster="counter", id=int(sys.argv[1]), members=members, directory=sys.argv[2]) as replica:
    for line in sys.stdin:
        print(replica.submit(line.strip()).text, flush=True)
