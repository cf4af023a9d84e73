"""The unit test and the web service of the tutorial."""
import os
import runpy
import shutil
import socket
import subprocess
import sys
import unittest
import urllib.request
from pathlib import Path
from unittest import mock

from sole import LONG, Sole

TUTORIAL = Path(__file__).resolve().parents[2] / "examples/tutorial/python"


class Tutorial(Sole):
    def setUp(self):
        super().setUp()
        with mock.patch("sys.path", [str(TUTORIAL), *sys.path]):
            self.example = runpy.run_path(str(TUTORIAL / "locks_test.py"))

    def test_the_unit_test_passes(self):
        self.example["test_expiry"]()
        self.example["test_nodes_would_agree"]()

    @unittest.skipUnless(shutil.which("gunicorn"), "needs gunicorn")
    def test_each_new_worker_of_gunicorn_uses_the_preloaded_client(self):
        (self.folder / "secret").write_text("a-token-that-is-long-enough")
        replica = self.open(self.example["Locks"](), cluster="locks", sessions=True, client_listen="127.0.0.1:0",
                            client_token_file=self.folder / "secret")
        replica.wait_until_ready(timeout=LONG)
        with socket.create_server(("127.0.0.1", 0)) as listener:
            url = f"http://127.0.0.1:{listener.getsockname()[1]}/printer"
            server = subprocess.Popen(
                ["gunicorn", "--preload", "--workers=2", "--max-requests=1", "--log-level=error",
                 f"--bind=fd://{listener.fileno()}", f"--pythonpath={TUTORIAL}", "web:app"],
                cwd=self.folder, pass_fds=[listener.fileno()],
                env={**os.environ, "SERVERS": replica.status().client_address, "CLUSTER": "locks",
                     "PYTHONDONTWRITEBYTECODE": "1"})
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for query, body, reply in (("?ann", b"", b"granted"), ("?bob", b"", b"held by ann"), ("", None, b"by ann")):
            with direct.open(url + query, body, LONG) as response:
                self.assertIn(reply, response.read())
