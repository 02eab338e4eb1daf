"""The objects of a backup, and their names. Pure. `docs/reference/backups.md` describes them for users.

    backup.json                          the catalog: the only object that says which points exist
    points/0000000007.json.gz            the manifest of the point that run 7 made
    points/0000000007.metadata.tar       its metadata backup, if it has one
    points/0000000008.progress.json.gz   what run 8 had saved when it stopped
    chunks/orders/0/0000000007-12.log    whole record batches, as the broker sent them

Later releases must read all of this. Add a field only with a default, and raise `FORMAT` for any other change.
"""

from __future__ import annotations

import gzip
import re
import zlib
from typing import Final, TypeVar

import msgspec
import xxhash
from msgspec import Struct
from msgspec.structs import replace

from barnabas.protocol import acls
from barnabas.protocol.types import Buffer

T = TypeVar("T")

FORMAT: Final = 1
CATALOG: Final = "backup.json"
POINTS: Final = "points"
CHUNKS: Final = "chunks"
_RUN_IN_NAME: Final = re.compile(r"(?:points|chunks/[^/]+/\d+)/(\d{10})[-.][^/]+")


class FormatError(ValueError):
    """An object is corrupt, or a later release wrote it."""


class Chunk(Struct, frozen=True, array_like=True):
    """An object with whole batches. It covers the offsets from `start` up to `end`, and compaction may leave gaps.

    Its first batch may begin before `start`, but only in a partition's first chunk.
    """

    start: int
    end: int
    run: int
    serial: int
    """Counts the chunks that its run wrote."""
    size: int
    checksum: str


class LastBatch(Struct, frozen=True, array_like=True):
    """Identifies the last saved batch, so that the next run can tell whether the log still has it."""

    base_offset: int
    last_offset: int
    leader_epoch: int
    producer_id: int
    records: int
    max_timestamp: int
    crc: int


class Partition(Struct, frozen=True, kw_only=True):
    """A log from its start offset up to `end`. Each chunk starts where the one before it ends.

    The first chunk may hold records before `start`, which the source has deleted. A transaction that has no marker
    before `end` was open, and a restore must abort it.
    """

    start: int
    end: int
    chunks: tuple[Chunk, ...] = ()
    last_batch: LastBatch | None = None
    as_of_ms: int = 0
    """When a run last reached the end of the log, or began to read it from its start."""
    full_copy_bytes: int = 0
    """The size of the partition after it was last read from its start. 0 while that is not finished."""

    @property
    def size(self) -> int:
        return sum(chunk.size for chunk in self.chunks)


class Topic(Struct, frozen=True, kw_only=True):
    """`partitions` are in the order of their numbers."""

    name: str
    id: str
    replication_factor: int
    configs: dict[str, str] = {}
    """The settings of the topic itself."""
    inherited_configs: dict[str, str] = {}
    """All other settings, with the values that the topic had from its brokers."""
    partitions: tuple[Partition, ...] = ()

    def config(self, name: str) -> str | None:
        """The value that was in effect."""
        return self.configs.get(name, self.inherited_configs.get(name))


class Offset(Struct, frozen=True, array_like=True):
    """A committed offset, or a share group's start offset. It is never beyond its partition's `end`."""

    topic: str
    partition: int
    offset: int
    metadata: str = ""
    finished: tuple[tuple[int, int], ...] = ()
    """The ranges after a start offset that the share group has finished, each as its first offset and its end."""


class Group(Struct, frozen=True, kw_only=True):
    """`type` is classic, consumer, streams or share. It is empty for a group that has only settings so far."""

    name: str
    type: str
    protocol_type: str = ""
    offsets: tuple[Offset, ...] = ()
    configs: dict[str, str] = {}


class Quota(Struct, frozen=True, kw_only=True):
    """The names are those of the client's `QuotaEntity`: an empty one is the default."""

    user: str | None = None
    client_id: str | None = None
    ip: str | None = None
    limits: dict[str, float] = {}


class Missing(Struct, frozen=True):
    """Something that the run could not save. `kind` is topic, group or cluster. The cluster's parts have names too."""

    kind: str
    name: str
    reason: str

    def __str__(self) -> str:
        return f"{self.name if self.kind == 'cluster' else f'{self.kind} {self.name}'}: {self.reason}"


class Attachment(Struct, frozen=True):
    """The size and checksum of a point's metadata backup."""

    size: int
    checksum: str


