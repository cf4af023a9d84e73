"""The recipes from Python. The C++ tests check their rules under faults."""
import asyncio
import contextvars
import gc
import json
import os
import pickle
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import keel
from keel.recipes import Change, QueueSize
from sole import LONG, Sole, Text, admin_page, until

SCHEDULER = Path(__file__).resolve().parents[2] / "examples/python/scheduler.py"
KEELCTL = Path(os.environ.get("KEEL_LIBRARY", "")).parent / "bin/keelctl"  # in a build tree


def elsewhere(call):
    """As a web server's pool would run it for one request."""
    return contextvars.Context().run(call)


def lose(token):
    token._release()
    token._is_released = False


class Recipes(Sole):
    def setUp(self):
        super().setUp()
        self.cluster = self.open(recipes=True, client_listen="127.0.0.1:0")
        self.cluster.submit("own", timeout=LONG)

    def client(self):
        client = keel.Client([self.cluster.status().client_address], cluster="test")
        self.addCleanup(client.close)
        return client

    def test_a_map_works_like_a_dict_with_conditions(self):
        items = self.cluster.map("m")
        items["é"] = "1"
        items[b"\xff\0"] = b""
        self.assertEqual(dict(self.client().map("m")), {"é": b"1", "\udcff\0": b""})
        self.assertEqual((len(items), "\udcff\0" in items, items.get("none", 7)), (2, True, 7))
        self.assertFalse(items.compare_and_set("é", None, "2") or items.compare_and_set("é", "0", "2"))
        self.assertFalse(items.compare_and_set("new", "", "2"))
        self.assertTrue(items.compare_and_set("é", "1", "2") and items.compare_and_set(b"\xff\0", "", "3"))
        self.assertIsNone(items.put("é", "3", if_version=1))
        self.assertTrue(items.delete("é", if_version=items.item("é").version))
        self.assertRaises(KeyError, items.__getitem__, "é")
        self.assertRaises(keel.TooLargeError, items.put, "k", bytes(300_000))
        self.assertRaises(TypeError, items.put, "k", 5)
        self.assertEqual(self.cluster.submit("!").text, "own!")

    def test_a_watch_has_the_present_items_of_several_pages_and_then_the_changes(self):
        items = self.cluster.map("m")

        async def fill():
            await asyncio.gather(*(items.put_async(f"a/{key:04}", "x", timeout=LONG) for key in range(1100)))

        asyncio.run(fill())
        watch = self.client().map("m").watch("a/", initial=True)
        self.assertEqual([watch.next().key for _ in range(1100)], [f"a/{key:04}" for key in range(1100)])
        self.assertIsNone(watch.next(timeout=0))
        items.put("b", "other")
        version = items.put("a/brief", "y", ttl=0.01)
        self.assertEqual(next(watch), Change("a/brief", b"y", version))
        self.assertIsNone(next(items.watch("a/", after=watch.revision)).value)
        self.assertIsNone(next(watch).value)
        with ThreadPoolExecutor() as pool:
            rest = pool.submit(list, watch)
            watch.close()
            self.assertEqual(rest.result(), [])

    def test_a_watch_repeats_nothing_that_a_later_page_has_shown(self):
        items = self.cluster.map("m")
        for key in "abcde":
            items.put(key, bytes(256 << 10), timeout=LONG)
        list_page = items._list

        def list_after_writes(prefix, first, timeout):
            if first:
                items["e"], items["e"], items["a"] = "old", "listed", "new"
            return list_page(prefix, first, timeout)

        items._list = list_after_writes
        watch = items.watch(initial=True)
        seen = [(change.key, change.value[:6].strip(b"\0")) for change in iter(lambda: watch.next(0), None)]
        self.assertEqual(seen[4:], [("e", b"listed"), ("a", b"new")])

    def test_a_watch_keeps_up_although_each_wait_is_cancelled(self):
        async def main():
            async with await self.cluster.map("quiet").watch_async() as watch:
                for _ in range(70):
                    waiting = asyncio.ensure_future(watch.next_async())
                    await self.cluster.map("busy").put_async("k", bytes(256 << 10), timeout=LONG)
                    waiting.cancel()
                    await asyncio.wait([waiting])
                await self.cluster.map("quiet").put_async("k", "now", timeout=LONG)
                return (await watch.next_async()).text

        self.assertEqual(asyncio.run(main()), "now")

    def test_an_interrupt_in_any_call_of_a_with_statement_frees_the_lock(self):
        lock = self.cluster.lock("l", lease=3600)
        for victim in ("result", "_enter", "is_held", "release"):
            def interrupt(frame, *_):
                if frame.f_code.co_name == victim:
                    raise KeyboardInterrupt  # which also ends the tracing

            with self.assertRaises(KeyboardInterrupt):
                sys.settrace(interrupt)
                with lock:
                    pass
            gc.collect()
            lock.acquire(timeout=LONG).release()

    def test_threads_and_tasks_share_one_lock_object(self):
        lock, inside, tokens = self.cluster.lock("l", lease=LONG), threading.Lock(), []

        def note(token):
            self.assertTrue(inside.acquire(blocking=False) and token.is_held)
            tokens.append(token)

        def thread():
            with lock as token:
                note(token)
                inside.release()

        async def task():
            async with lock as token:
                note(token)
                await asyncio.sleep(0)
                inside.release()

        async def main():
            await asyncio.gather(*(each for _ in range(5) for each in (task(), asyncio.to_thread(thread))))

        asyncio.run(main())
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertEqual(len(tokens), 10)
        self.assertIs(type(pickle.loads(pickle.dumps(tokens[0]))), int)

    def test_a_lock_says_what_is_wrong(self):
        lock = self.cluster.lock("l", lease=LONG)
        with self.assertRaises(keel.ConflictError), lock as token:
            self.assertRaises(keel.ConflictError, lock.__enter__)
            self.assertRaises(keel.TimedOutError, self.cluster.lock("l", timeout=0).__enter__)
            token.release()
            self.assertTrue(token.wait(LONG))
        self.assertRaises(keel.InvalidError, self.cluster.lock("l", lease=0.01).acquire)
        self.assertRaises(keel.InvalidError, self.cluster.lock("").acquire)

    def test_a_block_does_not_wait_for_its_own_lock(self):
        async def nested():
            async with self.cluster.lock("l"), self.cluster.lock("l"):
                pass

        with self.cluster.lock("l", lease=LONG):
            self.assertRaisesRegex(keel.ConflictError, "reentrant", self.cluster.lock("l").__enter__)
            self.assertRaisesRegex(keel.ConflictError, "reentrant", self.cluster.lock("l").acquire)
        self.assertRaisesRegex(keel.ConflictError, "reentrant", asyncio.run, nested())

    def test_one_thread_may_enter_for_two_requests(self):
        lock = self.cluster.lock("l", lease=LONG, timeout=0)
        elsewhere(lock.__enter__)
        self.assertRaises(keel.TimedOutError, elsewhere, lock.__enter__)
        elsewhere(lambda: lock.__exit__(None))
        self.assertIsNone(lock.holder())

    def test_a_holder_that_has_lost_the_lock_does_not_release_its_successor(self):
        lock = self.cluster.lock("l", lease=LONG)
        lose(elsewhere(lock.__enter__))
        successor = elsewhere(lock.__enter__)
        self.assertRaises(keel.ConflictError, elsewhere, lambda: lock.__exit__(None))
        self.assertTrue(successor.is_held)
        elsewhere(lambda: lock.__exit__(None))
        last = lock.acquire()
        successor.release()
        self.assertEqual(lock.holder().token, last)

    def test_a_release_that_was_refused_can_be_repeated(self):
        lock = self.cluster.lock("l", lease=LONG)
        token = lock.acquire()
        self.assertRaises(ValueError, token.release, timeout=-1)
        token.release()
        self.assertIsNone(lock.holder())

    def test_a_name_is_the_same_in_every_locale(self):
        self.cluster.counter("\xe9").add(7)
        program = self.run_program(f"""
            with keel.Client([{self.cluster.status().client_address!r}], cluster="test") as client:
                print(client.counter(chr(0xe9)).get(timeout=LONG))
            """, LC_ALL="C", PYTHONCOERCECLOCALE="0", PYTHONUTF8="0")
        self.assertEqual(program.communicate()[0], "7\n")

    def test_a_time_is_refused_and_not_shortened_if_it_is_too_long(self):
        year = 366 * 86400
        self.assertRaises(keel.InvalidError, self.cluster.map("m").put, "k", "v", ttl=100 * year)
        self.assertRaises(keel.InvalidError, self.cluster.queue("q").put, "job", delay=float("inf"))
        self.assertRaises(keel.InvalidError, self.cluster.lock("l", lease=float("inf")).acquire)
        self.assertTrue(self.cluster.lock("l", lease=99 * year).acquire().is_held)

    def test_a_lock_stays_taken_without_references_until_its_client_closes(self):
        client = self.client()
        client.lock("l", lease=3600, value="ada").acquire()
        gc.collect()
        self.assertEqual(self.cluster.lock("l").holder().text, "ada")
        client.close()
        self.assertTrue(self.cluster.lock("l").acquire(timeout=LONG))

    def test_a_cancelled_wait_keeps_neither_lock_nor_job(self):
        lock, jobs = self.cluster.lock("l", lease=3600), self.cluster.queue("q")

        async def main():
            await jobs.put_async("job")
            for turns in range(12):
                waits = [asyncio.ensure_future(each) for each in (lock.acquire_async(), jobs.take_async(lease=3600))]
                await asyncio.sleep(0)
                for _ in range(turns % 4):
                    self.cluster.submit("")
                for each in waits:
                    each.cancel()
                await asyncio.wait(waits)
                await (await lock.acquire_async(timeout=LONG)).release_async()
                await (await jobs.take_async(timeout=LONG)).retry_async()

        asyncio.run(main())

    def test_an_election_shows_each_leader(self):
        seen = self.client().election("e").observe()
        self.assertIsNone(next(seen))
        with self.cluster.election("e").campaign("ada", lease=LONG) as token:
            self.assertEqual(next(seen), keel.recipes.Holder(token, b"ada"))
        self.assertIsNone(next(seen))

    def test_a_job_comes_back_after_an_exception_and_after_its_lease(self):
        jobs = self.cluster.queue("q")
        id = jobs.put("work", delay=-1)
        jobs.put("later", delay=3600)
        with self.assertRaises(ZeroDivisionError), jobs.take(lease=3600):
            1 / 0
        dropped = jobs.take(lease=0.1)
        with jobs.take(lease=3600) as job:
            self.assertEqual((job.id, job.text, job.deliveries), (id, "work", 3))
            self.assertRaises(keel.ConflictError, dropped.__exit__, None)
            self.assertFalse(dropped.acknowledge() or dropped.extend())
        self.assertEqual(jobs.size(), QueueSize(ready=0, delayed=1, taken=0))
        self.assertIsNone(jobs.take(timeout=0))

    def test_a_job_is_extended_by_the_lease_that_it_was_taken_with(self):
        jobs = self.cluster.queue("q")
        jobs.put("work")
        for extend in (lambda job: job.extend()), (lambda job: asyncio.run(job.extend_async())):
            self.assertTrue(extend(jobs.take(lease=0.1, timeout=25)))  # it would not be back after the usual lease
        self.assertEqual(jobs.take(timeout=25).deliveries, 3)

    def test_closing_ends_waits_and_the_state_lasts(self):
        self.assertEqual(self.cluster.counter("n").add(-2**63), -2**63)
        self.assertRaises(keel.TooLargeError, self.cluster.counter("n").add, -1)
        with ThreadPoolExecutor() as pool:
            job = pool.submit(self.cluster.queue("q").take)
            self.cluster.close()
            self.assertRaises(keel.StoppingError, job.result)
        self.assertEqual(self.open(recipes=True, start="existing").counter("n").get(timeout=LONG), -2**63)


