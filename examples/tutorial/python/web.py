import os
from typing import Any

import keel
from locks import Locks

servers = os.environ["SERVERS"].split()
locks = Locks.on(keel.Client(servers, cluster=os.environ["CLUSTER"], token_file="secret"))


def app(request: dict[str, Any], respond: Any) -> list[bytes]:
    name, owner = request["PATH_INFO"][1:], request["QUERY_STRING"]
    reply = locks.acquire(name, owner, 30) if request["REQUEST_METHOD"] == "POST" else locks.show(name)
    respond("200 OK", [("Content-Type", "text/plain")])
    return [reply.encode()]
