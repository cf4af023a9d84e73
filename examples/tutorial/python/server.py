"""One server of the lock service: server.py CLUSTER ID HOST..."""
import signal
import sys

import keel
from locks import Locks

cluster, number, *hosts = sys.argv[1:]
host = hosts[int(number) - 1]
stop = {signal.SIGINT, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, stop)
with keel.Replica(Locks(), cluster=cluster, id=int(number), directory=f"{cluster}-{number}",
                  members={i + 1: f"{each}:7301" for i, each in enumerate(hosts)},
                  client_listen=f"{host}:7302", client_token_file="secret",
                  admin_listen=f"{host}:7303", admin_token_file="secret"):
    signal.sigwait(stop)
