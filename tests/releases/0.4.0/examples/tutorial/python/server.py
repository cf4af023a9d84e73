"""One server of the lock service: server.py CLUSTER ID new|existing HOST..."""
import signal
import sys

import keel
from locks import Locks

cluster, number, start, *hosts = sys.argv[1:]
host = hosts[int(number) - 1]
stop = {signal.SIGINT, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, stop)
with keel.Replica(Locks(), cluster=cluster, id=int(number), directory=f"{cluster}-{number}",
                  start="new_cluster" if start == "new" else "existing",
                  members={i + 1: f"{each}:7301" for i, each in enumerate(hosts)},
                  client_listen=f"{host}:7302", client_token_file="secret",
                  admin_listen=f"{host}:7303", admin_token_file="secret", sessions=True):
    signal.sigwait(stop)
