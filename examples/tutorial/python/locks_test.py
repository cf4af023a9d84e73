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


def test_nodes_would_agree() -> None:
    names = ["printer", "scanner", "plotter"]
    keel.testing.simulate(Locks,
                          lambda locks, random: locks.acquire(random.choice(names), "ann", random.randrange(60)),
                          lambda locks, random: locks.release(random.choice(names), "ann"),
                          lambda locks, random: locks.show(random.choice(names)))
