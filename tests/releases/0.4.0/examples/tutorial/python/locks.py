"""The state machine of the lock service."""
import keel


class Locks(keel.TypedMachine):
    def __init__(self) -> None:
        self.locks: dict[str, tuple[str, int]] = {}  # the owner and the token of each lock

    @keel.command(raises=(ValueError, keel.TooLargeError))
    def acquire(self, name: str, owner: str, seconds: int) -> str:
        if not 0 < seconds < 10**9:
            raise ValueError("seconds is out of range")
        if name in self.locks:
            return self.show(name)
        self.release.schedule(name, self.command.time + seconds, name, owner)
        self.locks[name] = (owner, self.command.index)
        return f"granted with token {self.command.index}"

    @keel.command
    def release(self, name: str, owner: str) -> str:
        if name not in self.locks or self.locks[name][0] != owner:
            return self.show(name)
        self.command.cancel(name)
        del self.locks[name]
        return "released"

    @keel.query
    def show(self, name: str) -> str:
        return "held by {} with token {}".format(*self.locks[name]) if name in self.locks else "free"
