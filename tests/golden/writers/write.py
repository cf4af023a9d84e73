#!/usr/bin/env python3
"""Writes the golden data of a release with that release's own programs and libraries.

    write.py VERSION SOURCE BUILD

SOURCE is the release's tree (git archive), BUILD its build folder with keelkv, keelctl and the stores; or both are the
folder in which it is installed. The data goes to tests/golden/VERSION. To add a release, run this, and add its version
to `releases` in tests/support/golden_data.hpp.
"""
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
MEMBERS = "1=127.0.0.1:27101,2=127.0.0.1:27102,3=127.0.0.1:27103"

FIRST_WRITES = r"""
SET text "two words"
SET binary "\x00\xff\r\n"
INCRBY number 41
INCRBYFLOAT fraction 1.5
SETBIT bits 100 1
SET lasting yes PXAT 32503680000000
SET expired no PX 1
RPUSH list a b c d
HSET hash name keel size 3
SADD set a b c d e f g h
ZADD ranks 1.5 low 2 middle inf high
"""
LATER_WRITES = """
INCR number
APPEND text " more"
LPOP list
HINCRBY hash size 4
SPOP set 3
ZINCRBY ranks 1 low
WATCH text
MULTI
SET watched held
RENAME fraction renamed
EXEC
ZADD mixed 1 d 2 a 3 e 4 b 5 f 6 c 7 g
ZREMRANGEBYLEX mixed [b [e
"""
# More work than later releases allow in one transaction.
HEAVY_WRITES = "SETRANGE large 1000000 x\nMULTI\n" + "BITCOUNT large 0 0\n" * 1200 + "SET heavy done\nEXEC\n"
LAST_WRITES = "DEL large\nSET last acknowledged\n"
QUERIES = """\
MGET text binary number fraction renamed lasting expired watched large last
GETBIT bits 100
PEXPIRETIME lasting
LRANGE list 0 -1
HGETALL hash
SMEMBERS set
ZRANGE ranks 0 -1 WITHSCORES
"""
# Of commands that 0.1 applied by other rules than later releases do.
RULE_QUERIES = "GET heavy\nZRANGE mixed 0 -1\n"


def port(node: int) -> str:
    return str(27200 + node)


def send(node: int, commands: str) -> str:
    return subprocess.run(["redis-cli", "--no-raw", "-p", port(node)], input=commands.lstrip(), text=True,
                          capture_output=True, timeout=120, check=False).stdout


def wait_for_leader() -> int:
    for _ in range(300):
        for node in (1, 2, 3):
            if "raft_role:leader" in send(node, "INFO raft\n") and "OK" in send(node, "SET last not-yet\n"):
                return node
        time.sleep(0.1)
    raise TimeoutError("no leader")


def write_keelkv(version: str, programs: Path, folder: Path) -> None:
    """Three nodes with logs of different lengths: one was killed early, one has an entry that was never committed."""
    nodes = {node: subprocess.Popen([programs / "keelkv", "--id", str(node), "--cluster", MEMBERS, "--listen",
                                     f"127.0.0.1:{port(node)}", "--data", folder / f"node-{node}", "--segment-size",
                                     "64kb", "--max-log-bytes", "32mb", "--command-timeout", "60s"])
             for node in (1, 2, 3)}
    try:
        leader = wait_for_leader()
        follower, early = sorted(set(nodes) - {leader})
        send(leader, FIRST_WRITES)
        nodes[early].kill()
        send(follower, LATER_WRITES)
        if version == "0.1.0":
            send(leader, HEAVY_WRITES)
        else:
            (folder / "backup-answers").write_text(send(leader, QUERIES))
            subprocess.run([programs / "keelctl", "backup", "--from", f"127.0.0.1:{port(leader)}", folder / "backup"],
                           check=True)
            send(follower, "SAVE\n")
        send(leader, LAST_WRITES)
        (folder / "queries").write_text(QUERIES)
        (folder / "answers").write_text(send(leader, QUERIES))
        (folder / "rule-queries").write_text(RULE_QUERIES)
        (folder / "rule-answers").write_text(send(leader, RULE_QUERIES))
        nodes[follower].kill()
        subprocess.run(["timeout", "0.3", "redis-cli", "-p", port(leader), "SET", "uncommitted", "1"], check=False)
    finally:
        for process in nodes.values():
            process.kill()
            process.wait()


def write_with_library(program: str, source: Path, build: Path, folder: Path) -> None:
    binary = folder.parent / "writer"
    libraries = [path for path in sorted([*build.glob("libkeel_*.a"), *build.glob("lib/libkeel_*.a")])
                 if not re.search("sim|trace", path.name)]
    support = source / "tests/support" if (source / "tests").exists() else HERE.parents[1] / "support"
    subprocess.run(["g++", "-std=c++23", "-w", f"-I{source}/include", f"-I{support}", HERE / program, "-o",
                    binary, "-Wl,--start-group", *libraries, "-Wl,--end-group", "-lfmt", "-lgtest", "-lboost_json",
                    "-lsqlite3", "-lrocksdb", "-llmdb", "-lssl", "-lcrypto"], check=True)
    subprocess.run([binary, folder], check=True, timeout=300)


def pack(folder: Path, version: str) -> None:
    archive = HERE.parent / version / f"{folder.name}.tar.gz"
    archive.parent.mkdir(exist_ok=True)
    subprocess.run(["tar", "--create", "--use-compress-program=gzip -9n", "--sort=name", "--mtime=@0", "--owner=0",
                    "--group=0", "--numeric-owner", "--exclude=LOG", "--file", archive, "--directory", folder, "."],
                   check=True)


def main() -> None:
    version, source, build = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
    with tempfile.TemporaryDirectory() as scratch:
        keelkv, library = Path(scratch, "keelkv"), Path(scratch, "library")
        write_keelkv(version, build / "bin", keelkv)
        pack(keelkv, version)
        write_with_library("log_of_0_1.cpp" if version == "0.1.0" else "stores.cpp", source, build, library)
        pack(library, version)
        for name in () if version in ("0.1.0", "0.2.0") else ("features", "host"):
            write_with_library(f"{name}.cpp", source, build, Path(scratch, name))
            pack(Path(scratch, name), version)


if __name__ == "__main__":
    main()
