"""Runs the units under a real systemd, which is process 1 of a throwaway system."""
import contextlib
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Iterator

from deployments import GUIDE, PREPARING_UNIT, UNIT
from sandbox import ROOT, run, wait_until
from tools import RELEASE_0_5

SCRIPTS = Path(__file__).with_name("systemd")


@contextlib.contextmanager
def new_cgroup(name: str) -> Iterator[Path]:
    """systemd rearranges the cgroup at the root of its namespace, so it gets an empty one below ours."""
    mount = run("findmnt", "--noheadings", "--first-only", "--types=cgroup2", "--output=TARGET").strip()
    cgroup = Path(mount + Path("/proc/self/cgroup").read_text().split("0::")[-1].strip(), name)
    cgroup.mkdir()
    try:
        yield cgroup
    finally:
        wait_until("the cgroup is empty", lambda: "populated 0" in (cgroup / "cgroup.events").read_text())
        for each, _, _ in os.walk(cgroup, topdown=False):
            os.rmdir(each)


@contextlib.contextmanager
def throwaway_system(folder: Path) -> Iterator[list[str]]:
    """Yields the words that run a command in that system."""
    (folder / "memory").mkdir()
    with new_cgroup(folder.parent.name) as cgroup, subprocess.Popen(
            ["sh", "-ec", 'echo $$ >"$0"; exec "$@"', cgroup / "cgroup.procs", "unshare", "--mount", "--pid", "--net",
             "--cgroup", "--uts", "--ipc", "--kill-child", SCRIPTS / "boot", folder]) as system:
        def has_booted() -> bool:
            assert system.poll() is None, "systemd has not started"
            first = Path(f"/proc/{system.pid}/task/{system.pid}/children").read_text().strip()
            root = Path(f"/proc/{first}/root")
            return (root / "etc/throwaway").exists() and (root / "run/systemd/journal/stdout").exists()

        try:
            wait_until("systemd has booted", has_booted)
            yield ["nsenter", "--all", "--root", "--wd", "--target", run("pgrep", "--parent", system.pid).strip(),
                   "env", "-i", "PATH=/usr/local/bin:/usr/bin:/usr/sbin"]
        finally:
            system.kill()


def units(folder: Path) -> Iterator[str]:
    check = folder / "check"
    old = run("git", "-C", ROOT, "show", f"{RELEASE_0_5}:{UNIT.relative_to(ROOT)}")
    for name, text in ("old", old), ("new", UNIT.read_text()):
        (check / name).mkdir(parents=True)
        (check / name / "keelkv.service").write_text(text.replace("@bindir@", "/usr/local/bin").replace("@docdir@", ""))
    shutil.copy(PREPARING_UNIT, check / "new")
    shutil.copy(SCRIPTS / "situations", check)
    (check / "guide.toml").write_text(GUIDE.split("```toml\n")[1].split("```")[0])
    run(ROOT / "packaging/make-secrets", check / "secrets", "kv", "kv-0,kv-1,kv-2")

    situations = (SCRIPTS / "situations").read_text().split("# Situations")[1]
    with throwaway_system(folder) as inside:
        for name in re.findall(r"^(\w+)\(\)", situations, re.MULTILINE):
            yield name.replace("_", " ")
            run(*inside, "/check/situations", name)
