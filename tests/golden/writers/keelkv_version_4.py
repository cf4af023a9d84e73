"""Writes a cluster of keelkv with what version 4 of its state machine and format level 4 have added.

Several databases are both in the snapshots and in the entries after them. The backup has the state of the snapshots.
"""
import socket
import subprocess
from pathlib import Path

from write import MEMBERS, port, send, wait_for_leader

FIRST_WRITES = """
SET name zero
SET moving away
SELECT 1
SET name one PXAT 32503680000000
RPUSH list a b
SELECT 2
SET flushed later
SELECT 15
HSET hash name fifteen
XADD jobs 1-1 task crop
"""
LATER_WRITES = """
MOVE moving 3
WATCH name
SELECT 1
WATCH list
MULTI
RPUSH list c
SELECT 4
SET watched held
EXEC
SELECT 1
COPY list copied DB 15
EVAL "redis.call('select', 5) return redis.call('set', 'scripted', 'five')" 0
EVAL "return redis.call('set', 'dumped', redis.call('dump', 'list'))" 0
SELECT 2
FLUSHDB
SELECT 15
HSET hash size 2
"""
QUERIES = """\
MGET name moving
SELECT 1
GET name
PEXPIRETIME name
LRANGE list 0 -1
SELECT 2
GET flushed
SELECT 3
GET moving
SELECT 4
GET watched
SELECT 5
GET scripted
SELECT 6
GET pipelined
SELECT 7
LRANGE restored 0 -1
SELECT 15
HGETALL hash
XRANGE jobs - +
LRANGE copied 0 -1
"""


def write_pipeline(node: int) -> None:
    """Writes that arrive together share an entry."""
    with socket.create_connection(("127.0.0.1", int(port(node))), timeout=60) as connection:
        replies = connection.makefile("rb")
        connection.sendall(b"SELECT 6\r\n" + b"INCR pipelined\r\n" * 20)
        if [replies.readline() for _ in range(21)][-1] != b":20\r\n":
            raise RuntimeError("the pipeline failed")


def write_restored(node: int) -> None:
    client = ["redis-cli", "-p", port(node)]
    dumped = subprocess.check_output([*client, "-n", "1", "GET", "dumped"]).removesuffix(b"\n")
    subprocess.run([*client, "-e", "-n", "7", "-x", "RESTORE", "restored", "0"], input=dumped, check=True)


def write_databases(programs: Path, folder: Path) -> None:
    nodes = [subprocess.Popen([programs / "keelkv", "--id", str(node), "--cluster", MEMBERS, "--listen",
                               f"127.0.0.1:{port(node)}", "--data", folder / f"node-{node}", "--start", "new",
                               "--segment-size", "64kb", "--max-log-bytes", "32mb", "--command-timeout", "60s"])
             for node in (1, 2, 3)]
    try:
        leader = wait_for_leader()
        send(leader, FIRST_WRITES)
        (folder / "backup-answers").write_text(send(leader, QUERIES))
        subprocess.run([programs / "keelctl", "backup", "--from", f"127.0.0.1:{port(leader)}", folder / "backup"],
                       check=True)
        for node in (1, 2, 3):
            send(node, "DBSIZE\nSAVE\n")
        send(leader, LATER_WRITES)
        write_pipeline(leader)
        write_restored(leader)
        (folder / "queries").write_text(QUERIES)
        (folder / "answers").write_text(send(leader, QUERIES))
    finally:
        for process in nodes:
            process.kill()
            process.wait()
