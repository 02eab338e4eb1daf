"""The metrics that `statistics()` returns. Counts start when a client is made, and only grow. Times are in seconds."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Latency:
    """The time from sending a request to its response, for the `count` requests of one API that got a response."""

    count: int
    total: float
    longest: float

    @property
    def mean(self) -> float:
        """The average."""
        return self.total / self.count


@dataclass(frozen=True, slots=True)
class BrokerStatistics:
    """The traffic with one address, over all connections."""

    node_id: int | None
    """None for a bootstrap address that no broker advertises."""
    connections: int
    """The connections that are open now."""
    connections_opened: int
    connection_errors: int
    """Connections that could not be made, or that broke."""
    requests: int
    requests_in_flight: int
    """The requests that wait for a response now."""
    requests_failed: int
    """Requests whose connection broke before the response."""
    timeouts: int
    """Connections that the client closed because a request took too long."""
    bytes_sent: int
    bytes_received: int
    throttled: float
    """The time for which the broker has asked the client to pause, because of a quota."""
    latency: dict[str, Latency]
    """By API, such as "PRODUCE". The time of a fetch includes its wait for records."""


@dataclass(frozen=True, slots=True)
class Statistics:
    """The figures of any client. Clients that share a `Cluster` also share these."""

    brokers: dict[str, BrokerStatistics]
    """By host:port."""


@dataclass(frozen=True, slots=True)
class ProducerStatistics(Statistics):
    """The figures of a producer."""

    records_sent: int
    """Records that were acknowledged."""
    records_failed: int
    records_retried: int
    """A record counts each time that it is sent again."""
    batches_sent: int
    """Batches that were acknowledged."""
    batch_bytes_sent: int
    """Their size after compression."""
    batches_split: int
    """Batches that a broker refused as a whole, and that went on in pieces."""
    buffered_records: int
    """The records that have no result yet."""
    buffered_bytes: int
    """Their share of `buffer_memory`."""
    buffer_wait: float
    """The time that calls have waited because `buffer_memory` was full."""


@dataclass(frozen=True, slots=True)
class PartitionStatistics:
    """An assigned partition. The log's offsets are from the last fetch, and None before the first one."""

    position: int | None
    """The offset of the next record. None while it is being looked up."""
    log_start_offset: int | None
    high_watermark: int | None
    last_stable_offset: int | None
    lag: int | None
    """The offsets from the position to the last stable offset, or with "read_uncommitted" to the high watermark."""
    paused: bool


@dataclass(frozen=True, slots=True)
class ConsumerStatistics(Statistics):
    """The figures of a consumer."""

    records_fetched: int
    """The records in fetched batches, without control records and aborted ones."""
    bytes_fetched: int
    fetch_retries: int
    """How often a partition had to be tried again."""
    buffered_bytes: int
    """The bytes that were fetched ahead."""
    rebalances: int
    """The rebalances in which this consumer got partitions, or gave some up."""
    partitions_lost: int
    """Partitions that it lost without the chance to commit."""
    commits: int
    """Commits that succeeded, automatic ones too. Those in a producer's transaction do not count."""
    commits_failed: int
    partitions: dict[tuple[str, int], PartitionStatistics]
    records_given_up: int = 0
    """The records that `run` and `handle` have written to their dead-letter topic."""
    offsets_missed: int = 0
    """The offsets that were passed over because the next record was deleted before the consumer read it."""

    @property
    def lag(self) -> int:
        """The sum of the partitions' lags that are known."""
        return sum(partition.lag or 0 for partition in self.partitions.values())


@dataclass(frozen=True, slots=True)
class ShareConsumerStatistics(Statistics):
    """The figures of a share consumer."""

    records_buffered: int
    """The records that wait for you now."""
    records_in_progress: int
    """The records that you have now, which are locked and have no outcome."""
    records_acquired: int
    records_acknowledged: int
    records_released: int
    records_rejected: int
    acknowledgements_failed: int
    """Outcomes, of any of those three kinds, that no broker confirmed."""
    records_returned_unseen: int
    """Records that were given back or lost before you took them."""
    records_waiting: int = 0
    """The records in progress that wait for their next attempt in `run`."""
    records_given_up: int = 0
    """The records that `run` has stopped trying: after their last attempt, or without `retry` their last delivery."""
