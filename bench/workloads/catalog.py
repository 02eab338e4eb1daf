"""The loads, in the order in which they run. The first one warms most of a JVM's code for the others."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Literal

from bench.workloads import clients, java_clients


@dataclass(frozen=True, slots=True)
class Load:
    """`name` is for the command line, and `title` for tables. `client` takes the bootstrap servers."""

    name: str
    title: str
    unit: str
    client: Callable[[str], clients.Client]
    small: bool = False
    """Whether its requests are small. Only such loads run on the limit, too."""
    replicated: bool = False
    """Whether it also runs on three nodes by default."""
    paced: bool = False
    """Whether the client or a timer sets the rate, which then says nothing about the server."""
    bulk: bool = False
    """Whether it writes so much that its topic must be replaced between turns."""
    partitions: int = clients.PARTITIONS
    records: Literal["new", "old"] | None = None
    """What it reads again and again. Barnabas checks old records before it sends them."""

    @property
    def cost_unit(self) -> str:
        return "s a GB" if self.unit == "GB" else f"µs a {self.unit}"

    @property
    def cost_scale(self) -> float:
        """Turns seconds into `cost_unit`."""
        return 1.0 if self.unit == "GB" else 1e6


def stream(size: int, window: int, **settings: object) -> Callable[[str], clients.Client]:
    """A producer at full speed. The settings are librdkafka's, with underscores for dots."""
    dotted = {name.replace("_", "."): value for name, value in settings.items()}
    return partial(clients.Stream, size=size, window=window, settings=dotted)


def java(name: str, title: str, unit: str, *, records: int, consumers: int = 0, replicated: bool = False) -> Load:
    client = partial(java_clients.Rounds, records=records, consumers=consumers)
    partitions = java_clients.PARTITIONS
    return Load(name, title, unit, client, replicated=replicated, bulk=records > partitions, partitions=partitions)


COMPACTION = Load(
    "compaction",
    "compaction, records of 200 B",
    "GB",
    partial(clients.Updates, size=200, keys=50_000, times=8),
    paced=True,
)
MANY_PARTITIONS = Load(
    "many-partitions", "100 B to 1,000 partitions", "record", stream(100, 4000, linger_ms=5), partitions=1000
)
_BACKLOG = partial(clients.Backlog, size=1024, count=200_000)
_SINGLES = partial(clients.Backlog, size=clients.SMALL, count=100_000, single=True)
_LIBRDKAFKA = (
    Load(
        "pipelined",
        "one record a request, pipelined",
        "request",
        stream(100, 400, linger_ms=0, batch_num_messages=1),
        small=True,
        replicated=True,
    ),
    Load("one-at-a-time", "one record at a time", "request", clients.OneAtATime, small=True, replicated=True),
    Load(
        "many-producers",
        "100 producers, 20 records a second each",
        "request",
        partial(clients.ManyProducers, producers=100, rate=2000),
        small=True,
        paced=True,
    ),
    Load(
        "100b",
        "100 B, idempotent, batches of 16 KB",
        "record",
        stream(100, 20_000, enable_idempotence=True, linger_ms=5, batch_size=1 << 14),
        replicated=True,
        bulk=True,
    ),
    Load(
        "1kb",
        "1 KB, batches of 128 KB",
        "record",
        stream(1024, 10_000, linger_ms=5, batch_size=1 << 17),
        replicated=True,
        bulk=True,
    ),
    Load(
        "1kb-lz4",
        "1 KB, lz4",
        "record",
        stream(1024, 10_000, linger_ms=5, batch_size=1 << 17, compression_type="lz4"),
        bulk=True,
    ),
    Load(
        "small-fetches",
        "fetches of one record, 8 consumers",
        "fetch",
        partial(clients.Tail, consumers=8),
        small=True,
    ),
    Load("consume", "consume 1 KB", "record", _BACKLOG, records="new"),
    Load("commits", "offset commits, 8 groups", "request", partial(clients.Commits, groups=8), small=True),
    COMPACTION,
)
_JAVA = (
    java("java-small", "Java: one record for each of 12 partitions", "record", records=12, replicated=True),
    java("java-batches", "Java: 100 records for each of 12 partitions", "record", records=1200),
    java("java-fetches", "Java: fetches of one record, 8 sessions of 12 partitions", "fetch", records=1, consumers=8),
)
_REPLAY = (
    Load("consume-single", "consume batches of one record", "record", _SINGLES, paced=True, records="new"),
    Load("consume-old-single", "consume old batches of one record", "record", _SINGLES, paced=True, records="old"),
    Load("consume-old", "consume 1 KB, old records", "record", _BACKLOG, records="old"),
)
"""They come last, because a restart makes their records old."""
LOADS = {load.name: load for load in (*_LIBRDKAFKA, *_JAVA, MANY_PARTITIONS, *_REPLAY)}
REPLAY_LOADS = tuple(load.name for load in _REPLAY)
LIBRDKAFKA_LOADS = tuple(load.name for load in _LIBRDKAFKA)
JAVA_LOADS = tuple(load.name for load in _JAVA)
