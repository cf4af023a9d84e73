#!/usr/bin/python3 -B
"""check.py BINDIR [PART...]: checks the deployment files in packaging/. ./dev deploy-check provides the tools.

Everything runs in private namespaces, which reach no other network and end with this program.
"""
import os
import shutil
import sys
import tempfile
import time
from pathlib import Path

import runs
import sandbox
import surroundings
import tools
import units
import values

PARTS = {part.__name__.replace("_", "-"): part for part in (
    tools.files, tools.kubernetes, runs.chart, runs.without_tls, runs.founding, runs.growing, runs.shrinking,
    runs.compose, runs.systemd, values.values, surroundings.clients, surroundings.cert_manager, surroundings.copying,
    surroundings.memory, units.units)}
ONLY_IF_NAMED = {"units"}  # it needs to create a cgroup


def main(programs: str, *names: str) -> None:
    for name in set(names) - set(PARTS):
        sys.exit(f"deploy-check: unknown part '{name}': expected {', '.join(PARTS)}, or only image")
    if "KEEL_DEPLOY_IS_PRIVATE" not in os.environ:
        os.execvp("unshare", ["unshare", "--net", "--pid", "--kill-child", "--mount-proc",
                              "env", "-i", "KEEL_DEPLOY_IS_PRIVATE=1", "PATH=" + os.environ["PATH"], *sys.argv])
    os.umask(0o022)
    work = Path(tempfile.mkdtemp(prefix="keel-deploy."))
    sandbox.run("install", "-D", "-t", work / "bin", f"{programs}/keelkv", f"{programs}/keelctl")
    # With this home, the tools know none of the user's own clusters.
    os.environ.update(HOME=str(work), KEEL_BIN=f"{work}/bin", PATH=f"{work}/bin:{os.environ['PATH']}")
    sandbox.make_network()
    began = time.monotonic()
    for name in dict.fromkeys(names or (name for name in PARTS if name not in ONLY_IF_NAMED)):
        (work / name).mkdir()
        try:
            for step in PARTS[name](work / name):
                print(f"{time.monotonic() - began:4.0f} s  {name}: {step}", flush=True)
        except Exception as error:
            print(f"FAILED: {name}: {error}\nLogs and volumes are in {work / name}", flush=True)
            raise
    shutil.rmtree(work)
    print(f"{time.monotonic() - began:4.0f} s  all passed")


if __name__ == "__main__":
    main(*sys.argv[1:])
