"""python_tests.py FOLDER: runs a release's tests of the Python package, except those that expect a corrected result."""
import sys
import unittest

# A replica without its sessions opened and then stopped. Now it is refused at the start, which tests/python checks.
CORRECTED = {"test_a_replica_that_lacks_the_sessions_of_its_cluster_stops"}


def cases(suite):
    for each in suite:
        yield from cases(each) if isinstance(each, unittest.TestSuite) else [each]


if __name__ == "__main__":
    found = cases(unittest.defaultTestLoader.discover(sys.argv[1], pattern="*_test.py"))
    kept = unittest.TestSuite(each for each in found if each.id().rpartition(".")[2] not in CORRECTED)
    result = unittest.TextTestRunner().run(kept)
    sys.exit(not result.wasSuccessful() or result.testsRun == 0)
