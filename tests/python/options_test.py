"""Each option has its effect, or is refused. Errors name it as Python spells it."""
import asyncio
import inspect
import json
import logging
import socket
import threading
import urllib.error

import keel
from sole import LONG, Sole, Text, admin_page, until

ANY_PORT = "127.0.0.1:0"


class Options(Sole):
    def test_tls_without_certificates_is_refused(self):
        for options in ({"tls_mode": "required"}, {"tls_mode": "required", "tls_directory": ""},
                        {"tls_mode": "optional"}):
            with self.subTest(options), self.assertRaisesRegex(keel.InvalidError, "needs"):
                self.open(**options)

    def test_a_token_for_a_port_that_is_off_gets_a_warning(self):
        with self.assertLogs("keel", logging.WARNING) as logs:
            self.open(admin_token_file="token", client_token_file="token", log_levels="warn")
            until(lambda: sum("to have any effect" in line for line in logs.output) == 2)

    def test_errors_name_options_as_python_does(self):
        for expected, options in [('tls_mode="optional" needs tls_directory', {"tls_mode": "optional"}),
                                  ('start="existing" founds no cluster', {"start": "existing"}),
                                  ("heartbeat_interval is", {"heartbeat_interval": 1}), ("lease is", {"lease": 61}),
                                  ("client_max_request_bytes is", {"client_listen": ANY_PORT,
                                                                   "client_max_request_bytes": 1 << 30})]:
            with self.subTest(options), self.assertRaisesRegex(keel.Error, expected):
                self.open(**options)
        with self.assertRaisesRegex(keel.InvalidError, "^`user` needs password_file or tls_directory"):
            keel.Client([self.address], cluster="test", user="ada")

    def test_errors_leave_a_path_alone_that_looks_like_options(self):
        name = "TlsOptions::directory KEEL_START_EXISTING lease is a SessionMachine"
        self.assertRaisesRegex(keel.Error, name, self.open, admin_listen=ANY_PORT, admin_token_file=self.folder / name)

    def test_bad_tuning_is_refused(self):
        for expected, tuning in [("did you mean 'max_log_bytes'", {"max_log_byte": 1}),
                                 ("max_log_bytes 'much'", {"max_log_bytes": "much"}),
                                 ("max_log_bytes '-1'", {"max_log_bytes": -1}),
                                 ("max_append_delay is", {"max_append_delay": 0.5}),
                                 ("needs SqliteStore", {"lock_timeout": 1})]:
            with self.subTest(tuning), self.assertRaisesRegex(keel.InvalidError, expected):
                self.open(tuning=tuning)
        self.assertRaises(TypeError, self.open, tuning={"pre_vote": None})
        self.assertRaises(TypeError, self.open, tuning="pre_vote=no")