class WithoutRecipes(Sole):
    def test_replica_and_client_name_the_option(self):
        replica = self.open(Text(), client_listen="127.0.0.1:0")
        self.assertRaisesRegex(keel.UnsupportedError, "recipes", replica.lock, "l")
        with keel.Client([replica.status().client_address], cluster="test") as client:
            self.assertRaisesRegex(keel.Error, "recipes", client.counter("n").add, timeout=LONG)
        self.assertEqual(replica.submit("intact", timeout=LONG).text, "intact")


class Removal(Sole):
    def test_the_calls_of_a_removed_replica_end(self):
        first, _, removed = members = self.open_three(recipes=True)
        for member in members:
            member.counter("n").add(timeout=LONG)
        first.change_members([keel.MemberChange(3, role="none")], timeout=LONG)
        self.assertRaises(keel.FailedError, list, removed.follow())
        with ThreadPoolExecutor() as pool:
            calls = removed.queue("q").take, removed.lock("l").acquire, removed.map("m").watch(after=0).next
            for call in [pool.submit(each) for each in calls]:
                self.assertRaisesRegex(keel.FailedError, "was removed[^;]*;[^;]*$", call.result)


class Outage(Sole):
    def test_a_token_is_not_held_after_a_release_without_an_answer(self):
        cluster = self.open(recipes=True, client_listen="127.0.0.1:0")
        with keel.Client([cluster.status().client_address], cluster="test") as client:
            token = client.lock("l", lease=LONG).acquire()
            cluster.close()
            self.assertRaises(keel.Error, token.release, timeout=0.01)
            self.assertFalse(token.is_held)


