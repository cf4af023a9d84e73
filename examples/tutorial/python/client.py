"""Sends each line of its input to the lock service: client.py CLUSTER HOST..."""
import sys

import keel

cluster, *hosts = sys.argv[1:]
servers = [f"{host}:7302" for host in hosts]
with keel.Client(servers, cluster=cluster, token_file="secret", exactly_once=True) as client:
    for line in map(str.strip, sys.stdin):
        try:
            reply = client.read(line[5:]).decode() if line.startswith("show ") else client.submit(line).text
        except keel.Error as error:
            reply = f"error: {error}"
        print(reply, flush=True)
