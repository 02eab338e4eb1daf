"""A node whose wall clock only the test moves, as a program: `python stopped_clock.py CLOCK PROPERTIES`.

The file CLOCK has the time in milliseconds, as eight bytes.
"""

import mmap
import sys
import time
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path


def main(clock_file, properties):
    with Path(clock_file).open("rb") as file:
        clock = memoryview(mmap.mmap(file.fileno(), 8, access=mmap.ACCESS_READ)).cast("q")
    time.time_ns = lambda: clock[0] * 1_000_000
    if find_spec("barnabas.compiled"):  # 0.5 lacks it
        import_module("barnabas.compiled").enable()
    from barnabas.local.node import run_node  # only now, because a module may keep the function

    # In a slow run, records would grow old on one node before the others, and its fetches would end with whole batches.
    import_module("barnabas.broker.cleanup.housekeeping")._RELEASE_INTERVAL = 1e6
    return run_node(None, Path(properties), [])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