class Restarts(Sole):
    def test_a_replica_whose_machine_was_left_out_destroys_nothing(self):
        with self.open(recipes=True) as replica:
            replica.submit("kept", timeout=LONG)
        with keel.Replica(**self.options, start="existing", log_levels="off") as replica:
            until(lambda: replica.status().failure)
        self.assertEqual(self.open(recipes=True, start="existing").submit("!", timeout=LONG).text, "kept!")

    def test_a_replica_without_a_machine_refuses_other_commands(self):
        with keel.Replica(**self.options, log_levels="off") as replica:
            self.assertRaises(keel.InvalidError, replica.submit, "other", timeout=LONG)
            self.assertEqual(replica.counter("n").add(timeout=LONG), 1)

    def test_jobs_come_back_and_can_be_removed_while_the_disk_is_full(self):
        with self.open(recipes=True) as replica:
            replica.queue("q").put("job", timeout=LONG)
        full = {"max_log_bytes": 512 << 20, "min_free_bytes": 290 << 20}  # the log may use half of its limit
        jobs = self.open(recipes=True, start="existing", tuning=full).queue("q")
        self.assertTrue(jobs.take(lease=3600, timeout=LONG).extend(0.1))
        self.assertTrue(jobs.take(lease=3600, timeout=LONG).acknowledge())
        self.assertRaises((keel.OverloadedError, keel.NoLeaderError), jobs.put, "more", timeout=0.2)


