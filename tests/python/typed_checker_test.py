"""What mypy --strict says about typed calls."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import keel

MYPY = shutil.which("mypy", path=f"/usr/bin:{os.environ.get('PATH', '')}")
PROGRAM = """
import keel


class Bank(keel.TypedMachine):
    def __init__(self, limit: int) -> None:
        self.limit = limit

    @keel.command(raises=(KeyError, ValueError))
    def deposit(self, account: str, amount: int = 1, *, note: str = "") -> int:
        self.expire.schedule("id", self.command.time + 1, account)
        self.expire.schedule("id", self.command.time + 1, amount)  # wrong
        return self.balance(account)

    @keel.command
    def expire(self, account: str) -> None:
        self.command.cancel(account)

    @keel.query
    def balance(self, account: str) -> int:
        return "much"  # wrong


async def use(replica: keel.Replica, client: keel.Client) -> int:
    Bank(5)
    Bank("5")  # wrong
    bank = Bank.on(replica, timeout=1, level="local")
    Bank.on(replica, level="fast")  # wrong
    Bank.on("127.0.0.1:7302")  # wrong
    total: int = bank.deposit("ann") + Bank.on(client).deposit(amount=2, account="ann", note="")
    total += await Bank.on(replica.open_session()).deposit.call_async("ann", 5) + bank.balance("ann")
    total += Bank.deposit.decode(replica.submit(Bank.deposit.encode("ann")).reply)
    bank.deposit("ann", "5")  # wrong
    bank.deposit()  # wrong
    bank.deposit("ann", colour="red")  # wrong
    bank.withdraw("ann")  # wrong
    bank.balance("ann").upper()  # wrong
    await bank.balance.call_async(5)  # wrong
    (await bank.deposit.call_async("ann")).upper()  # wrong
    await bank.deposit("ann")  # wrong
    return total
"""


class Checker(unittest.TestCase):
    @unittest.skipUnless(MYPY and sys.prefix == "/usr", "needs mypy; one run, with the Python of the system, is enough")
    def test_it_finds_the_wrong_lines_and_no_others(self):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "program.py").write_text(PROGRAM)
            Path(folder, "keel").symlink_to(Path(keel.__file__).resolve().parent)
            environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
            ended = subprocess.run([MYPY, "--strict", "--follow-imports=silent", "--cache-dir=/dev/null",
                                    "program.py"], cwd=folder, env=environment, capture_output=True, text=True)
        found = {int(number) for number in re.findall(r"^program.py:(\d+): error", ended.stdout, re.MULTILINE)}
        wrong = {number for number, line in enumerate(PROGRAM.split("\n"), 1) if line.endswith("# wrong")}
        self.assertEqual(found, wrong, ended.stdout + ended.stderr)
