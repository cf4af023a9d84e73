"""Debian's python3-redis over TLS makes a user, and signs in as that user: redis_py_tls.py PORT CERTIFICATES."""
import sys
from collections.abc import Callable
from typing import Any

import redis


def connect(**options: Any) -> Any:
    return redis.Redis(host="127.0.0.1", port=int(sys.argv[1]), ssl=True, ssl_ca_certs=f"{sys.argv[2]}/ca.crt",
                       ssl_check_hostname=True, decode_responses=True, **options)


def patiently(action: Callable[[], Any]) -> Any:
    """Repeats what an election has interrupted."""
    while True:
        try:
            return action()
        except redis.ResponseError as error:
            if not str(error).startswith(("CLUSTERDOWN", "TRYAGAIN", "TIMEOUT", "BUSY")):
                raise


def is_refused(action: Callable[[], Any], words: str) -> bool:
    try:
        patiently(action)
    except redis.RedisError as error:
        return words in str(error)
    return False


root = connect(ssl_certfile=f"{sys.argv[2]}/user-root.crt", ssl_keyfile=f"{sys.argv[2]}/user-root.key")
assert root.acl_whoami() == "root"
assert patiently(lambda: root.acl_setuser("app", reset=True, enabled=True, passwords=["+s3cret"], keys=["app:*"],
                                          categories=["+@read", "+@write"], commands=["-flushall"]))
described = patiently(lambda: root.acl_getuser("app"))
assert described["enabled"] and described["keys"] == ["~app:*"] and described["commands"] == ["-flushall"], described
assert patiently(root.acl_users) == ["app", "default"]
assert patiently(root.acl_list)[0] == "user app on #*** ~app:* resetchannels -@all +@read +@write -flushall"
assert "get" in root.acl_cat("read") and len(root.acl_genpass()) == 64 and root.acl_help()
assert patiently(lambda: root.acl_deluser("nobody")) == 0

app = connect(username="app", password="s3cret")
large = "x" * 300_000
assert patiently(lambda: app.set("app:large", large)) and patiently(lambda: app.get("app:large")) == large
assert is_refused(lambda: app.get("other"), "No permissions to access a key")
assert is_refused(connect().ping, "Authentication required")
assert is_refused(connect(username="app", password="wrong").ping, "invalid username-password pair")
print("ok")
