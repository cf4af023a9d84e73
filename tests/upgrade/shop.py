"""shop.py PROGRAM STORE OPTIONS: one replica of a typed machine, for typed.py. OPTIONS are those of Replica, as JSON.
With "servers" among them, it is a Client instead. STORE is then that of the servers, which may be shop.cpp's "rocksdb".

It answers each line of its input, "order KEY" or "orders", with a line, and closes at the end of its input.
"""
import json
import logging
import sys

import keel

TIMEOUT = 3  # seconds; a call that takes longer has an unknown outcome


def price_in(program, key):
    """Release "fix" changes one result in five, and "change" all."""
    if program == "change" or (program == "fix" and key % 5 == 0):
        return 9
    return 1 + key % 7


class InMemory(keel.TypedMachine):
    def __init__(self):
        self.prices = []

    @keel.command
    def order(self, key: int) -> int:
        self.prices.append((key, price_in(self.PROGRAM, key)))
        return self.prices[-1][1]

    @keel.query
    def orders(self) -> list[tuple[int, int]]:
        return self.prices


class InSqlite(keel.TypedMachine, keel.SqliteStore):
    schema = "CREATE TABLE orders (key INTEGER, price INTEGER)"

    @keel.command
    def order(self, key: int) -> int:
        return self.sql("INSERT INTO orders VALUES (?, ?) RETURNING price", [key, price_in(self.PROGRAM, key)])[0][0]

    @keel.query
    def orders(self) -> list[tuple[int, int]]:
        return self.sql("SELECT key, price FROM orders ORDER BY rowid")


class OverBytes:
    """The calls of shop.cpp."""

    def __init__(self, client):
        self._client = client

    def order(self, key):
        return int(self._client.submit(str(key), timeout=TIMEOUT).reply)


def serve(shop):
    for line in sys.stdin:
        name, *keys = line.split()
        try:
            reply = json.dumps(getattr(shop, name)(*map(int, keys)), separators=(",", ":"))
        except keel.Error as error:
            reply = f"error {error!r}"
        print(reply, flush=True)


def main(program, store, options):
    # The class has the program's name as a constant, so Keel's default name of the release follows it.
    class Shop(InSqlite if store == "sqlite" else InMemory):
        PROGRAM = program

    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    if "servers" in options:
        with keel.Client(**options) as client:
            return serve(OverBytes(client) if store == "rocksdb" else Shop.on(client, timeout=TIMEOUT))
    options["members"] = {int(number): address for number, address in options["members"].items()}
    with keel.Replica(Shop(), **options) as replica:
        serve(Shop.on(replica, timeout=TIMEOUT))


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], json.loads(sys.argv[3]))