class Effects(Sole):
    """A test's name lists the options that it covers, between double underscores."""

    def token_file(self):
        path = self.folder / "token"
        path.write_text("a-token-of-sixteen-or-more-characters")
        return path

    def client_of(self, replica, **options):
        client = keel.Client([replica.status().client_address], **{"cluster": "test", **options})
        self.addCleanup(client.close)
        return client

    def test_every_option_has_a_test(self):
        covered = {option for name in dir(self) if name.startswith("test__") for option in name.split("__")}
        options = {*inspect.signature(keel.Replica).parameters, *inspect.signature(keel.Client).parameters}
        self.assertEqual(options - covered, set())

    def test__machine__cluster__id__members__directory__start(self):
        seven = dict(id=7, members={7: self.address})
        self.assertRaises(keel.NotFoundError, self.open, **seven, start="existing")
        with self.open(**seven) as replica:
            self.assertEqual(replica.submit("a", timeout=LONG).text, "a")
            self.assertEqual([(each.id, each.address) for each in replica.status().members], [(7, self.address)])
        self.assertRaises(keel.WrongClusterError, self.open, **seven, start="existing", cluster="other")
        self.assertEqual(self.open(**seven, start="existing").submit("b", timeout=LONG).text, "ab")

    def test__closing_snapshot_time(self):
        for time, has_saved in ((None, False), (LONG, True)):
            with self.open(closing_snapshot_time=time) as replica:
                replica.submit("a", timeout=LONG)
            with self.open() as replica:
                self.assertEqual(replica.status().snapshot > 0, has_saved)

    def test__hold_differing_release(self):
        self.assertRaisesRegex(keel.InvalidError, "records no results", self.open, hold_differing_release=True)

    def test__release(self):
        class Recording(Text):
            records_results = True
            saves = 0

            def save(self):
                self.saves += 1
                return super().save()

        first, _, third = self.open_three(Recording, release="first", election_timeout=2)
        first.submit("a", timeout=LONG)
        third.close()
        until(lambda: first.status().leader in (1, 2))
        machine = Recording()
        on_trial = self.open_member(3, machine, release="second", election_timeout=2)
        until(lambda: on_trial.status().not_ready is None)
        saves = machine.saves
        self.assertEqual(first.submit("b", timeout=LONG).text, "ab")
        until(lambda: machine.saves > saves)  # to compare its state again

    def test__first_members(self):
        replica = self.open(first_members={1: self.address}, members={1: self.address, 2: self.reserve_address()})
        self.assertEqual([each.id for each in replica.status().members], [1])

    def test__min_election_voters(self):
        with self.assertRaisesRegex(keel.InvalidError, "min_election_voters is 2; it must be from 1 to 1"):
            self.open(min_election_voters=2)
        with self.assertRaisesRegex(keel.InvalidError, "min_election_voters"):
            self.open(min_election_voters=2**32 + 1)
        self.open(min_election_voters=1).submit("a", timeout=LONG)

    def test__join_through__admin_listen(self):
        self.make_reachable()
        first = self.open(admin_listen=ANY_PORT)
        first.submit("a", timeout=LONG)
        second = self.open(id=2, members={2: self.reserve_address()}, directory=self.folder / "second",
                           start="existing", join_through=[first.status().admin_address])
        self.assertEqual(second.read(lambda: second.machine.state, timeout=LONG), b"a")

    def test__own_address(self):
        self.make_reachable()
        admin = self.reserve_address()
        same = {"start": "join-or-found", "join_through": [admin]}
        second = self.open(id=2, own_address=self.reserve_address(), directory=self.folder / "second",
                           admin_listen=ANY_PORT, **same)
        self.open(admin_listen=admin, **same).submit("a", timeout=LONG)
        self.assertEqual(second.read(lambda: second.machine.state, timeout=LONG), b"a")

    def test__listen(self):
        self.make_reachable()
        host, port = self.reserve_address().split(":")
        self.open(listen=f"{host}:{port}")
        socket.create_connection((host, int(port))).close()
        self.assertRaises(ConnectionRefusedError, socket.create_connection, (host, int(self.address.split(":")[1])))

    def test__election_timeout__heartbeat_interval(self):
        settings = self.open(election_timeout=0.07, heartbeat_interval=0.02).status().settings
        self.assertEqual((settings["election_timeout"], settings["heartbeat_interval"]), ("70ms", "20ms"))

    def test__lease(self):
        replicas = self.open_three(lease=0.25)
        for replica in replicas:
            until(lambda: replica.status().settings["lease"] == "250ms")
            self.assertEqual(replica.read(lambda: "read", level="lease", timeout=LONG), "read")
            self.assertEqual(replica.status().shared_settings, {"lease": "250ms"})

    def test_a_shared_lease_overrides_the_option_with_a_warning(self):
        with self.open() as replica:
            replica.change_settings(lease=0.02, timeout=LONG)
        for lease in (0.03, 0):
            with self.assertLogs("keel", logging.WARNING) as logs, \
                    self.open(start="existing", lease=lease, log_levels="warn") as replica:
                until(lambda: any("lease=20ms overrides" in line for line in logs.output))
                self.assertEqual(replica.status().settings["lease"], "20ms")

    def test__check_interval(self):
        replica = self.open_three(check_interval=0.01, admin_listen=ANY_PORT)[0]
        until(lambda: replica.submit("", timeout=LONG) and "check_index" in admin_page(replica, "/status"))
        self.assertGreater(json.loads(admin_page(replica, "/status"))["check_index"], 0)

    def test_a_snapshot_interval_also_brings_the_first_snapshot(self):
        replica = self.open(tuning={"snapshot_interval": 0.02})
        self.assertGreater(until(lambda: replica.submit("", timeout=LONG) and replica.status().snapshot), 0)

    def test__snapshot_log_bytes__max_held_log_bytes(self):
        replica = self.open(snapshot_log_bytes=1, max_held_log_bytes=1)

        def hold():
            """The log may be compacted before the consumer's first call."""
            consumer = replica.follow(replica.submit("a", timeout=LONG).index, name="holder", wait=0, timeout=LONG)
            try:
                consumer.next()
            except keel.CompactedError:
                return consumer.close()
            return consumer

        holder = until(hold)
        until(lambda: replica.submit("a", timeout=LONG) and replica.status().first > holder.position)
        self.assertRaises(keel.CompactedError, holder.next)

    def test__admin_token_file(self):
        replica = self.open(admin_listen=ANY_PORT, admin_token_file=self.token_file())
        with self.assertRaises(urllib.error.HTTPError) as caught:
            admin_page(replica, "/status")
        with caught.exception as response:
            self.assertEqual(response.code, 401)

    def test__client_listen__client_token_file__servers__token_file(self):
        replica = self.open(client_listen=ANY_PORT, client_token_file=self.token_file())
        self.assertRaisesRegex(keel.Error, "set token_file", self.client_of(replica).submit, "a", timeout=LONG)
        self.assertEqual(self.client_of(replica, token_file=self.token_file()).submit("b", timeout=LONG).text, "b")

    def test__client_max_connections__client_max_request_bytes(self):
        replica = self.open(client_listen=ANY_PORT, client_max_connections=1, client_max_request_bytes=10)
        first = self.client_of(replica)
        self.assertRaises(keel.TooLargeError, first.submit, bytes(11), timeout=LONG)
        self.assertEqual(first.submit(bytes(10), timeout=LONG).reply, bytes(10))
        with self.assertLogs("keel") as logs:
            second = self.client_of(replica)
            while not any("client_max_connections" in line for line in logs.output):
                self.assertRaises(keel.Error, second.submit, "a", timeout=0.05)

    def test__sessions__exactly_once(self):
        replica = self.open(client_listen=ANY_PORT, sessions=True, exactly_once=False)
        callers = [replica, replica, self.client_of(replica, exactly_once=False), self.client_of(replica)]
        indexes = [caller.submit("a", timeout=LONG).index for caller in callers]
        self.assertEqual([index - indexes[0] for index in indexes], [0, 1, 2, 4], "one entry opens the only session")

    def test_a_replica_renews_its_session(self):
        replica = self.open(tuning={"max_sessions": 1})
        self.assertEqual(replica.submit("a", timeout=LONG).text, "a")
        other = replica.open_session().submit("b", timeout=LONG)
        renewed = replica.submit("c", timeout=LONG)
        self.assertEqual(renewed.text, "abc")
        self.assertGreaterEqual(renewed.index, other.index + 3)

    def test_submit_all_overtakes_no_command_of_the_same_turn(self):
        replica = self.open()

        async def run():
            calls = [replica.submit_async(text, timeout=LONG) for text in "abc"]
            return await asyncio.gather(*calls, replica.submit_all_async(["d"], timeout=LONG))
        self.assertEqual(asyncio.run(run())[-1][0].text, "abcd")

    def test__member_data(self):
        self.assertRaisesRegex(keel.Error, "255", self.open, member_data="x" * 256)
        replica = self.open(member_data="http://zürich")
        until(lambda: replica.status().members[0].data == "http://zürich")

    def test__query_threads(self):
        self.assertRaisesRegex(keel.InvalidError, "query_threads", self.open, query_threads=1000)
        store = type("Store", (keel.SqliteStore,), {"execute": Text.execute})()
        self.assertRaisesRegex(keel.InvalidError, "query_threads", self.open, store, query_threads=2)
        replica = self.open(query_threads=2)
        replica.submit("a", timeout=LONG)
        both = threading.Barrier(2, timeout=LONG)
        other = threading.Thread(target=lambda: replica.read(both.wait, timeout=LONG))
        other.start()
        self.assertIn(replica.read(both.wait, timeout=LONG), (0, 1))
        other.join()
        self.assertEqual(replica.submit("b", timeout=LONG).text, "ab")

    def test_expected_term_keeps_a_command_out_of_other_terms(self):
        with self.open() as replica:
            old = replica.submit("a", timeout=LONG).term
        replica = self.open(client_listen=ANY_PORT)
        term = replica.submit("b", timeout=LONG).term
        self.assertRaises(keel.WrongTermError, replica.submit, "?", expected_term=old)
        self.assertIsInstance(replica.submit_all(["?"], expected_term=old)[0], keel.WrongTermError)
        self.assertRaises(keel.UnsupportedError, self.client_of(replica).submit, "?", expected_term=term)

        async def both():
            calls = [replica.submit_async(text, timeout=LONG, expected_term=each)
                     for text, each in (("c", term), ("?", old), ("d", None))]
            return await asyncio.gather(*calls, return_exceptions=True)
        _, refused, last = asyncio.run(both())
        self.assertIsInstance(refused, keel.WrongTermError)
        self.assertEqual(last.text, "abcd")

    def test_take_snapshot_saves_what_was_applied(self):
        replica = self.open()
        index = replica.submit("a", timeout=LONG).index
        self.assertGreaterEqual(replica.take_snapshot(timeout=LONG), index)
        self.assertGreaterEqual(replica.status().snapshot, index)

    def test__user__password_file(self):
        replica = self.open(client_listen=ANY_PORT)
        replica.change_user("root", role="admin", password="another long password", timeout=LONG)
        replica.change_user("ada", role="read", password=self.token_file().read_text(), timeout=LONG)
        client = self.client_of(replica, user="ada", password_file=self.token_file())
        self.assertEqual(client.read("0", timeout=LONG), b"")
        self.assertRaises(keel.DeniedError, client.submit, "a", timeout=LONG)

    def test__tls_directory__tls_mode(self):
        missing = self.folder / "no certificates"
        self.assertRaisesRegex(keel.Error, "no certificates", self.open, tls_directory=missing)
        self.assertRaisesRegex(keel.Error, "no certificates", keel.Client, [self.address], cluster="test",
                               tls_directory=missing)
        self.assertEqual(self.open(tls_directory=missing, tls_mode="off").submit("a", timeout=LONG).text, "a")

    def test__log_levels(self):
        with self.assertLogs("keel", logging.DEBUG) as logs, self.open(log_levels="off,election=info") as replica:
            replica.wait_until_ready(timeout=LONG)
        self.assertEqual({record.name for record in logs.records}, {"keel.election"})

    def test__max_machine_stall(self):
        released = threading.Event()
        machine = type("Stuck", (Text,), {"execute": lambda *_: str(released.wait())})()
        replica = self.open(machine, max_machine_stall=0.05)
        self.addCleanup(released.set)
        replica.wait_until_ready(timeout=LONG)
        caller = threading.Thread(target=lambda: replica.submit("a", timeout=LONG))
        caller.start()
        until(lambda: "no progress" in str(replica.status().not_ready))
        released.set()
        caller.join()
        replica.wait_until_ready(timeout=LONG)

    def test__tuning(self):
        replica = self.open(sessions=True, tuning={"max_entry_bytes": "1 KiB", "write_stall_timeout": 7.5,
                                                   "pre_vote": False, "max_sessions": 1, "segment_bytes": 1 << 20})
        self.assertRaises(keel.TooLargeError, replica.submit, bytes(2000), timeout=LONG)
        settings = replica.status().settings
        self.assertEqual((settings["write_stall_timeout"], settings["pre_vote"]), ("7500ms", "no"))
        first, second = replica.open_session(timeout=LONG), replica.open_session(timeout=LONG)
        indexes = [session.submit("a", timeout=LONG).index for session in (first, second, first)]
        self.assertGreaterEqual(indexes[2], indexes[1] + 3, "the first session has expired, and is opened again")

    def test__recipes(self):
        self.assertRaises(TypeError, keel.Replica, **self.options, recipes=False)
        with keel.Replica(**self.options, start="new_cluster", log_levels="off") as replica:
            self.assertRaisesRegex(keel.InvalidError, "only the recipes", replica.submit, "a", timeout=LONG)
        store = type("Store", (keel.SqliteStore,), {"execute": Text.execute})()
        self.assertRaisesRegex(keel.InvalidError, "`recipes` .* SqliteStore", self.open, store, recipes=True)

    def test__metrics(self):
        machine, kept = Text(), []

        def add(metrics):
            kept.append(metrics)
            metrics.gauge("text_bytes", "Size of the text.", len(machine.state), {"kind": 'a "b"', "id": 1})
            metrics.counter("scrapes_total", "Requests.", 2**40)
            metrics.gauge("broken", "Ends this function.", "text")

        self.assertRaisesRegex(keel.InvalidError, "needs admin_listen", self.open, metrics=add)
        replica = self.open(machine, admin_listen=ANY_PORT, metrics=add)
        replica.submit("abc", timeout=LONG)
        with self.assertLogs("keel"):
            page = until(lambda: "scrapes_total" in (text := admin_page(replica, "/metrics")) and text)
            replica.close()
        self.assertIn('\ntext_bytes{kind="a \\"b\\"",id="1"} 3\n', page)
        self.assertIn(f"\nscrapes_total {2**40}\n", page)
        self.assertRaises(keel.InvalidError, kept[0].gauge, "late", "", 1)
