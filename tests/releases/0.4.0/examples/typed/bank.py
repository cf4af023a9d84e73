"""A bank with typed commands, in a cluster of one member: bank.py DIRECTORY"""
import asyncio
import sys
from typing import Annotated

import keel


class Overdrawn(Exception):
    pass


class Bank(keel.TypedMachine):
    machine_version = 2

    def __init__(self) -> None:
        self.balances: dict[str, int] = {}

    @keel.command
    def deposit(self, account: str, amount: int) -> int:
        self.balances[account] = self.balance(account) + amount
        return self.balances[account]

    @keel.command(raises=Overdrawn)
    def withdraw(self, account: str, amount: int, overdraft: Annotated[int, keel.Since(2)] = 0) -> int:
        if self.balance(account) + overdraft < amount:
            raise Overdrawn(f"{account} has only {self.balance(account)}")
        return self.deposit(account, -amount)

    @keel.query
    def balance(self, account: str) -> int:
        return self.balances.get(account, 0)

    @keel.command(since=2)
    def deposit_later(self, seconds: float, account: str, amount: int) -> None:
        self.deposit.schedule(f"deposit {self.command.index}", self.command.time + seconds, account, amount)


async def show(bank: Bank) -> None:
    print("ann has", await bank.balance.call_async("ann"))


with keel.Replica(Bank(), cluster="bank", id=1, members={1: "127.0.0.1:7463"}, directory=sys.argv[1]) as replica:
    bank = Bank.on(replica)
    bank.deposit("ann", 5)
    try:
        bank.withdraw("bob", amount=1)
    except Overdrawn as refusal:
        print(refusal)
    asyncio.run(show(bank))
