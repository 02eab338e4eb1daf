"""The parts of a graph."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Literal

import msgspec

from barnabas.streams.serdes import Serde
from barnabas.streams.state import Backend, CacheBudget, KeyValueStore, SessionStore, Store, VersionedStore, WindowStore
from barnabas.streams.steps.step import Context, Step


class StoreSpec(msgspec.Struct, frozen=True):
    """A store that a node needs. Times are in ms."""

    name: str
    kind: Literal["key_value", "versioned", "window", "session"]
    key: Serde[Any]
    value: Serde[Any]
    holds: str = ""
    """What the contents mean, such as "sum in tumbling windows of 60 s". An edit may not change it."""
    retention: int | None = None
    """How far behind its newest timestamp a window, session or versioned store keeps entries."""
    window_size: int | None = None
    duplicates: bool = False
    """Whether a window store keeps every value that is put for one key and time."""
    indexed: bool = True
    """Whether a window store can find one key's windows without looking into every window."""
    in_memory: bool | None = None
    """None leaves it to the application's option."""
    is_paced: bool = False
    """Whether its step says when entries may expire. The topology sets this."""
    has_none: bool = False
    """Whether None can be a key."""

    def open(self, backend: Backend | None = None, budget: CacheBudget | None = None) -> Store[Any, Any]:
        """One partition of the store. Without a backend it lives in memory."""
        common = self.name, self.key, self.value, backend, budget
        match self.kind:
            case "key_value":
                return KeyValueStore(*common)
            case "versioned":
                return VersionedStore(*common, history_ms=self.retention or 0)
            case "window":
                return WindowStore(
                    *common,
                    retention_ms=self.retention,
                    duplicates=self.duplicates,
                    indexed=self.indexed,
                    is_paced=self.is_paced,
                )
            case "session":
                return SessionStore(*common, retention_ms=self.retention, is_paced=self.is_paced)


class Source(msgspec.Struct, frozen=True):
    """A topic that is read."""

    topic: str
    key: Serde[Any]
    value: Serde[Any]
    timestamp: Callable[[Any], Any] | None = None
    """Finds the event time in a value. None takes the record's timestamp."""
    is_table: bool = False
    """Of two records with one timestamp, a table's goes first."""
    is_global: bool = False
    is_timestamp_in_key: bool = False
    """Whether `timestamp` gets the key instead of the value."""
    is_derived: bool = False
    """Whether the tasks of another application write it, or have written it."""
    written_by: tuple[str, ...] = ()
    """Those applications, if the user has named them."""
    window_bytes: int = 0
    """The size of the window at the end of each key, which a partitioner may leave out."""
    keeps_keys: bool = False
    """Whether all records of one key have come the same way."""
    has_held_results: bool = False
    """Whether a step of another application may hold its records back."""
    is_gathered: bool = False
    """Whether it has a table's records from partitions that may share keys."""
    is_shuffled: bool = False
    """Whether several tasks are known to write one key, so that its last record need not be its newest."""
    is_loaded_first: bool = False
    """Whether it is a table that is read to its end before a stream looks it up."""

    @property
    def has_keys_in_order(self) -> bool:
        """Whether no record has overtaken another of its key."""
        return (self.is_table and not self.is_gathered and not self.is_shuffled) or self.keeps_keys


class Sink(msgspec.Struct, frozen=True):
    """A topic that is written."""

    topic: str
    key: Serde[Any]
    value: Serde[Any]
    partition: Callable[[Any, Any, int], int] | None = None
    """Chooses the partition from the key, the value and the number of partitions. None hashes the key's bytes."""
    partitions_bytes: bool = False
    """Whether `partition` gets the key and the value as they are written."""
    keeps_versions: bool = False
    """Whether it is a table in which a stream of another application looks up the row of its time."""
    is_rekeyed: bool = False
    """Whether several of its tasks may write one key."""
    gathers_none: bool = False
    """Whether all records without a key go to the first partition. A producer would spread them."""


class Routing(msgspec.Struct, frozen=True):
    """Topics that are written, and that a function chooses for each record."""

    choose: Callable[[Any, Any], str]
    """From the key and the value."""
    key: Serde[Any]
    value: Serde[Any]

    def sink(self, topic: str) -> Sink:
        """One of the topics."""
        return Sink(topic, self.key.for_topic(topic, is_key=True), self.value.for_topic(topic, is_key=False))


class Node(msgspec.Struct, eq=False):
    """A place in the graph. It is a source, a sink, or a step. A node that is none of them passes records on."""

    name: str
    kind: str
    parents: tuple[Node, ...] = ()
    outlet: str = ""
    """The outlet of its parents that it listens to."""
    make: Callable[[Context], Step] | None = None
    source: Source | None = None
    sink: Sink | None = None
    writes: tuple[str, ...] = ()
    """The stores that it changes."""
    reads: tuple[str, ...] = ()
    """The stores that it only reads."""
    follows_stream_time: bool = False
    """Whether it needs the task's stream time after each record. The task then takes records one by one."""
    routing: Routing | None = None
    needs_order: Literal["", "key", "time"] = ""
    """Whether its results depend on the order of each key's records, or of all records."""
    holds_back: bool = False
    """Whether it keeps results until a later time. An aggregate does if it has the outlet `FINAL`."""
    retracts: bool = False
    """Whether its records take back earlier ones."""
    has_windows: bool = False
    """Whether its step is a `WindowedStep`."""
    is_retiming: bool = False
    """Whether it gives records other timestamps."""
    silence: float | None = None
    """The seconds without a record, after which the clock closes its windows."""
    repeated: Callable[..., object] | None = None
    """The user's function, if it also runs on the value that a table's update replaces."""
    keying: Callable[..., object] | None = None
    """The user's function, if it gives a stream's records new keys."""
    none_keys: Literal["", "gathered", "spread"] = ""
    """If None is a key to its step: whether such records are in one partition, or wherever producers put them."""

    @property
    def stores(self) -> tuple[str, ...]:
        """All the stores that it uses."""
        return self.writes + self.reads

    def __repr__(self) -> str:
        return f"<{self.kind} {self.name}>"
