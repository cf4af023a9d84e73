"""Debian's python3-rq runs every job that it has acknowledged, and none twice."""
import redis
import rq

import harness
from job_check import check_jobs

queues = {port: rq.Queue(connection=redis.Redis("127.0.0.1", port)) for port in harness.ports}
check_jobs(["/usr/bin/rq", "worker", "--quiet", "--url", f"redis://127.0.0.1:{harness.ports[0]}"],
           lambda port, path: queues[port].enqueue("os.mkdir", path))
assert queues[harness.ports[0]].failed_job_registry.count == 0, "a job has failed, or has run twice"
print("ok")
