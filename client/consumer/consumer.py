"""The consumer: `Consumer(bootstrap, group="g", topics=["t"])`, or `assign` to choose partitions yourself, and then
`async for record in consumer`.

This file has its settings, and opens and closes it. Each of its base classes has the methods for one job.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable
from contextlib import AsyncExitStack
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Literal, Self, Unpack

import trio

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.background import Background
from barnabas.client.callers import signals
from barnabas.client.cluster import Bootstrap, Cluster
from barnabas.client.consumer.committing import Committing
from barnabas.client.consumer.current_batch import BatchInHand, warn_of_doubt
from barnabas.client.consumer.fetch_task import FetchConfig, FetchTask
from barnabas.client.consumer.fetcher import Fetching, FetchingConfig, OffsetReset
from barnabas.client.consumer.handled import Handled
from barnabas.client.consumer.health import HealthCheck
from barnabas.client.consumer.in_columns import InColumns
from barnabas.client.consumer.positioning import Positioning
from barnabas.client.consumer.subscribing import Subscribing, Topics
from barnabas.client.deserializer import AnyDeserializer, Deserializer
from barnabas.client.errors import ConfigurationError, RecordsDropped
from barnabas.client.positions import K, Place, V
from barnabas.client.security import SecuritySettings, check_not_beside_cluster
from barnabas.client.settings import settings_of
from barnabas.client.tracing import spans_for
from barnabas.client.wrong_loop import TrioClient

if TYPE_CHECKING:
    from barnabas.client.consumer.group_membership import GroupProtocol, Membership, RebalanceCallback
    from barnabas.client.groups.assignor import Assignor
_AFTER_ERROR: Final = 1.0
"""Seconds to wait for producers when the program is stopping. Their own wait is still to come."""
_WAIT_AT_REST: Final = 5.0
_NO_TOPIC: Final = re.compile("(?!)")
"""Matches nothing. With `topics=[]` a consumer is a member that can commit, while `subscribe([])` leaves the group."""


@checked_arguments
class Consumer(
    TrioClient,
    Subscribing[K, V],
    Positioning[K, V],
    Committing[K, V],
    Handled[K, V],
    InColumns[K, V],
):
    """Reads the partitions that its group assigns, or those that you choose with `assign`. Open it with `async with`.
    Several tasks may read at once. Each gets other records, and no commit passes one that is unfinished.

    The consumer fetches up to `max_buffered` bytes ahead. If a partition fails, the iteration first returns the records
    before the failure and then raises a ClientError. You can go on reading the other partitions.
    """

    @settings_of("Consumer")
    def __init__(
        self,
        bootstrap: Bootstrap | Cluster,
        *,
        topics: Topics | None = None,
        group: str | None = None,
        group_protocol: GroupProtocol = "classic",
        group_instance_id: str | None = None,
        group_remote_assignor: str | None = None,
        partition_assignment_strategy: Iterable[str | Assignor] = ("range", "cooperative-sticky"),
        session_timeout: float = 45.0,
        heartbeat_interval: float = 3.0,
        max_poll_interval: float = 300.0,
        enable_auto_commit: bool = True,
        auto_commit_interval: float = 5.0,
        on_assigned: RebalanceCallback | None = None,
        on_revoked: RebalanceCallback | None = None,
        on_lost: RebalanceCallback | None = None,
        auto_offset_reset: OffsetReset = "latest",
        isolation_level: Literal["read_uncommitted", "read_committed"] = "read_uncommitted",
        key_deserializer: AnyDeserializer[K] | None = None,
        value_deserializer: AnyDeserializer[V] | None = None,
        fetch_min_bytes: int = 1,
        fetch_max_wait: float = 0.5,
        fetch_max_bytes: int = 8 * 1024 * 1024,
        max_partition_fetch_bytes: int = 1024 * 1024,
        max_buffered: int = 8 * 1024 * 1024,
        check_crcs: bool = True,
        request_timeout: float = 30.0,
        client_rack: str = "",
        client_id: str = "barnabas-consumer",
        tracing: bool | None = None,
        **security: Unpack[SecuritySettings],
    ) -> None:
        """Args, named as Kafka's settings; times in seconds, sizes in bytes:

        bootstrap: host:port, or several in a list or with commas; or an open Cluster, which stays open.
        group: the group's name. With `topics` the group's members share the partitions. Without `topics` you can
            `subscribe` later, or choose partitions with `assign`. The group then only keeps your commits.
        topics: names, or a compiled pattern that must match whole names. Topics that are created later count too.
        group_protocol: "classic", or "consumer": the protocol of KIP-848, in which the brokers assign partitions.
        group_instance_id: makes this a static member, which keeps its partitions while it restarts (KIP-345).
        group_remote_assignor: for the "consumer" protocol: "uniform" or "range", by default the broker's choice.
        partition_assignment_strategy: for the "classic" protocol, best first: range, roundrobin, sticky,
            cooperative-sticky, or your own Assignor. If all are cooperative, you keep reading during a rebalance.
        session_timeout, heartbeat_interval: for the "classic" protocol. With the other one the brokers decide.
        max_poll_interval: if you take longer to ask for the next record, the consumer leaves the group and others take
            its partitions. It rejoins when you ask again. A rebalance waits for you just as long.
        enable_auto_commit, auto_commit_interval: whether finished records are committed for you, and how often.
        on_assigned, on_revoked, on_lost: functions that get partitions, plain or async. Called before the first record,
            after the last one (you can still commit), and when others may already have the partitions (`on_revoked` is
            the default for `on_lost`).
        auto_offset_reset: where to start without a committed offset, or when the offset is no longer in the log:
            "earliest", "latest", or "none" to raise an error. With "latest", a partition that was added after the
            group's first start is still read from its beginning.
        key_deserializer, value_deserializer: functions that turn bytes or None into keys and values. If one fails, the
            iteration raises UndecodableRecord, which has the record. Iterate again to continue after it.
        isolation_level: "read_committed" leaves out records of open and aborted transactions.
        fetch_min_bytes, fetch_max_wait: a broker answers when it has this many bytes, or after this time.
        fetch_max_bytes, max_partition_fetch_bytes: the most in one answer, and for one partition in it. A single larger
            batch is still sent.
        max_buffered: bytes to fetch ahead. If one topic's backlog fills them, the other topics get as many again.
        check_crcs: whether the checksum of each batch is verified.
        request_timeout: how long a broker has for an answer.
        client_rack: where this consumer runs. Leaders may then name a closer replica to read from (KIP-392).
        tracing: whether `traced` makes OpenTelemetry spans. By default it does if the program has set a tracer provider
            when it opens the consumer.
        security: TLS and SASL, see SecuritySettings.
        """
        self._stack: Final = AsyncExitStack()
        self._owned: Final = not isinstance(bootstrap, Cluster)
        if not isinstance(bootstrap, Cluster):
            bootstrap = Cluster(bootstrap, client_id=client_id, request_timeout=request_timeout, **security)
        else:
            check_not_beside_cluster(security)
        self.cluster = bootstrap
        if auto_offset_reset not in ("earliest", "latest", "none"):
            raise ConfigurationError(f'auto_offset_reset={auto_offset_reset!r}; it is "earliest", "latest" or "none"')
        if isolation_level not in ("read_uncommitted", "read_committed"):
            raise ConfigurationError(f'isolation_level={isolation_level!r}; "read_uncommitted" or "read_committed"')
        if not 0 <= fetch_max_wait < self.cluster.request_timeout:
            raise ConfigurationError(f"fetch_max_wait={fetch_max_wait:g}; it must be from 0 to below request_timeout")
        self._offset_reset = auto_offset_reset
        self._task = trio.lowlevel.current_task
        self._last_read = None, None
        self._was_opened = False
        self._handled_at_open: BaseException | None = None
        self._commits_at_close = group is not None
        self._commits_by_itself: Final = group is not None and enable_auto_commit
        self._find_spans: Final = partial(spans_for, tracing, self.cluster.client_id, group)
        self._warns_of_auto_commit = enable_auto_commit and group is not None
        self._read_committed = isolation_level == "read_committed"
        self._fetching = Fetching(FetchingConfig(auto_offset_reset, max_buffered, check_crcs), self.cluster.rng.random)
        fetch = FetchConfig(
            reset_to=auto_offset_reset,
            min_bytes=fetch_min_bytes,
            max_wait_ms=int(fetch_max_wait * 1000),
            max_bytes=fetch_max_bytes,
            max_partition_bytes=max_partition_fetch_bytes,
            read_committed=self._read_committed,
            rack=client_rack,
        )
        self._fetch_task = FetchTask(fetch, self.cluster, self._fetching, self._something_arrived)
        self._reading = BatchInHand(
            self._fetching,
            Deserializer(key_deserializer, value_deserializer),
            self._user_came_back,
            self._fetch_task.wake,
        )
        self._membership = (
            None
            if group is None
            else self._make_membership(
                group=group,
                protocol=group_protocol,
                assignors=tuple(partition_assignment_strategy),
                remote_assignor=group_remote_assignor,
                instance_id=group_instance_id,
                session_timeout=session_timeout,
                heartbeat_interval=heartbeat_interval,
                max_poll_interval=max_poll_interval,
                auto_commit=enable_auto_commit,
                auto_commit_interval=auto_commit_interval,
                offset_reset=auto_offset_reset,
                read_committed=self._read_committed,
                rack=client_rack,
                on_assigned=on_assigned,
                on_revoked=on_revoked,
                on_lost=on_lost,
            )
        )
        self._health_check = HealthCheck(
            session_timeout=session_timeout,
            request_timeout=self.cluster.request_timeout,
            max_poll_interval=max_poll_interval,
        )
        if topics is not None:
            self.subscribe(topics or _NO_TOPIC)

    def _rest_when_idle(self) -> None:
        """Fetch seldom while no records come. A broker still answers at once when one does."""
        self._fetch_task.wait_at_rest = min(_WAIT_AT_REST, self.cluster.request_timeout / 4)

    def _report_resets(self, report: Callable[[Place, int, int], None]) -> None:
        """`report` gets an offset that is not in the log, and the one at which reading resumes."""
        self._fetch_task.on_reset = report

    def _has_its_share(self) -> bool:
        """Whether its group's rebalance is over. No callback says so if the consumer got no partition."""
        member = self._group().member
        return member is not None and member.settled

    def _release_records(self) -> None:
        """For a service that commits offsets of its own: a rebalance need not wait for the records that it has read."""
        self._reading.hands.keep_only(())

    def _stop_reading(self, error: BaseException | None) -> None:
        """The first step of closing. `error` may also be one that the caller is handling."""
        if self._reading.is_open:
            if error is None or error is self._handled_at_open:
                if self._reading.hands.close(self._caller()) and self._commits_by_itself:
                    warn_of_doubt()
            else:
                self._commits_at_close &= not RecordsDropped.is_reported_by(error)
            self._reading.close()

    def _make_membership(self, **settings: Any) -> Membership:
        from barnabas.client.consumer.group_membership import (  # noqa: PLC0415 - saves 20 ms at start
            GroupConfig,
            Membership,
        )

        config = GroupConfig(**settings)
        config.validate()
        age = self.cluster.metadata_max_age
        return Membership(config, self.cluster, self._fetching, self._reading, metadata_max_age=age)

    async def __aenter__(self) -> Self:
        if self._was_opened and self._membership is not None:
            raise ConfigurationError("a consumer with a group can be opened only once: create a new one")
        self._spans = self._find_spans()
        self._was_opened, self._handled_at_open = True, sys.exception()
        if self._owned:
            await self._stack.enter_async_context(self.cluster)
        nursery = await self._stack.enter_async_context(Background())
        nursery.start_soon(self._fetch_task.run, nursery)
        if self._membership is not None:
            nursery.start_soon(self._membership.run)
        self._health_clock = trio.lowlevel.current_clock().current_time
        nursery.start_soon(self._watch_health)
        self._reading.open()
        self._watch_caller()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        self._stop_reading(error or sys.exception())
        try:
            if self._membership is not None:
                patience = signals.GRACE if error is None else _AFTER_ERROR
                await self._membership.close(commits=self._commits_at_close, for_outputs=patience)
        finally:
            self._fetch_task.end_sessions()
            ended = await self._stack.__aexit__(kind, error, tb)
        return ended
