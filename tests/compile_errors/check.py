"""check.py INCLUDE COMPILER...: each error that a slip of slips.txt causes names the user's type and what it lacks."""
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

SLIPS = Path(__file__).with_name("slips.txt")
MAX_BYTES_PER_SLIP = 5000


def problems_with(compiler, include):
    patterns = re.findall(r"^ *// error: (.*)", SLIPS.read_text(), re.M)
    flags = shlex.split(os.environ.get("CXXFLAGS", "")) + (["-ferror-limit=0"] if "clang" in compiler else [])
    output = subprocess.run([compiler, f"-I{include}", *flags, "-std=c++23", "-fsyntax-only", "-x", "c++", SLIPS],
                            capture_output=True, text=True, check=False).stderr
    errors = re.findall(r"^\S+: (?:fatal )?error: (.*)", output, re.M)
    for before, error in zip(["", *errors], errors):
        if "not_in_api" in before and error.startswith("no matching"):
            continue  # the call has no result type, so a second error follows
        if not any(re.search(pattern, error) for pattern in patterns):
            yield f"unexpected error: {error[:300]}"
    for pattern in patterns:
        if not any(re.search(pattern, error) for error in errors):
            yield f"no error matches {pattern}"
    # Newer versions of GCC quote the source at each step of the same chain of instantiations.
    output = re.sub(r"(:   required (?:from|by) .*\n)(?: +\d* \|.*\n)+", r"\1", output)
    if len(output) > MAX_BYTES_PER_SLIP * len(patterns):
        yield f"{len(output)} bytes of output for {len(patterns)} slips"


problems = [f"{compiler}: {problem}" for compiler in sys.argv[2:] for problem in problems_with(compiler, sys.argv[1])]
print("\n".join(problems))
sys.exit(1 if problems else 0)
