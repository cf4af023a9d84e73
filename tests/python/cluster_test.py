"""Readiness, leadership, shared settings, comparisons of states, and versions."""
import asyncio
import threading

import keel
from sole import LONG, Sole, Text, until


class Versioned(Text):
    def __init__(self, version):
        self.machine_version = version

    def version_needed_for(self, data):
        return int(data[:1])


class Cluster(Sole):
    def test_a_replica_is_ready_once_it_has_a_majority(self):
        first = self.open_member(1)
        self.assertRaisesRegex(keel.TimedOutError, "not ready: .+", first.wait_until_ready, timeout=0.03)
        self.open_member(2)
        self.open_member(3)
        asyncio.run(first.wait_until_ready_async(timeout=LONG))

    def test_closing_ends_the_wait_until_ready(self):
        async def run():
            waiting = asyncio.create_task(replica.wait_until_ready_async(timeout=10 * LONG))
            await asyncio.sleep(0)
            await replica.close_async()
            await waiting

        replica = self.open_member(1)
        self.assertRaises(keel.StoppingError, asyncio.run, run())

    def test_leadership_goes_to_the_member_that_is_named(self):
        replicas = self.open_three()

        def leads_after_a_transfer(id):
            try:
                replicas[0].transfer_leadership(id)
            except (keel.NoLeaderError, keel.NotLeaderError, keel.TimedOutError, keel.LeadershipLostError):
                return False
            return replicas[id - 1].status().role == "leader"

        for id in (3, 3, 2):
            until(lambda: leads_after_a_transfer(id))

    def test_a_sole_voter_has_nobody_to_hand_over_to(self):
        replica = self.open()
        replica.wait_until_ready(timeout=LONG)
        self.assertRaises(keel.NoQuorumError, replica.transfer_leadership)
        self.assertRaises(keel.Error, asyncio.run, replica.transfer_leadership_async(9))

    def test_changes_of_shared_settings_do_not_undo_each_other(self):
        replicas = self.open_three()

        async def run():
            await asyncio.gather(replicas[0].change_settings_async(write_stall_timeout=7, timeout=LONG),
                                 replicas[1].change_settings_async(pre_vote=False, timeout=LONG),
                                 replicas[2].change_settings_async(election_timeout="2s", timeout=LONG))

        asyncio.run(run())
        index = replicas[0].change_settings(pre_vote=None, timeout=LONG)
        self.assertEqual(replicas[1].change_settings(pre_vote=None, timeout=LONG), index)
        self.assertEqual(replicas[1].status().shared_settings, {"write_stall_timeout": "7s", "election_timeout": "2s"})
        for bad in ({}, {"leese": 1}, {"lease": "1s,pre_vote=no"}, {"lease": 61}):
            self.assertRaises(keel.InvalidError, replicas[0].change_settings, **bad, timeout=LONG)

    def test_verify_names_the_member_that_differs(self):
        replicas = self.open_three()
        replicas[0].submit("a", timeout=LONG)
        until(lambda: replicas[0].verify(timeout=LONG).outcome == "equal")
        replicas[2].read(lambda: setattr(replicas[2].machine, "state", b"wrong"), timeout=LONG)
        check = until(lambda: (found := replicas[0].verify(timeout=LONG)).outcome == "differ"
                      and all(each.verdict != "unknown" for each in found.members) and found)
        self.assertEqual([(each.id, each.verdict) for each in check.members],
                         [(1, "agrees"), (2, "agrees"), (3, "differs")])


class Versions(Sole):
    def test_a_command_waits_for_the_upgrade_of_the_last_member(self):
        replicas = [self.open_member(id, Versioned(version)) for id, version in [(1, 2), (2, 2), (3, 1)]]
        self.assertRaises(keel.WrongVersionError, replicas[0].submit, "2", timeout=LONG)
        replicas[2].close()
        self.open_member(3, Versioned(2), start="existing")
        until(lambda: replicas[0].status().machine_version == 2)
        replicas[0].submit("1", timeout=LONG)  # so the new version is committed too
        self.assertEqual(replicas[0].submit("2", timeout=LONG).text, "12")

    def test_the_commands_of_clients_are_checked_too(self):
        replica = self.open(Versioned(1), client_listen="127.0.0.1:0")
        with keel.Client([replica.status().client_address], cluster="test") as client:
            self.assertRaises(keel.WrongVersionError, client.submit, "2", timeout=LONG)
            self.assertRaisesRegex(keel.InvalidError, "ValueError", client.submit, "no number", timeout=LONG)
            self.assertEqual(client.submit("1", timeout=LONG).text, "1")

    def test_nobody_asks_once_the_cluster_has_the_highest_version(self):
        machine = Versioned(2)
        machine.max_version_needed = 2
        replica = self.open(machine)
        replica.submit("2", timeout=LONG)
        self.assertEqual(replica.submit("no number", timeout=LONG).text, "2no number")

    def test_a_function_that_hangs_does_not_stop_the_replica(self):
        released = threading.Event()
        replica = self.open(type("Hanging", (Text,), {"version_needed_for": lambda *_: int(released.wait())})())
        self.addCleanup(released.set)
        self.assertEqual(replica.submit_all(["a"] * 100, timeout=LONG)[-1].text, "a" * 100)
