"""A client that was made before a fork works in the child, and shares nothing with its parent."""
import textwrap

import keel
from sole import LONG, Sole

BEGINNING = """
import asyncio, ctypes, multiprocessing, warnings
from concurrent.futures import ThreadPoolExecutor
from forked_client_test import Total
warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
os.chdir(os.environ["FOLDER"])
client = keel.Client(iter([os.environ["SERVER"]]), cluster="test", exactly_once=True, token_file="token")
total, counter, lock = Total.on(client, timeout=LONG), client.counter("c"), client.lock("l", lease=LONG)
raises = unittest.TestCase().assertRaises

def in_child(fork=os.fork):  # the parent waits for the child's end
    if child := fork():
        assert os.waitpid(child, 0)[1] == 0
    signal.alarm(LONG)
    return child == 0
"""


class Total(keel.TypedMachine):
    total = 0

    @keel.command
    def add(self, amount: int) -> int:
        self.total += amount
        return self.total

    @keel.query
    def get(self) -> int:
        return self.total


class ForkedClient(Sole):
    def expect(self, output, program):
        (self.folder / "token").write_text("a-token-that-is-long-enough")
        replica = self.open(Total(), sessions=True, recipes=True, client_listen="127.0.0.1:0",
                            client_token_file=self.folder / "token")
        replica.wait_until_ready(timeout=LONG)
        process = self.run_program(BEGINNING + textwrap.dedent(program), SERVER=replica.status().client_address,
                                   FOLDER=str(self.folder), PYTHONUNBUFFERED="1")
        printed, errors = process.communicate()
        self.assertEqual((printed.split(), errors, process.returncode), (output.split(), "", 0), errors)

    def test_each_generation_has_its_own_session_and_leaves_its_parent_unharmed(self):
        self.expect("1 1  2 2  3 3  4 4  5 5", """
            with client:
                print(total.add(1), counter.add())
                if in_child():
                    os.chdir("/")
                    print(total.add(1), counter.add())
                    in_child()
                print(total.add(1), counter.add())
            """)

    def test_any_call_may_be_the_first_also_without_the_hooks_of_python(self):
        self.expect("1 1 2 2 1 2 None True  3 3 4 4 3 4 None True", """
            for fork in (os.fork, ctypes.PyDLL(None).fork):
                for call in (lambda: total.add(1), total.get, lambda: asyncio.run(total.add.call_async(1)),
                             lambda: asyncio.run(total.get.call_async()), counter.add,
                             lambda: asyncio.run(counter.add_async()), lambda: client.map("m").get("k"),
                             lambda: next(client.follow()).index > 0):
                    if in_child(fork):
                        print(call())
                        os._exit(0)
            """)

    def test_a_pool_that_is_forked_from_a_running_loop(self):
        self.expect("2 3 4 5 6", """
            def work(amount):
                return asyncio.run(total.add.call_async(amount))
            async def main():
                await total.add.call_async(1)
                with multiprocessing.get_context("fork").Pool(2, maxtasksperchild=1) as pool:
                    print(*sorted(pool.map(work, [1] * 4)))
                print(await total.add.call_async(1))
            asyncio.run(main())
            """)

    def test_a_daemon_goes_on_with_the_loop_of_its_parent(self):
        self.expect("1 2", """
            loop = asyncio.new_event_loop()
            print(loop.run_until_complete(total.add.call_async(1)))
            if in_child():
                print(loop.run_until_complete(total.add.call_async(1)))
            """)

    def test_forks_during_calls_repeat_and_lose_nothing(self):
        self.expect("True True", """
            def work(is_done):
                count = 0
                while not is_done(count):
                    total.add(1), counter.add(timeout=LONG)
                    count += 1
                return count
            ended = threading.Event()
            with ThreadPoolExecutor(2) as pool:
                counts = [pool.submit(work, lambda _: ended.is_set()) for _ in range(2)]
                try:
                    for _ in range(10):
                        if in_child():  # its threads race to make the first call
                            with ThreadPoolExecutor(4) as own:
                                list(own.map(work, [bool] * 4))
                            client.close()
                            until(lambda: not any(each.name.startswith("keel") for each in threading.enumerate()))
                            os._exit(0)
                finally:
                    ended.set()
            expected = 40 + sum(each.result() for each in counts)
            print(total.get() == expected, counter.get() == expected)
            """)

    def test_a_child_neither_holds_nor_releases_the_lock_of_its_parent(self):
        self.expect("False None True True", """
            with lock as token:
                if in_child():
                    print(token.is_held, lock.acquire(timeout=0))
                    raises(keel.InvalidError, token.release)
                    sys.exit()
                print(token.is_held, lock.holder().token == token)
            """)

    def test_a_child_may_wait_for_the_lock_in_whose_block_it_began(self):
        self.expect("True None", """
            def work():
                with lock as own:
                    print(own > token)
            with lock as token:
                child = multiprocessing.get_context("fork").Process(target=work)
                child.start()
            child.join()
            print(lock.holder())
            """)

    def test_a_child_settles_a_job_only_if_it_asks_to(self):
        self.expect("1 1 0", """
            jobs = client.queue("q")
            for leaves_by_exception in (True, False):
                jobs.put("a")
                try:
                    with jobs.take(lease=LONG):
                        if not (is_child := in_child()):
                            print(jobs.size().taken)
                        elif leaves_by_exception:
                            raise KeyError
                finally:
                    if is_child:
                        counter.add()  # follows whatever the end of the block has sent
                        os._exit(0)
            jobs.put("b")
            job = jobs.take(lease=LONG)
            if in_child():
                with job:
                    pass
            else:
                print(jobs.size().taken)
            """)

    def test_a_watch_goes_on_in_both_and_a_consumer_only_in_the_parent(self):
        self.expect("k k True", """
            watch, consumer = client.map("m").watch(), client.follow()
            pool = ThreadPoolExecutor(2)
            change, command = pool.submit(watch.next), pool.submit(next, consumer)
            until(lambda: watch._pending and consumer._pending)
            if in_child():
                client.map("m")["k"] = "v"
                total.add(1)
                print(watch.next().key)
                raises(keel.InvalidError, consumer.next)
                os._exit(0)
            print(change.result().key, command.result().data == Total.add.encode(1))
            """)

    def test_a_closed_client_stays_closed(self):
        self.expect("1", """
            if not in_child():
                print(total.add(1))
            client.close()
            in_child()
            raises(keel.StoppingError, total.add, 1)
            raises(keel.StoppingError, counter.add)
            """)
