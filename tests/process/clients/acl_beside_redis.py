"""Compares users, categories and the use of keys with a real Redis: acl_beside_redis.py PORT."""
import sys
import tempfile
from typing import Any

import redis

from beside_redis import start_redis

# They show keys, so keelkv counts them as reads.
STRICTER = {"cluster|countkeysinslot", "cluster|getkeysinslot"}
RULES = [
    "", "on nopass", "off %R~a* %W~b* %RW~c* %R~b*", "&news resetchannels &x &y", "allchannels", "&z", "allkeys",
    "~k", "resetkeys ~k", "+@all", "-get", "nocommands +get", "+nothing", "+@nothing", "+config|nothing", "nothing",
    "%X~a", "%~a", "resetpass resetkeys resetchannels -@all",
]


def call(client: Any, *words: str) -> Any:
    """The reply, or the text of the error. What an election has interrupted is repeated."""
    connection = client.connection_pool.get_connection("")
    try:
        while True:
            connection.send_command(*words)
            try:
                return connection.read_response()
            except redis.ResponseError as error:
                if not str(error).startswith(("CLUSTERDOWN", "TRYAGAIN", "TIMEOUT", "BUSY")):
                    return str(error)
    finally:
        client.connection_pool.release(connection)


def compare_rules(ours: Any, theirs: Any) -> None:
    for rules in RULES:
        for words in (["SETUSER", "u", *rules.split()], ["GETUSER", "u"], ["LIST"]):
            replies = [call(client, "ACL", *words) for client in (ours, theirs)]
            assert replies[0] == replies[1], (rules, words, replies)
    for line in ("USERS", "WHOAMI", "CAT", "CAT x", "GENPASS 0", "GENPASS x", "DELUSER default", "GETUSER x",
                 "DRYRUN x get k", "DRYRUN u nothing", "DRYRUN u get"):
        replies = [call(client, "ACL", *line.split()) for client in (ours, theirs)]
        assert replies[0] == replies[1], (line, replies)


def compare_categories(ours: Any, theirs: Any) -> set[str]:
    """Returns the commands that both have."""
    tables = [{name: set(call(client, "ACL", "CAT", name)) for name in call(client, "ACL", "CAT")}
              for client in (ours, theirs)]
    common: set[str] = set.intersection(*(set.union(*table.values()) for table in tables)) - STRICTER
    for name in tables[0]:
        different = (tables[0][name] ^ tables[1][name]) & common
        assert not different, (name, different)
    return common


def compare_keys(ours: Any, theirs: Any, commands: set[str]) -> None:
    """Puts a key that may only be read, only be written, or not be used, in each place of each command."""
    for client in (ours, theirs):
        assert call(client, "ACL", "SETUSER", "u", "+@all", "%R~r", "%W~w", "~2", "~get") == "OK"
    for name in sorted(commands):
        words = name.split("|")
        arity = call(theirs, "COMMAND", "INFO", name)[0][1]
        count = abs(arity) - len(words) + (2 if arity < 0 else 0)
        for place in range(count):
            for key in ("r", "w", "x"):
                args = [key if i == place else "get" if name == "set" else "2" for i in range(count)]
                if name == "sintercard" and place == 0:
                    continue  # not a number: the command fails before it uses a key
                allowed = [call(client, "ACL", "DRYRUN", "u", *words, *args) == "OK" for client in (ours, theirs)]
                assert allowed[0] == allowed[1], (name, args, allowed)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        server, path = start_redis(folder)
        try:
            ours = redis.Redis(host="127.0.0.1", port=int(sys.argv[1]), decode_responses=True)
            theirs = redis.Redis(unix_socket_path=path, decode_responses=True)
            if theirs.info()["redis_version"].startswith("7.0."):  # later ones show more flags and categories
                compare_rules(ours, theirs)
            commands = compare_categories(ours, theirs)
            assert len(commands) > 150, commands
            compare_keys(ours, theirs, commands)
        finally:
            server.kill()
            server.wait()
    print("ok")


if __name__ == "__main__":
    main()