class Operations(Sole):
    def test_a_put_that_is_cancelled_in_an_outage_is_not_sent_afterwards(self):
        items = self.open_member(1, recipes=True).map("m")
        with self.assertRaises(asyncio.TimeoutError):
            asyncio.run(asyncio.wait_for(items.put_async("k", "old", timeout=LONG), 0.1))
        for id in (2, 3):
            self.open_member(id, recipes=True)
        self.assertFalse(items.delete("k", timeout=LONG))
        self.assertIsNone(items.watch(after=0).next(0.3))

    def test_the_admin_port_shows_locks_and_queues_with_bounded_names(self):
        replica = self.open(recipes=True, admin_listen="127.0.0.1:0")
        token = replica.election('a"\n\x1b[2J').campaign(b"\xff" * 4096).acquire(timeout=LONG)
        for name in [f"{'q' * 1000}{number}" for number in range(110)] + ["z", "z"]:
            replica.queue(name).put("job", timeout=LONG)
        lock, = json.loads(admin_page(replica, "/recipes"))["locks"]
        self.assertRegex(lock["name"], r'^a"\\n\\x1b\[2J~[0-9a-f]{8}$')
        self.assertEqual((lock["token"], lock["holder"].split("@")[0]), (str(int(token)), str(os.getpid())))
        lines = admin_page(replica, "/metrics").splitlines()
        self.assertIn('keel_queue_jobs{queue="z",state="ready"} 2', lines)
        self.assertIn('keel_recipe_objects{kind="queue"} 111', lines)
        self.assertEqual(sum(line.startswith("keel_queue_jobs") for line in lines), 300)
        self.assertEqual(sum(line.startswith("keel_lock_held") for line in lines), 1)
        self.assertTrue(all(len(line) < 400 and line.isprintable() for line in lines))

    @unittest.skipUnless(KEELCTL.exists(), "needs keelctl")
    def test_keelctl_lists_locks_and_queues(self):
        replica = self.open(recipes=True, admin_listen="127.0.0.1:0")
        token = replica.election("report").campaign("ada").acquire(timeout=LONG)
        replica.queue("mails").put("job", delay=3600, timeout=LONG)

        def keelctl(*words):
            return subprocess.check_output([KEELCTL, *words, "--admin", replica.status().admin_address], text=True)

        self.assertRegex(keelctl("locks"), rf"\nreport +{os.getpid()}@\S* +{int(token)} .*Z +0 +ada\n")
        self.assertRegex(keelctl("queues"), r"\nmails +0 +1 +0 ")
        self.assertEqual(json.loads(keelctl("queues", "--json"))["delayed"], 1)


class Scheduler(Sole):
    def test_it_is_short_and_loses_no_job_when_the_leader_is_killed_under_load(self):
        self.assertLess(len(SCHEDULER.read_text().splitlines()), 60)
        peers, fronts = ([self.reserve_address() for _ in range(3)] for _ in range(2))
        servers = [subprocess.Popen([sys.executable, "-B", SCHEDULER, str(id), self.folder / str(id), front, *peers])
                   for id, front in enumerate(fronts, 1)]
        for server in servers:
            self.addCleanup(server.wait)
            self.addCleanup(server.kill)

        class Ledger(keel.TypedMachine):
            @keel.query
            def results(self) -> list[str]: ...

        with keel.Client(fronts, cluster="scheduler") as client, ThreadPoolExecutor(4) as pool:
            jobs, ledger = client.queue("jobs"), Ledger.on(client, timeout=LONG)

            def put(number):
                jobs.put(f"account{number % 7} {number}", delay=number % 3 / 10, timeout=LONG)

            first = pool.map(put, range(100))
            until(lambda: len(ledger.results()) >= 20)
            second = pool.map(put, range(100, 200))
            servers[int(client.map("scheduler")["leader"]) - 1].kill()
            list(first), list(second)
            until(lambda: jobs.size(timeout=LONG) == QueueSize(0, 0, 0))
            self.assertEqual(sorted(int(each.split()[1]) for each in ledger.results()), list(range(200)))
