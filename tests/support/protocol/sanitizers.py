"""Builds a C file with AddressSanitizer and UBSan, and runs a fuzzer's seeds on it."""

import importlib.util
import os
import shlex
import subprocess
import sys
import sysconfig
import tempfile
from array import array
from pathlib import Path

ROOT = Path(__file__).parents[3]
COMPILER = shlex.split(os.environ.get("CC", "cc"))
WARNINGS = ["-std=c11", "-Wall", "-Wextra", "-Wshadow", "-Werror"]
SANITIZERS = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-g", "-O1"]


def exact(data):
    """A copy with no spare byte after it. `bytes` end in a hidden zero, and reading that would go unnoticed."""
    return array("B", data)[:]


def fuzz(script, source, first, seeds):
    """Build `source`, and run the seeds of `script` in a Python that has the sanitizers' library loaded."""
    with tempfile.TemporaryDirectory() as folder:
        module = f"{folder}/{source.stem}.so"
        headers = ["-isystem", sysconfig.get_path("include")]
        subprocess.run(
            [*COMPILER, *WARNINGS, *SANITIZERS, *headers, "-shared", "-fPIC", source, "-o", module], check=True
        )
        library = subprocess.check_output([*COMPILER, "-print-file-name=libasan.so"], text=True).strip()
        # Python does not free everything at its end, and its own allocator would hide overruns from the sanitizer.
        variables = {"LD_PRELOAD": library, "ASAN_OPTIONS": "detect_leaks=0", "PYTHONMALLOC": "malloc"}
        command = [sys.executable, "-m", f"{__package__}.{Path(script).stem}", str(first), str(seeds), module]
        return subprocess.run(
            command, cwd=ROOT, env=os.environ | variables, capture_output=True, text=True, check=False
        )


def main(script, source, run_seed):
    """The command of a fuzzer: FIRST_SEED SEEDS. It starts itself again, with the built module as a third argument."""
    first, seeds = int(sys.argv[1]), int(sys.argv[2])
    if len(sys.argv) == 3:
        done = fuzz(script, source, first, seeds)
        print(done.stderr, *done.stdout.splitlines()[-1:], sep="")
        sys.exit(done.returncode)
    spec = importlib.util.spec_from_file_location(source.stem, sys.argv[3])
    compiled = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(compiled)
    for seed in range(first, first + seeds):
        print(f"seed {seed}", flush=True)  # a sanitizer ends the process at once
        run_seed(compiled, seed)
    print(f"{seeds} seeds from {first} on passed")
