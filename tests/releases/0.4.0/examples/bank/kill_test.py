"""Whoever is killed, and whenever: no money appears or disappears."""
import random
import threading

from members import Members  # of the example "snapshots"


def total(members, number):
    balances = members.say(number, "").split()
    assert len(balances) == 3 and sum(map(int, balances)) == 3000, balances
    return balances


def pay(members, number, count):
    """Pays at this member, until it is killed."""
    for _ in range(count):
        one, other = random.sample((1, 2, 3), 2)
        reply = members.say(number, f"{one} {other} {random.randint(1, 900)}")
        assert reply == "done" or reply.startswith("CHECK constraint failed"), reply


with Members() as members:
    for number in (1, 2, 3):
        pay(members, number, 20)
    assert members.say(1, "9 1 10") == "no such two accounts"  # account 1 may be too poor to pay
    for victim in (1, 2, 3):  # it is killed in the middle of the others' payments
        others = [number for number in (1, 2, 3) if number != victim]
        payers = [threading.Thread(target=pay, args=(members, number, 50)) for number in others]
        for payer in payers:
            payer.start()
        members.kill(victim)
        for payer in payers:
            payer.join()
        members.start(victim)
        total(members, victim)

    members.kill(3)  # it returns when the others no longer have the log that it lacks
    while min(members.snapshots(1), members.snapshots(2)) < 12:
        pay(members, 1, 10)
    members.start(3)
    assert total(members, 3) == total(members, 1)
