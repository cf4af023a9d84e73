"""The program's code runs on ordinary, lasting threads of Python."""
import decimal
import importlib.util
import json
import logging
import queue
import signal
import subprocess
import threading
import unittest

import keel
from sole import LONG, Sole, Text, Unsaved, admin_page, until

PATCH = "from gevent import monkey; monkey.patch_all(); import gevent"


class Threads(Sole):
    def test_each_function_runs_on_a_real_thread_with_the_usual_signal_mask(self):
        seen = {}

        def note(place, result=None):
            thread = threading.current_thread()
            seen.setdefault(place, set()).add((type(thread), frozenset(signal.pthread_sigmask(signal.SIG_BLOCK, []))))
            return result

        methods = {"execute": None, "save": b"", "load": None, "answer": None, "digest": 0, "version_needed_for": 1}
        noting = type("Noting", (keel.Machine,), {name: lambda *_, name=name: note(name, methods[name])
                                                  for name in methods})
        handler = logging.Handler()
        handler.emit = lambda _: note("log")
        with self.assertLogs("keel"):
            logging.getLogger("keel").addHandler(handler)
            with self.open(noting(), client_listen="127.0.0.1:0", admin_listen="127.0.0.1:0", log_levels="info",
                           metrics=lambda _: note("metrics")) as replica:
                replica.while_leading(lambda _: note("task"))
                with keel.Client([replica.status().client_address], cluster="test") as client:
                    client.submit("a", timeout=LONG)
                    client.read("a", timeout=LONG)
                replica.read(lambda: note("query"), timeout=LONG)
                replica.backup(self.folder / "backup", timeout=LONG)
                admin_page(replica, "/metrics")
                until(lambda: "task" in seen)
        self.open(noting(), start="existing").read(list, timeout=LONG)
        usual = {(threading.Thread, frozenset(signal.pthread_sigmask(signal.SIG_BLOCK, [])))}
        self.assertEqual(seen, dict.fromkeys([*methods, "log", "metrics", "task", "query"], usual))

    def test_the_state_of_the_thread_lasts(self):
        local = threading.local()

        def execute(_, command):
            local.commands = getattr(local, "commands", 0) + 1
            decimal.getcontext().prec += 1

        for number, base in enumerate([Unsaved, keel.SqliteStore]):
            machine = type("Counting", (base,), {"execute": execute})()
            with self.open(machine, directory=self.folder / str(number)) as one:
                one.submit("a", timeout=LONG)
                one.submit("b", timeout=LONG)
                self.assertEqual(one.read(lambda: (local.commands, decimal.getcontext().prec), timeout=LONG), (2, 30))

    def test_a_process_of_a_task_ends_on_sigterm(self):
        statuses = queue.Queue()

        def work(_):
            with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as job:
                job.terminate()
            statuses.put(job.returncode)

        self.open().while_leading(work)
        self.assertEqual(statuses.get(), -signal.SIGTERM)

    def test_no_thread_outlasts_its_replica(self):
        before = set(threading.enumerate())
        self.assertRaises(keel.InvalidError, self.open, id=2)
        with self.open() as replica:
            replica.while_leading(lambda leadership: leadership.wait())
            replica.submit("a", timeout=LONG)
            started = set(threading.enumerate()) - before
        self.assertGreaterEqual(len(started), 3)
        for thread in started:
            thread.join()

    def test_a_timer_that_is_refused_ends_only_its_command(self):
        def execute(self, command):
            command.schedule("timer", command.time + 3600, command.data)
            return Text.execute(self, command)

        replica = self.open(type("Careless", (Text,), {"execute": execute})())
        with self.assertLogs("keel"):
            self.assertRegex(replica.submit(bytes(3 << 19), timeout=LONG).text, "^TooLargeError")
        self.assertEqual(replica.submit("a", timeout=LONG).text, "a")

    def test_a_timer_from_strange_json_ends_only_its_command(self):
        machine = type("Careless", (Text,), {"execute": lambda _, command: command.schedule(*json.loads(command.data))})
        replica = self.open(machine())
        for arguments in ('["a", NaN]', r'["\ud83d", 1e99]', f'["a", {10**400}]'):
            with self.assertLogs("keel"):
                self.assertRegex(replica.submit(arguments, timeout=LONG).text, "^InvalidTimerError")
        self.assertEqual(replica.submit('["a", Infinity]', timeout=LONG).text, "")

    def test_half_a_surrogate_pair_cancels_no_timer(self):
        machine = type("Careless", (Text,), {"execute": lambda _, command: str(command.cancel("\ud83d"))})
        self.assertEqual(self.open(machine()).submit("a", timeout=LONG).text, "False")

    def test_a_method_that_would_never_run_is_refused(self):
        async def coroutine(*_):
            pass

        for name in ("execute", "load", "load_stream"):
            for method in (coroutine, lambda *_: (yield)):
                with self.subTest(name), self.assertRaisesRegex(TypeError, f"{name} must not be `async`"):
                    self.open(type("Lazy", (Text,), {name: method})()).close()


@unittest.skipUnless(importlib.util.find_spec("gevent"), "gevent is not installed for this Python")
class Gevent(Sole):
    PROGRAM = """
        listener = socket.create_server(("127.0.0.1", 0))
        gevent.spawn(listener.accept)  # so the hub sleeps without a timeout, as in a web server
        with keel.Replica(Text(), **options, client_listen="127.0.0.1:0") as replica:
            consumer = replica.follow(wait=LONG)
            waiting = gevent.spawn(next, consumer)
            gevent.sleep(0)
            replica.while_leading(lambda leadership: (replica.submit("a", timeout=LONG), leadership.wait()))
            print(waiting.get().text)
            with keel.Client([replica.status().client_address], cluster="test") as client:
                gevent.joinall([gevent.spawn(client.submit, "b", timeout=LONG) for _ in range(3)], raise_error=True)
                print(client.read("0", timeout=LONG).decode(), replica.read(lambda: "read", timeout=LONG))
        with keel.Client([options["members"][1]], cluster="test") as client:
            try:
                client.submit("nobody listens", timeout=0.01)
            except keel.Error as error:
                print(error.outcome.name)
        """

    def setUp(self):
        super().setUp()
        self.make_reachable()

    def test_calls_are_answered_and_let_other_greenlets_run(self):
        for number, first_line in enumerate([PATCH, "import keel; " + PATCH]):
            process = self.run_program(f"\n        options['directory'] += '{number}'" + self.PROGRAM, first_line)
            output, errors = process.communicate()
            self.assertEqual((process.returncode, output), (0, "a\nabbb read\nNOT_APPENDED\n"), errors)

    def test_a_greenlet_waits_for_a_task_which_leaves_no_descriptor_open(self):
        process = self.run_program("""
            with keel.Replica(Text(), **options) as replica:
                replica.submit("a", timeout=LONG)
                before = len(os.listdir("/proc/self/fd"))
                for _ in range(10):
                    done = threading.Event()
                    with replica.while_leading(lambda _: (replica.submit("a", timeout=LONG), done.set())):
                        done.wait()
                until(lambda: len(os.listdir("/proc/self/fd")) < before + 10)
            print(gevent.wait())
            """, PATCH)
        self.assertEqual(process.communicate(), ("True\n", ""))
