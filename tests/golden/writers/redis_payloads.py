"""Writes a file of tests/golden/redis/: what a Redis or Valkey answers to DUMP after the commands there.

    python3 redis_payloads.py PORT > ../redis/redis-7.0

The server must be empty. Each line is a key and its payload in hexadecimal.
In the commands, <N> stands for N times the letter x.
"""
import pathlib
import re
import shlex
import sys

import redis

# Values that keelkv cannot hold. A server that cannot either leaves them out.
FOREIGN = {
    "foreign-expiring-small": ["hset KEY a 1", "hexpire KEY 999999999 fields 1 a"],
    "foreign-expiring-large": ["hset KEY a <70>", "hexpire KEY 999999999 fields 1 a"],
    "foreign-producers": ["xadd KEY idmp producer 1 * f v"],
    "foreign-released": ["xadd KEY 1-1 f v", "xgroup create KEY g 0", "xreadgroup group g c streams KEY >",
                         "xnack KEY g fail ids 1 1-1"],
}


def run(server, line):
    words = [re.sub(r"<(\d+)>", lambda size: "x" * int(size[1]), word) for word in shlex.split(line)]
    server.execute_command(*(word.encode().decode("unicode_escape").encode("latin-1") for word in words))


def main():
    server = redis.Redis("127.0.0.1", int(sys.argv[1]))
    for line in (pathlib.Path(__file__).parent.parent / "redis" / "commands").read_text().splitlines():
        run(server, line)
    for key, lines in FOREIGN.items():
        try:
            for line in lines:
                run(server, line.replace("KEY", key))
        except redis.ResponseError:
            server.delete(key)
    for key in sorted(server.keys()):
        print(key.decode(), server.dump(key).hex())


main()
