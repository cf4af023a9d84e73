import keel.testing
from locks import Locks


def test_expiry() -> None:
    replica = keel.testing.Replica(Locks())
    locks = Locks.on(replica)
    locks.acquire("printer", "ann", 30)
    replica.snapshot()
    replica.restart(Locks())
    assert "ann" in locks.show("printer")
    replica.advance(30)
    assert locks.show("printer") == "free"
