"""A cluster that a benchmark begins with."""

from __future__ import annotations

import contextlib
import statistics
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping

from bench import loads
from bench.clusters import NOTHING, Start, System

Results = dict[str, float]

FIRST_RECORD = "start until the first acked record, s"
_starts: defaultdict[str, list[float]] = defaultdict(list)


@contextlib.contextmanager
def ready(start: Start, results: Results, brokers: int = 3, settings: Mapping[str, str] = NOTHING) -> Iterator[System]:
    """A cluster in which a record has been acknowledged. The results get the median of all starts of this system."""
    with start(brokers, settings) as system:
        loads.one_record(system.bootstrap, "first")
        _starts[system.name].append(time.monotonic() - system.began)
        results[FIRST_RECORD] = statistics.median(_starts[system.name])
        yield system
