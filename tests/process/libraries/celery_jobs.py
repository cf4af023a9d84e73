"""Debian's python3-celery runs every task that it has acknowledged, and delivers results."""
import os
import sys

import celery
import kombu.exceptions
import redis


def make_app(port):
    url = f"redis://127.0.0.1:{port}"
    app = celery.Celery(broker=url, backend=url, set_as_current=False)

    @app.task(name="mark", shared=False)
    def mark(path):
        os.makedirs(path, exist_ok=True)
        return path

    return app


def produce():
    import harness
    from job_check import check_jobs

    apps = {port: make_app(port) for port in harness.ports}

    # Results arrive as messages. Only the node that is never killed keeps its subscribers.
    def enqueue(port, path):
        wants_result = port == harness.ports[0]
        try:
            result = apps[port].tasks["mark"].apply_async([path], ignore_result=not wants_result)
        except kombu.exceptions.OperationalError as error:
            raise redis.ConnectionError() from error
        assert not wants_result or result.get(timeout=30) == path

    check_jobs([sys.executable, "-B", __file__, "worker", str(harness.ports[0])], enqueue)
    print("ok")


if sys.argv[1] == "worker":
    make_app(sys.argv[2]).worker_main(["--quiet", "worker", "--pool=solo", "--loglevel=warning"])
else:
    produce()
