#!/usr/bin/env python3
"""Writes tests/golden/keelkv/version-3.tar.gz: a cluster with streams, scripts and subscribers.

    keelkv_version_3.py BUILD

Each kind of data is both in the snapshots and in the entries after them. The subscribers are those of node 3.
"""
import hashlib
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from write import MEMBERS, pack, port, send, wait_for_leader

LOADED = "return redis.call('incrby', KEYS[1], ARGV[1])"
LOADED_LATER = "#!lua flags=no-writes\nreturn redis.call('get', KEYS[1])"
EVALUATED = "return redis.call('set', 'evaluated', 'yes')"


def name_of(script: str) -> str:
    return hashlib.sha1(script.encode()).hexdigest()


def quoted(script: str) -> str:
    return '"' + script.replace("\n", r"\n") + '"'


FIRST_WRITES = rf"""
XADD jobs 1-1 task resize size "\x00\xff"
XADD jobs 2-0 task crop
XADD jobs 3-0 task send
XADD jobs * task print
XGROUP CREATE jobs workers 0
XGROUP CREATE jobs watchers $ ENTRIESREAD 4
XGROUP CREATECONSUMER jobs watchers idle
XREADGROUP GROUP workers ann COUNT 3 STREAMS jobs >
XDEL jobs 2-0
XGROUP CREATE empty nobody $ MKSTREAM
SCRIPT LOAD {quoted(LOADED)}
EVAL {quoted(EVALUATED)} 0
"""
# What the scripts store depends on the rules by which they run, so replaying them shows a change of those rules.
LATER_WRITES = rf"""
XADD jobs MAXLEN ~ 100 * task file
XACK jobs workers 1-1
XCLAIM jobs workers bob 0 3-0 RETRYCOUNT 7
XREADGROUP GROUP workers bob COUNT 1 BLOCK 1 STREAMS jobs >
RPUSH queue a b c
BLPOP queue 1
BLMOVE queue taken RIGHT LEFT 1
EVALSHA {name_of(LOADED)} 1 number 42
SCRIPT LOAD {quoted(LOADED_LATER)}
EVAL "redis.call('rpush', 'seen', math.random(1e9), table.concat(redis.call('time'), '.'), math.exp(0.3))" 0
EVAL "for key in pairs({{one = 1, two = 2, three = 3}}) do redis.call('rpush', 'seen', key) end" 0
EVAL "redis.call('rpush', 'seen', cjson.encode({{a = {{1, 2.5}}, b = 'x'}}), cmsgpack.pack({{1, 'a'}}))" 0
EVAL "redis.call('del', 'jobs') return string.rep('x', 2^30)" 0
MULTI
EVAL "redis.call('rpush', 'seen', redis.call('publish', 'news', 'm'), redis.call('spublish', 'shard', 'm'))" 0
XADD empty 5-5 late entry
EXEC
ACL SETUSER limited on nopass ~seen +@all
AUTH limited any
EVAL "redis.call('rpush', 'seen', redis.pcall('set', 'forbidden', 1).err)" 0
"""
QUERIES = f"""\
XINFO STREAM jobs FULL
XINFO STREAM empty FULL
LRANGE queue 0 -1
LRANGE taken 0 -1
LRANGE seen 0 -1
MGET evaluated forbidden
SCRIPT EXISTS {name_of(LOADED)} {name_of(EVALUATED)} {name_of(LOADED_LATER)}
EVALSHA {name_of(LOADED)} 1 number 0
EVALSHA_RO {name_of(LOADED_LATER)} 1 number
"""
SUBSCRIBER_QUERIES = "PUBSUB NUMSUB news later\nPUBSUB NUMPAT\nPUBSUB SHARDNUMSUB shard\n"


def subscribe(command: str) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", int(port(3))), timeout=60)
    connection.sendall(command.encode() + b"\r\n")
    if b"subscribe" not in connection.recv(4096):
        raise RuntimeError(f"{command} failed")
    return connection


def write_cluster(programs: Path, folder: Path) -> None:
    nodes = [subprocess.Popen([programs / "keelkv", "--id", str(node), "--cluster", MEMBERS, "--listen",
                               f"127.0.0.1:{port(node)}", "--data", folder / f"node-{node}", "--start", "new",
                               "--segment-size", "64kb", "--max-log-bytes", "32mb", "--command-timeout", "60s"])
             for node in (1, 2, 3)]
    try:
        leader = wait_for_leader()
        send(leader, FIRST_WRITES)
        subscribers = [subscribe(command) for command in ("SUBSCRIBE news", "PSUBSCRIBE n*", "SSUBSCRIBE shard")]
        for node in (1, 2, 3):
            send(node, "DBSIZE\nSAVE\n")
        subscribers.append(subscribe("SUBSCRIBE news later"))
        send(leader, LATER_WRITES)
        for prefix, queries in (("", QUERIES), ("subscriber-", SUBSCRIBER_QUERIES)):
            (folder / f"{prefix}queries").write_text(queries)
            (folder / f"{prefix}answers").write_text(send(leader, queries))
    finally:
        for process in nodes:
            process.kill()
            process.wait()


def main() -> None:
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch, "version-3")
        write_cluster(Path(sys.argv[1]) / "bin", folder)
        pack(folder, "keelkv")


if __name__ == "__main__":
    main()
