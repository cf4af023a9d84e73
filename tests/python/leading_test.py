"""Functions and coroutines of while_leading."""
import asyncio
import contextvars
import logging
import pickle
import queue
import threading

import keel
from sole import LONG, Sole


class Functions(Sole):
    def test_a_function_that_raises_runs_again_on_the_same_thread(self):
        runs = queue.Queue()

        def work(leadership):
            runs.put((leadership.token, threading.current_thread()))
            if not hasattr(work, "has_failed"):
                work.has_failed = True
                raise keel.StoppingError("another client of the program is closed")

        with self.assertLogs("keel", logging.ERROR) as logs:
            self.open().while_leading(work)
            first, second = runs.get(), runs.get()
        self.assertIn("Traceback", logs.output[0])
        self.assertLess(first[0], second[0])
        self.assertIs(first[1], second[1])

    def test_errors_of_calls_are_not_logged_when_the_replica_closes(self):
        works = threading.Semaphore(0)

        def work(_):
            while replica.submit("", timeout=LONG):
                works.release()

        def wrapping(leadership):
            try:
                work(leadership)
            except keel.Error as error:
                raise RuntimeError("the export has failed") from error

        with self.assertNoLogs("keel", logging.WARNING), self.open(log_levels="error") as replica:
            replica.while_leading(work)
            replica.while_leading(wrapping)
            for _ in range(10):
                works.acquire()

    def test_another_exception_is_logged_even_then(self):
        runs = threading.Event()
        with self.assertLogs("keel", logging.ERROR) as logs, self.open() as replica:
            replica.while_leading(lambda leadership: (runs.set(), leadership.wait(), 1 / 0))
            runs.wait()
        self.assertIn("ZeroDivisionError", logs.output[0])

    def test_what_could_never_work_is_refused(self):
        replica, given = self.open(), queue.Queue()
        self.assertRaisesRegex(TypeError, "generator", replica.while_leading, lambda _: (yield))
        replica.while_leading(given.put)
        self.assertRaisesRegex(TypeError, "pass its token", pickle.dumps, given.get())


class Coroutines(Sole):
    def setUp(self):
        super().setUp()
        self.events = []

    async def work(self, started):
        try:
            started.set()
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            self.events.append("cleaned up")

    def test_a_coroutine_runs_on_the_callers_loop_until_it_is_cancelled(self):
        variable = contextvars.ContextVar("variable")

        async def main():
            started = asyncio.Event()

            async def lead(leadership):
                self.events += [variable.get(), (await replica.submit_async("a", timeout=LONG)).text]
                await self.work(started)

            variable.set("of the caller")
            async with self.open() as replica:
                replica.while_leading(lead)
                await started.wait()
            self.assertEqual(self.events, ["of the caller", "a", "cleaned up"])

        with self.assertNoLogs("keel", logging.WARNING):
            asyncio.run(main())

    def test_a_blocking_close_on_the_loop_does_not_wait_for_the_coroutine(self):
        async def main():
            started = asyncio.Event()
            with self.open() as replica:
                replica.while_leading(lambda _: self.work(started))
                await started.wait()
            while not self.events:
                await asyncio.sleep(0)

        asyncio.run(main())
        self.assertEqual(self.events, ["cleaned up"])

    def test_a_replica_closes_after_its_loop_has_stopped(self):
        async def main():
            started = asyncio.Event()
            replica.while_leading(lambda _: self.work(started))
            await started.wait()

        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        with self.open() as replica:
            loop.run_until_complete(main())
        self.assertEqual(self.events, [])
        loop.run_until_complete(asyncio.wait(asyncio.all_tasks(loop)))
        self.assertEqual(self.events, ["cleaned up"])

    def test_a_coroutine_that_raises_runs_again_and_may_close_its_replica(self):
        async def main():
            ended = asyncio.Event()

            async def lead(leadership):
                self.events.append(leadership.token)
                if len(self.events) == 1:
                    raise ConnectionError
                try:
                    await replica.close_async()
                finally:
                    ended.set()

            async with self.open() as replica:
                replica.while_leading(lead)
                await ended.wait()

        with self.assertLogs("keel", logging.ERROR):
            asyncio.run(main())
        self.assertLess(*self.events)

    def test_a_stray_cancellation_is_repeated_and_cleaning_up_may_close_the_replica(self):
        async def main():
            started, closed = asyncio.Event(), asyncio.Event()

            async def lead(_):
                self.events.append("run")
                if len(self.events) == 1:
                    raise asyncio.CancelledError
                try:
                    await self.work(started)
                finally:
                    await replica.close_async()
                    closed.set()

            async with self.open() as replica:
                replica.while_leading(lead)
                await started.wait()
            self.assertTrue(closed.is_set())

        with self.assertLogs("keel", logging.ERROR):
            asyncio.run(main())
        self.assertEqual(self.events, ["run", "run", "cleaned up"])

    def test_a_loop_that_ends_cancels_the_coroutine_without_an_error(self):
        async def main():
            started = asyncio.Event()
            replica.while_leading(lambda _: self.work(started))
            await started.wait()

        with self.assertNoLogs("keel", logging.WARNING), self.open() as replica:
            asyncio.run(main())
        self.assertEqual(self.events, ["cleaned up"])
