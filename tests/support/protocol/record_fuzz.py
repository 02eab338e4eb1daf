"""Fuzzes the compiled module under AddressSanitizer and UBSan, and compares every result with its twin's.

    python -m tests.support.protocol.record_fuzz FIRST_SEED SEEDS

Each seed makes one batch, damages it in several ways, and gives it to every function. A failure names its seed.
"""

import importlib.util
import os
import random
import shlex
import subprocess
import sys
import sysconfig
import tempfile
from array import array
from itertools import pairwise
from pathlib import Path

from barnabas.protocol.records import pure_python

SOURCE = Path(pure_python.__file__).with_name("_compiled.c")
COMPILER = shlex.split(os.environ.get("CC", "cc"))
WARNINGS = ["-std=c11", "-Wall", "-Wextra", "-Wshadow", "-Werror"]
SANITIZERS = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-g", "-O1"]
INT64 = 1 << 63
EDGES = [0, 1, -1, 63, 64, 8191, 8192, (1 << 31) - 1, -(1 << 31), INT64 - 1, -INT64]
NASTY = [b"\0", b"\1", b"\2", b"\3", b"\x7f", b"\x80", b"\xff", b"\xfe\xff\xff\xff\x0f", b"\xff" * 9 + b"\1"]


def outcome(function, *arguments):
    """The result of a call, or the text of its ValueError."""
    try:
        return function(*arguments)
    except ValueError as error:
        return str(error)


def compare(compiled, data, count, base, cuts, keep):
    """Give the same bytes to every function that reads, in both modules."""
    whole = _exact(data)
    first, *more = (_exact(data[start:end]) for start, end in pairwise([0, *sorted(cuts), len(data)]))
    bounds = (max(base - 50, -INT64), min(base + 50, INT64 - 1), bool(count % 2))
    calls = [
        ("check", whole, (), count, base, *bounds),
        ("check", first, more, count, base, *bounds),
        ("decode", whole, 0, count, base, base),
        ("decode", whole, cuts[0] - 1 if cuts else len(data) + 1, count, 0, base),
        ("decode_frozen", whole, 0, count, base, base),
        ("outline", whole, 0, count, base, base),
        ("retain", whole, _exact(keep), base, base // 2),
        ("murmur2", whole),
        ("fnv1a", whole),
    ]
    results = []
    for name, *arguments in calls:
        results.append(outcome(getattr(compiled, name), *arguments))
        assert results[-1] == outcome(getattr(pure_python, name), *arguments), (name, arguments)
    assert results[0] == results[1], "the pieces make no difference"


def _exact(data):
    """A copy with no spare byte after it. `bytes` end in a hidden zero, and reading that would go unnoticed."""
    return array("B", data)[:]


def _number(chance):
    return chance.choice([chance.choice(EDGES), chance.randrange(-100, 100), chance.randrange(-INT64, INT64)])


def _timestamp(chance, base):
    """Often near the base, as real ones are: the twin reads those in a way of their own."""
    near = base + chance.choice([0, 0, -1, 63, 64, 8191, 8192, (1 << 20) - 1, 1 << 20])
    return near if abs(near) < INT64 and chance.random() < 0.7 else _number(chance)


def _field(chance):
    return None if chance.random() < 0.25 else chance.randbytes(chance.choice([0, 1, 2, 5, 20, 63, 64, 700]))


def _damaged(chance, data):
    data = bytearray(data)
    for _ in range(chance.randint(1, 3)):
        at = chance.randint(0, min(len(data), chance.choice([12, len(data)])))
        end = chance.choice([at, at + 1, at + 1, at + chance.randrange(10), len(data)])
        data[at:end] = chance.choice([b"", chance.randbytes(1), chance.choice(NASTY)])
    return bytes(data)


def run_seed(compiled, seed):
    chance = random.Random(seed)
    count, base = chance.choice([0, 1, 1, 2, 3, 8]), _number(chance)
    names = ["", "trace", "Schloß", "\N{SNOWMAN}" * 30]
    columns = (
        tuple(_timestamp(chance, base) for _ in range(count)),
        tuple(_field(chance) for _ in range(count)),
        tuple(_field(chance) for _ in range(count)),
        tuple([(chance.choice(names), _field(chance)) for _ in range(chance.randrange(3))] for _ in range(count)),
    )
    assert list(map(compiled.plain_size, *columns[1:])) == list(map(pure_python.plain_size, *columns[1:]))
    valid = compiled.encode(*columns, base)
    assert valid == pure_python.encode(*columns, base)
    for data in (valid, *(_damaged(chance, valid) for _ in range(6))):
        claimed = count if chance.random() < 0.8 else chance.choice([-1, count + 1, count - 1, (1 << 31) - 1])
        cuts = [chance.randint(0, len(data)) for _ in range(chance.randrange(5))]
        compare(compiled, data, claimed, base, cuts, bytes(chance.randrange(2) for _ in range(count)))


def fuzz(first, seeds, source=SOURCE):
    """Build `source` with the sanitizers, and run the seeds in a Python that has their library loaded."""
    with tempfile.TemporaryDirectory() as folder:
        module = f"{folder}/_compiled.abi3.so"
        headers = ["-isystem", sysconfig.get_path("include")]
        subprocess.run(
            [*COMPILER, *WARNINGS, *SANITIZERS, *headers, "-shared", "-fPIC", source, "-o", module], check=True
        )
        library = subprocess.check_output([*COMPILER, "-print-file-name=libasan.so"], text=True).strip()
        # Python does not free everything at its end, and its own allocator would hide overruns from the sanitizer.
        variables = {"LD_PRELOAD": library, "ASAN_OPTIONS": "detect_leaks=0", "PYTHONMALLOC": "malloc"}
        command = [sys.executable, __file__, str(first), str(seeds), module]
        return subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)


def _run_seeds(first, seeds, path):
    spec = importlib.util.spec_from_file_location("_compiled", path)
    compiled = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(compiled)
    for seed in range(first, first + seeds):
        print(f"seed {seed}", flush=True)  # a sanitizer ends the process at once
        run_seed(compiled, seed)
    print(f"{seeds} seeds from {first} on passed")


if __name__ == "__main__":
    if len(sys.argv) == 4:
        _run_seeds(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3])
    else:
        done = fuzz(int(sys.argv[1]), int(sys.argv[2]))
        print(done.stderr, *done.stdout.splitlines()[-1:], sep="")
        sys.exit(done.returncode)
