"""Ctrl-C, the garbage collector, forks, and the end of the interpreter."""
import contextlib
import gc
import signal
import subprocess
import sys
import threading
import weakref
from pathlib import Path

import keel
from sole import LONG, Sole, Text, until

HERE = Path(__file__).resolve().parent


class Life(Sole):
    def test_ctrl_c_ends_a_call_that_has_no_leader(self):
        self.options["members"][2] = self.reserve_address()
        process = self.run_program("""
            signal.signal(signal.SIGINT, signal.default_int_handler)  # it is ignored in a background job
            with keel.Replica(Text(), **options) as replica:
                threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT)).start()
                replica.submit("a", timeout=3600)
            """)
        self.assertIn("KeyboardInterrupt", process.communicate()[1])
        self.assertEqual(process.returncode, -signal.SIGINT)

    def test_a_signal_ends_the_wait_for_a_busy_task_at_exit(self):
        for name, status in [("SIGINT", 130), ("SIGTERM", 3)]:
            process = self.run_program(f"""
                signal.signal(signal.SIGINT, signal.default_int_handler)
                signal.signal(signal.SIGTERM, lambda *_: sys.exit(3))
                runs = threading.Event()
                def work(leadership):
                    runs.set()
                    leadership.wait()
                    signal.pthread_kill(threading.main_thread().ident, signal.{name})
                    while True:  # the first signal may come just before the main thread blocks
                        time.sleep(1)
                        signal.pthread_kill(threading.main_thread().ident, signal.{name})
                replica = keel.Replica(Text(), **{{**options, "directory": options["directory"] + "{name}"}})
                replica.while_leading(work)
                runs.wait()
                print("ending")
                """)
            self.assertEqual((process.communicate(), process.returncode), (("ending\n", ""), status))

    def test_the_interpreter_ends_while_all_threads_are_busy(self):
        process = self.run_program("""
            replica = keel.Replica(Text(), **options)
            def write(leadership=None):
                try:
                    while True:
                        replica.submit("", timeout=LONG)
                except keel.Error:
                    pass
            threading.Thread(target=write, daemon=True).start()
            replica.while_leading(write)
            print(next(replica.follow()).data)
            """)
        self.assertEqual(process.communicate(), ("b''\n", ""))
        self.assertEqual(process.returncode, 0)

    def test_the_interpreter_ends_while_daemon_threads_open_clients(self):
        """An exit handler from before the import runs after Keel's, and so sees what the end of Python would."""
        self.make_reachable()
        process = self.run_program("""
            def use_clients():
                try:
                    while True:
                        with keel.Client([options["members"][1]], cluster="test"):
                            began.set()
                except (keel.StoppingError, RuntimeError):  # Python 3.12 starts no thread at exit
                    pass
            began = threading.Event()
            threads = [threading.Thread(target=use_clients, daemon=True) for _ in range(3)]
            for thread in threads:
                thread.start()
            began.wait()
            def last():
                for thread in threads:
                    thread.join()
                print("all were refused")
            """, first_line="import atexit; atexit.register(lambda: last())")
        self.assertEqual((process.communicate(), process.returncode), (("all were refused\n", ""), 0))

    def test_tasks_end_before_multiprocessing_waits_for_their_processes(self):
        process = self.run_program("""
            import warnings
            warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
            runs = threading.Event()
            def work(leadership):
                import multiprocessing
                job = multiprocessing.get_context("fork").Process(target=signal.pause)
                job.start()
                runs.set()
                leadership.wait()
                job.kill()
            replica = keel.Replica(Text(), **options)
            replica.while_leading(work)
            runs.wait()
            """)
        self.assertEqual((process.communicate(), process.returncode), (("", ""), 0))

    def test_a_forked_child_leaves_the_replica_alone(self):
        process = self.run_program("""
            import sys, warnings
            warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
            with keel.Replica(Text(), **options) as replica:
                if os.fork() == 0:
                    try:
                        replica.submit("child")
                    except keel.InvalidError:
                        sys.exit(7)
                print(os.waitstatus_to_exitcode(os.wait()[1]), replica.submit("parent", timeout=LONG).text)
            """)
        self.assertEqual(process.communicate(), ("7 parent\n", ""))

    def test_a_child_of_a_task_waits_for_its_own_replica_and_can_exit(self):
        process = self.run_program("""
            import queue, warnings
            warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
            statuses = queue.Queue()
            def work(_):
                if os.fork() == 0:
                    own = {**options, "directory": options["directory"] + "-child", "listen": "127.0.0.1:0"}
                    keel.Replica(Text(), **own).close()
                    keel.Replica(Text(), **{**own, "start": "join_or_found"}).close()
                    sys.exit(3)
                statuses.put(os.waitstatus_to_exitcode(os.wait()[1]))
            with keel.Replica(Text(), **options) as replica:
                replica.while_leading(work)
                print(statuses.get())
            """)
        self.assertEqual(process.communicate(), ("3\n", ""))

    def test_a_signal_handler_may_close_while_a_line_is_logged(self):
        process = self.run_program("""
            import logging
            handler = logging.Handler()
            handler.emit = lambda record: record.name == "root" and signal.raise_signal(signal.SIGTERM)
            logging.basicConfig(level=logging.INFO, handlers=[handler])
            replica = keel.Replica(Text(), **options)
            replica.while_leading(lambda leadership: (leadership.wait(), logging.getLogger("task").info("ends")))
            replica.submit("a", timeout=LONG)
            signal.signal(signal.SIGTERM, lambda *_: (replica.close(), sys.exit(5)))
            logging.info("interrupted")
            """)
        self.assertEqual((process.communicate(), process.returncode), (("", ""), 5))

    def test_a_missing_library_is_named(self):
        process = self.run_program("keel.Replica(Text(), **options)", KEEL_LIBRARY=str(self.folder / "missing.so"))
        self.assertRegex(process.communicate()[1], "OSError: cannot load libkeel-c.*missing.so.*KEEL_LIBRARY")

    def test_a_replica_lives_as_long_as_something_uses_it(self):
        machine = Text()
        is_alive = weakref.ref(machine)
        session = keel.Replica(machine, **self.options, start="new_cluster", sessions=True).open_session(timeout=LONG)
        del machine
        gc.collect()
        self.assertEqual(session.submit("a", timeout=LONG).text, "a")
        with self.assertWarns(ResourceWarning):
            del session
            until(lambda: gc.collect() >= 0 and is_alive() is None)
        self.assertEqual(self.open(start="existing", sessions=True).submit("b", timeout=LONG).text, "ab")

    def test_a_machine_opens_again_only_until_it_has_executed_or_loaded_something(self):
        machine = Text()
        self.assertRaises(keel.InvalidError, self.open, machine, id=2)
        self.open(machine).close()
        with self.open(machine) as replica:
            self.assertRaisesRegex(keel.InvalidError, "twice", self.open, machine, directory=self.folder / "other")
            replica.submit("a", timeout=LONG)
            replica.backup(self.folder / "backup", timeout=LONG)
        self.assertRaisesRegex(keel.InvalidError, "twice", self.open, machine)
        loaded = Text()
        with self.open(loaded) as replica:
            self.assertEqual(replica.read(loaded.save, timeout=LONG), b"a")
        self.assertRaisesRegex(keel.InvalidError, "twice", self.open, loaded, directory=self.folder / "other")

    def test_a_machine_without_snapshots_must_say_that_it_keeps_the_whole_log(self):
        machine = type("Plain", (keel.Machine,), {"execute": lambda *_: "done"})()
        self.assertRaisesRegex(keel.InvalidError, "keeps_whole_log", self.open, machine)
        machine.keeps_whole_log = True
        self.assertEqual(self.open(machine).submit("a", timeout=LONG).text, "done")

    def test_a_task_may_close_its_replica(self):
        replica = self.open()
        replica.while_leading(lambda _: replica.close())
        with self.assertRaises(keel.StoppingError):
            until(lambda: not replica.status())

    def test_a_command_may_close_its_replica(self):
        machine = Text()
        replica = self.open(machine)
        returned = threading.Event()
        machine.execute = lambda _: (replica.close(), returned.set(), b"")[-1]
        with contextlib.suppress(keel.Error):
            replica.submit("a", timeout=LONG)
        self.assertTrue(returned.wait(LONG))

    def test_the_example_with_asyncio(self):
        example = HERE.parents[1] / "examples/python/reminders.py"
        ended = subprocess.run([sys.executable, "-B", example, "127.0.0.1:0", self.folder / "data", "tea", "cake"],
                               capture_output=True, text=True)
        self.assertEqual((ended.returncode, sorted(ended.stdout.split())), (0, ["cake", "tea"]), ended.stderr)

    def test_the_example_survives_a_reminder_that_is_too_large(self):
        example = HERE.parents[1] / "examples/python/reminders.py"
        process = self.run_program(f"""
            sys.argv = ["reminders", "127.0.0.1:0", options["directory"], "x" * (3 << 19), "tea"]
            __import__("runpy").run_path({str(example)!r})
            """)
        output, errors = process.communicate()
        self.assertEqual((process.returncode, output), (0, "tea\n"), errors)
        self.assertIn("refused", errors)
