"""The commands on streams for beside_redis.py, and what must be left out of their replies before they are compared."""
from typing import Any

Reply = tuple[str, Any]

# Ids are never "*", because the clocks differ. A line that is repeated is drawn more often.
GRAMMAR = """
XADD stream new-id (field value)...
XADD stream new-id (field value)...
XADD stream new-id (field value)...
XADD stream new-id (field value)...
XADD stream [NOMKSTREAM] [MAXLEN [~|=] length|MINID [~|=] id] [LIMIT length] new-id field value
XTRIM stream (MAXLEN [~|=] length|MINID [~|=] id) [LIMIT length]
XDEL stream id...
XLEN stream
XRANGE stream start end [COUNT integer]
XREVRANGE stream end start [COUNT integer]
XSETID stream 3-40 [ENTRIESADDED integer] [MAXDELETEDID id]
XREAD [COUNT integer] [NOACK|BLOCK bad-timeout|GROUP group consumer] STREAMS stream read-id
XREAD [COUNT integer] STREAMS stream stream read-id read-id
XGROUP CREATE stream group 0|0|$|id [MKSTREAM] [ENTRIESREAD integer]
XGROUP CREATE stream group 0 MKSTREAM
XGROUP SETID stream group 0|$|start [ENTRIESREAD integer]
XGROUP (DESTROY stream group|CREATECONSUMER stream group idler|DELCONSUMER stream group consumer|NOSUCH stream)
XREADGROUP GROUP group consumer [COUNT integer] [NOACK] STREAMS stream >
XREADGROUP GROUP group consumer COUNT 2 STREAMS stream >
XREADGROUP GROUP group consumer [COUNT integer] STREAMS stream read-id
XREADGROUP COUNT 1 GROUP group consumer STREAMS stream stream >|read-id >|read-id
XACK stream group id...
XPENDING stream group
XPENDING stream group [IDLE min-idle] start end integer [consumer]
XCLAIM stream group consumer min-idle id... [IDLE 5000000] [RETRYCOUNT integer] [FORCE] [JUSTID] [LASTID id]
XAUTOCLAIM stream group consumer min-idle start [COUNT integer] [JUSTID]
XINFO STREAM stream [FULL [COUNT integer]]
XINFO STREAM stream FULL
XINFO GROUPS stream
XINFO CONSUMERS stream group
(TYPE stream|OBJECT ENCODING x0|EXISTS stream|SCAN 0 COUNT 1000 TYPE STREAM|SET k0 value|LLEN stream)
(COPY stream stream [REPLACE]|RENAME stream stream|WATCH stream|WATCH stream|MULTI|EXEC|EXEC|EXEC|EXEC)
"""

IDS = ["1", "1-1", "2-0", "2-1"] + [f"3-{i}" for i in range(8)]
ODD_IDS = ["0", "0-0", "03-01", "+3", "3-", "-3", "3-1-1", "x", "", "-", "+", "3-*", "18446744073709551616"]
ODD_BOUNDS = ODD_IDS + ["(", "(-", "(+", "(0-0", "(18446744073709551615-18446744073709551615"]
WORDS = {
    "stream": (["x0", "x0", "x0", "x0", "x1"], ["x0", "x1", "x2", "k0"]),
    "group": (["g0", "g0", "g0", "g1"], []),
    "consumer": (["c0", "c1"], []),
    "new-id": (["1-*", "2-*"] + ["3-*"] * 8, ["0-*", "0-0", "1-1", "2", "3-5", "x", "*-1", "-*", "-", "3-1-*"]),
    "id": (IDS, ODD_IDS),
    "start": (["-", "-", "-", "(2-0", "(3", "3"] + IDS[:6], ODD_BOUNDS),
    "end": (["+", "+", "+", "(3-4", "(3", "3", "3-2", "2"], ODD_BOUNDS),
    "read-id": (["0", "0", "2", "3-1", "$"], ODD_IDS + [">"]),
    "length": ([str(i) for i in range(12)], ["-1", "abc"]),
    "min-idle": (["0", "0", "1000000"], ["-1", "abc"]),
    "bad-timeout": (["-1", "abc", "1.5"], []),
}
# With a word more or less these can block, take an id from the clock, or set a last id that only 7.0 accepts.
FIXED_SIZE = {"xread", "xsetid"}


def pairs_of(reply: Reply) -> dict[bytes, Any]:
    return {name[1]: value for name, value in zip(reply[1][::2], reply[1][1::2])}


def without_time(pending: Reply) -> list[Reply]:
    """A pending entry ends with a time and the number of deliveries."""
    return list(pending[1][:-2] + pending[1][-1:])


def comparable_consumers(consumers: Reply) -> list[Any]:
    """7.2 has more times than 7.0, and creates a consumer even if it gets no entry."""
    kept = []
    for consumer in consumers[1]:
        fields = pairs_of(consumer)
        count = fields.get(b"pel-count", fields[b"pending"])
        pending = [without_time(entry) for entry in fields[b"pending"][1]] if b"pel-count" in fields else []
        if count != (":", b"0"):
            kept.append((consumer[0], fields[b"name"], count, pending))
    return kept


def comparable_group(group: Reply) -> Any:
    fields = pairs_of(group)
    is_full = b"pel-count" in fields
    fields[b"consumers"] = comparable_consumers(fields[b"consumers"]) if is_full else None
    if is_full:
        fields[b"pending"] = [without_time(entry) for entry in fields[b"pending"][1]]
    return group[0], list(fields.items())


def comparable(command: list[bytes], reply: Reply) -> Any:
    """The reply without what depends on the clock, on Redis's memory layout, or on its version."""
    words = [word.lower() for word in command[:2]]
    kind, value = reply
    if kind == "-":
        return kind, value[:14] if value.startswith(b"ERR Unbalanced") else value
    if not isinstance(value, list):
        return reply
    if words[0] == b"xpending" and len(command) > 3:
        return [(without_time(entry), int(entry[1][2][1]) // 1000000) for entry in value]
    if words == [b"xinfo", b"consumers"]:
        return comparable_consumers(reply)
    if words == [b"xinfo", b"groups"]:
        return [comparable_group(group) for group in value]
    if words == [b"xinfo", b"stream"]:
        fields = {name: field for name, field in pairs_of(reply).items() if not name.startswith(b"radix-tree")}
        if b"entries" in fields:
            fields[b"groups"] = [comparable_group(group) for group in fields[b"groups"][1]]
        return kind, list(fields.items())
    return reply
