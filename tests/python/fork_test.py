"""The child of a fork keeps no lock, port or connection of its parent."""
import contextlib
import multiprocessing
import os
import socket
import stat
import subprocess
import sys
import warnings
from pathlib import Path

import keel
from sole import LONG, Sole, Text

SERVER = """
import os, sys, keel, sole
replica = keel.Replica(sole.Text(), **{options})
replica.submit("a", timeout=sole.LONG)
if os.fork() == 0:
    print("forked", flush=True)
sys.stdin.read()
os._exit(0)
"""


def count_sockets():
    count = 0
    for number in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):  # the one that listed the folder
            count += stat.S_ISSOCK(os.fstat(int(number)).st_mode)
    return count


def submit_through_a_new_client(address):
    with keel.Client([address], cluster="test") as client:
        return client.submit("b", timeout=LONG).text


class Fork(Sole):
    def pool(self):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
            pool = multiprocessing.get_context("fork").Pool(1)
        self.addCleanup(pool.join)
        self.addCleanup(pool.close)
        return pool

    def test_a_replica_opens_again_beside_a_pool(self):
        replica = self.open()
        replica.submit("a", timeout=LONG)
        self.pool()
        replica.close()
        self.assertEqual(self.open(start="existing").submit("b", timeout=LONG).text, "ab")

    def test_a_worker_has_no_socket_of_its_parent_and_opens_its_own_client(self):
        address = self.reserve_address()
        of_the_test = count_sockets()
        self.open(client_listen=address)
        with keel.Client([address], cluster="test") as client:
            client.submit("a", timeout=LONG)
            pool = self.pool()
            self.assertEqual(pool.apply(count_sockets), of_the_test)
            self.assertEqual(pool.apply(submit_through_a_new_client, [address]), "ab")
            self.assertEqual(client.submit("c", timeout=LONG).text, "abc")
        with self.assertRaises(keel.LockedError):
            keel.Replica(Text(), **self.options, start="existing")

    def test_a_killed_server_frees_its_port_and_restarts_beside_its_orphan(self):
        self.make_reachable()
        options = {**self.options, "directory": str(self.folder / "data"), "start": "new_cluster", "log_levels": "off"}
        command = [sys.executable, "-B", "-W", "ignore", "-c", SERVER.format(options=options)]
        with subprocess.Popen(command, cwd=Path(__file__).parent, text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as server:
            self.assertEqual(server.stdout.readline(), "forked\n")
            server.kill()
            server.wait()
            host, port = self.address.split(":")
            with self.assertRaises(ConnectionRefusedError):
                socket.create_connection((host, int(port))).close()
            self.assertEqual(self.open(start="existing").submit("b", timeout=LONG).text, "ab")

    def test_the_child_of_a_task_sees_the_end_of_the_leadership_and_of_its_parent(self):
        for number, end in enumerate(["replica.close()", "os.kill(os.getpid(), signal.SIGKILL)"]):
            process = self.run_program(f"""
                import warnings
                warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
                reading, writing = os.pipe()
                def work(leadership):
                    if os.fork() == 0:
                        before = leadership.wait(0)
                        os.write(writing, b"x")
                        return print(before, leadership.wait(), leadership.has_ended)
                    os.wait()
                replica = keel.Replica(Text(), **{{**options, "directory": options["directory"] + "{number}"}})
                replica.while_leading(work)
                os.read(reading, 1)
                {end}
                """)
            self.assertEqual(process.communicate(), ("False True True\n", ""))

    def test_a_fork_without_the_hooks_of_python_is_noticed(self):
        process = self.run_program("""
            import warnings
            warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
            parents = {**options, "directory": options["directory"] + "-parent", "listen": "127.0.0.1:0"}
            with keel.Replica(Text(), **parents) as inherited:
                if os.fork() == 0:
                    keel._handles._this_process = os.getppid()  # as after a fork by uWSGI
                    try:
                        inherited.submit("a", timeout=LONG)
                    except keel.InvalidError:
                        with keel.Replica(Text(), **options) as own:
                            print(own.submit("b", timeout=LONG).text, flush=True)
                    os._exit(0)
                os.wait()
            """)
        self.assertEqual(process.communicate(), ("b\n", ""))
