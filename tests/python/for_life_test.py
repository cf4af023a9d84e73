"""Replicas whose options never change."""
import keel
from sole import LONG, Sole


class Echo(keel.SqliteStore):
    def execute(self, command: keel.Command) -> str:
        return command.text


class ForLife(Sole):
    def test_one_thread_opens_all_and_a_removed_database_is_set_aside(self) -> None:
        ports = [self.reserve_address() for _ in range(3)]

        def start(id: int) -> keel.Replica:
            replica: keel.Replica = self.open_member(id, Echo(), start="join_or_found", join_through=ports,
                                                     admin_listen=ports[id - 1])
            return replica

        start(1).close()
        first, _, third = start(1), start(2), start(3)
        third.submit("a", timeout=LONG)
        third.close()
        first.change_members([keel.MemberChange(3, role="none")], timeout=LONG)
        self.assertRaisesRegex(keel.DeniedError, "held out", first.change_members,
                               [keel.MemberChange(3, role="learner")], timeout=LONG)
        first.change_members([keel.MemberChange(3, hold=False)], timeout=LONG)
        self.assertEqual(start(3).submit("b", timeout=LONG).text, "b")
        self.assertTrue((self.folder / "3" / "removed.state.db").exists())
