"""The command `keelctl` of the wheel, which hands over to the program inside the package."""
import os
import signal
import sys

from ._search import BUNDLE


def main() -> None:
    for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(ignored_by_python, signal.SIG_DFL)
    libraries = ":".join(filter(None, ["$ORIGIN", os.environ.get("LD_LIBRARY_PATH")]))  # the program's own folder first
    try:
        os.execve(BUNDLE / "keelctl", ["keelctl", *sys.argv[1:]], {**os.environ, "LD_LIBRARY_PATH": libraries})
    except OSError as error:
        sys.exit(f"keelctl: cannot run {BUNDLE / 'keelctl'}: {error.strerror}. Install Keel's wheel again.")
