"""Sends each line of its input to the lock service: client.py CLUSTER HOST..."""
import sys

import keel
from locks import Locks

cluster, *hosts = sys.argv[1:]
servers = [f"{host}:7302" for host in hosts]
with keel.Client(servers, cluster=cluster, token_file="secret") as client:
    locks = Locks.on(client)
    for line in sys.stdin:
        reply = "invalid command"
        try:
            match line.split():
                case ["acquire", name, owner, seconds]:
                    reply = locks.acquire(name, owner, int(seconds))
                case ["release", name, owner]:
                    reply = locks.release(name, owner)
                case ["show", name]:
                    reply = locks.show(name)
        except (ValueError, keel.TooLargeError):
            pass
        except keel.Error as error:
            reply = f"error: {error}"
        print(reply, flush=True)
