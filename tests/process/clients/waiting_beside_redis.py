"""Compares blocking commands and messages with a real Redis: waiting_beside_redis.py PORT [SEEDS]."""
import contextlib
import random
import sys
import tempfile
from typing import Any

import beside_redis
from beside_redis import Connection, Grammar

POPS = """
RPUSH list field...
RPUSH list field...
ZADD sorted (score field)...
ZADD sorted (score field)...
SET k0 value
LRANGE list 0 -1
ZRANGE sorted 0 -1 WITHSCORES
(BLPOP|BRPOP) list... seconds
(BZPOPMIN|BZPOPMAX) sorted... seconds
BLMOVE list list LEFT|RIGHT LEFT|RIGHT|NOSUCH seconds
BRPOPLPUSH list list seconds
LMPOP (1 list|2 list list|integer list) LEFT|RIGHT|MIN [COUNT integer] [COUNT]
ZMPOP (1 sorted|2 sorted sorted|integer sorted) MIN|MAX|LEFT [COUNT integer] [COUNT]
BLMPOP seconds (1 list|2 list list|integer list) LEFT|RIGHT [COUNT integer]
BZMPOP seconds (1 sorted|2 sorted sorted|integer sorted) MIN|MAX [COUNT integer]
(XADD x0 3-* f v|XGROUP CREATE x0 g0 0|XREAD BLOCK 1 STREAMS stream 0|$|3-1|x)
XREADGROUP GROUP g0 c0 COUNT 1 BLOCK 1 STREAMS stream >|>|0
(MULTI|EXEC|EXEC|EXEC)
"""
MESSAGES = """
(SUBSCRIBE|SSUBSCRIBE) channel...
(UNSUBSCRIBE|SUNSUBSCRIBE) [channel...]
PSUBSCRIBE pattern...
PUNSUBSCRIBE [pattern...]
PUBLISH channel value
PUBLISH channel value
SPUBLISH channel value
PUBSUB (CHANNELS|SHARDCHANNELS) [pattern]
PUBSUB (NUMSUB|SHARDNUMSUB) [channel...]
(PUBSUB NUMPAT|PING [value]|GET k9|CLIENT GETNAME|RESET)
CLIENT UNBLOCK 999999999|abc [TIMEOUT|ERROR|NOSUCH] [NOSUCH]
"""
beside_redis.WORDS.update({
    "seconds": (["0.001", "1e-3"], ["-1", "abc", "", "nan", " 1"]),
    "channel": (["k1", "k2", "h1"], ["a b"]),
})
# With a word more or less these could wait for long.
beside_redis.FIXED_SIZE |= {"blpop", "brpop", "bzpopmin", "bzpopmax", "blmove", "brpoplpush", "blmpop", "bzmpop",
                            "xreadgroup"}


def all_sent(connection: Connection) -> list[Any]:
    """Everything up to the reply to a PING."""
    replies = connection.call_all([[b"PING", b"the end"]])
    while "the end" not in repr(replies[-1]):
        replies.append(connection.read())
    return replies


def comparable(command: list[bytes], replies: list[Any]) -> Any:
    """Redis promises no order of channels or patterns, and 7.0 sends a publisher its message before the reply."""
    if command[0].lower().endswith(b"unsubscribe") and len(command) == 1:
        return [sorted(map(repr, (value[i] for _, value in replies[:-1]))) for i in range(3)]
    if command[0].lower() == b"pubsub" and b"channels" in b"".join(command[1:2]).lower():
        return [(kind, sorted(value, key=repr) if kind == "*" else value) for kind, value in replies]
    return sorted(replies, key=repr) if command[0].lower() in (b"publish", b"spublish") else replies


def compare_messages(addresses: list[Any], seed: int) -> None:
    rng = random.Random(seed)
    grammar = Grammar(MESSAGES)
    with contextlib.ExitStack() as stack:
        sides = [[stack.enter_context(Connection(address)) for _ in range(3)] for address in addresses]
        for clients in sides:
            clients[0].call_all([[b"HELLO", b"3"]])
        for _ in range(150):
            command, sender = grammar.draw(rng), rng.randrange(3)
            results = []
            for clients in sides:
                first = clients[sender].call_all([command])
                sent = [first + all_sent(clients[sender])] + [all_sent(each) for each in clients]
                results.append([comparable(command, sent[0])] + [sorted(each, key=repr) for each in sent[1:]])
                if command[0].lower() == b"reset":  # keelkv's counts have fallen once a later change is answered
                    for word in (b"SUBSCRIBE", b"UNSUBSCRIBE"):
                        clients[sender].call_all([[word, b"later"]])
            assert results[0] == results[1], (seed, command, results)
        for client in sides[0] + sides[1]:
            for word in (b"UNSUBSCRIBE", b"PUNSUBSCRIBE", b"SUNSUBSCRIBE"):
                client.call_all([[word]])
                all_sent(client)


def main() -> None:
    seeds = range(int(sys.argv[2]) if len(sys.argv) > 2 else 4)
    with tempfile.TemporaryDirectory() as folder:
        server, path = beside_redis.start_redis(folder)
        addresses = [("127.0.0.1", int(sys.argv[1])), path]
        try:
            with Connection(path) as redis:
                redis.call_all([[b"CONFIG", b"SET", b"hz", b"500"]])  # Redis looks at timeouts this often
            assert all(beside_redis.compare(addresses, Grammar(POPS), seed) for seed in seeds)
            for seed in seeds:
                compare_messages(addresses, seed)
        finally:
            server.kill()
            server.wait()
    print("ok")


if __name__ == "__main__":
    main()
