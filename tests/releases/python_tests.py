"""python_tests.py FOLDER: runs a release's tests of the Python package, except those that are listed here."""
import sys
import unittest

# These expect faults, and tests/python checks the right results. A replica without its sessions opened and then
# stopped; now it is refused at the start. A removed server with a database failed at every start; now it joins.
CORRECTED = {"test_a_replica_that_lacks_the_sessions_of_its_cluster_stops",
             "test_one_thread_opens_all_and_a_removed_database_is_refused"}
# These use private names of the package, which may change.
PRIVATE = {"test_a_watch_repeats_nothing_that_a_later_page_has_shown",
           "test_a_holder_that_has_lost_the_lock_does_not_release_its_successor",
           "test_an_interrupt_in_any_call_of_a_with_statement_frees_the_lock",
           "test_a_release_is_named_after_its_code_alone",
           "test_a_watch_goes_on_in_both_and_a_consumer_only_in_the_parent"}
# This fails as soon as the package gains an option.
COMPLETE = {"test_every_option_has_a_test"}
# These take seconds, and check the engine or keelctl rather than the package. tests/python has them too.
SLOW = {"test_the_calls_of_a_removed_replica_end", "test_keelctl_recovers_a_stopped_survivor_with_every_write",
        "test__release", "test_a_change_that_no_result_shows_is_found_without_a_restart"}
LEFT_OUT = CORRECTED | PRIVATE | COMPLETE | SLOW


def cases(suite):
    for each in suite:
        yield from cases(each) if isinstance(each, unittest.TestSuite) else [each]


if __name__ == "__main__":
    found = cases(unittest.defaultTestLoader.discover(sys.argv[1], pattern="*_test.py"))
    kept = unittest.TestSuite(each for each in found if each.id().rpartition(".")[2] not in LEFT_OUT)
    result = unittest.TextTestRunner().run(kept)
    sys.exit(not result.wasSuccessful() or result.testsRun == 0)