class Point(Struct, frozen=True, kw_only=True):
    """A manifest: all that a restore needs. It shows the cluster as it was between `started_ms` and `finished_ms`."""

    number: int
    """That of its run. Runs that made no point leave gaps."""
    cluster_id: str
    started_ms: int
    finished_ms: int
    topics: tuple[Topic, ...] = ()
    groups: tuple[Group, ...] = ()
    acls: tuple[acls.Acl, ...] = ()
    quotas: tuple[Quota, ...] = ()
    missing: tuple[Missing, ...] = ()
    metadata: Attachment | None = None
    inexact: str = ""
    """Why the point may not be one moment, as a clause. Empty if it has each transaction whole or not at all.

    `decode_point` also sets it for the points of release 0.6, which lack the field.
    """


class PointSummary(Struct, frozen=True, kw_only=True):
    """A point in the catalog. `size` counts all its chunks, and `added` the bytes that its own run wrote."""

    number: int
    cluster_id: str
    started_ms: int
    finished_ms: int
    host: str = ""
    topics: int = 0
    size: int = 0
    added: int = 0
    missing: int = 0
    has_metadata: bool = False
    is_inexact: bool = False
    """Release 0.6 has not noted this."""


class Lock(Struct, frozen=True):
    """The run that is under way. It raises `renewals` every few seconds."""

    host: str
    pid: int
    started_ms: int
    renewals: int = 0


class Catalog(Struct, frozen=True, kw_only=True):
    """Each change is a conditional write, so a run that has lost the lock can change nothing."""

    format: int = FORMAT
    last_run: int = 0
    lock: Lock | None = None
    progress: int | None = None
    """The run whose progress the next one continues. None: it continues the newest point."""
    points: tuple[PointSummary, ...] = ()
    """Oldest first."""


class _Versioned(Struct):
    format: int


class _Judged(Struct):
    inexact: str | None = None


def manifest_name(number: int) -> str:
    return f"{POINTS}/{number:010}.json.gz"


def progress_name(number: int) -> str:
    return f"{POINTS}/{number:010}.progress.json.gz"


def metadata_name(number: int) -> str:
    return f"{POINTS}/{number:010}.metadata.tar"


def chunk_name(topic: str, partition: int, chunk: Chunk) -> str:
    """A bucket hides names that start with a dot, so `=` stands for a topic's first dot."""
    folder = "=" + topic[1:] if topic.startswith(".") else topic
    return f"{CHUNKS}/{folder}/{partition}/{chunk.run:010}-{chunk.serial}.log"


def run_of(name: str) -> int | None:
    """The run that wrote this object. None if it is no point's object."""
    found = _RUN_IN_NAME.fullmatch(name)
    return int(found[1]) if found else None


def checksum(data: Buffer) -> str:
    return xxhash.xxh3_64_hexdigest(data)


def encode_catalog(catalog: Catalog) -> bytes:
    return msgspec.json.encode(catalog)


def decode_catalog(data: bytes) -> Catalog:
    """Raises FormatError."""
    if (found := _decode(data, _Versioned).format) != FORMAT:
        raise FormatError(f"it has format {found}, and this release of Barnabas reads format {FORMAT}: upgrade it")
    return _decode(data, Catalog)


def encode_point(point: Point) -> bytes:
    return gzip.compress(msgspec.json.encode(point), compresslevel=3, mtime=0)


def decode_point(data: bytes) -> Point:
    """Raises FormatError. gzip's own checksum covers the manifest."""
    try:
        text = gzip.decompress(data)
    except (OSError, EOFError, zlib.error) as error:
        raise FormatError(f"it is corrupt: {error}") from None
    point = _decode(text, Point)
    if _decode(text, _Judged).inexact is None and _may_have_met_a_commit(point):
        return replace(point, inexact="release 0.6 saved it while producers wrote, so it may have half a transaction")
    return point


def _may_have_met_a_commit(point: Point) -> bool:
    """Only a commit during its run made a point of 0.6 inexact. The manifest shows no more than each last batch."""
    batches = (each.last_batch for topic in point.topics for each in topic.partitions)
    return any(it is not None and it.producer_id >= 0 and it.max_timestamp >= point.started_ms for it in batches)


def _decode(text: bytes, kind: type[T]) -> T:
    try:
        return msgspec.json.decode(text, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise FormatError(f"it is corrupt: {error}") from None
