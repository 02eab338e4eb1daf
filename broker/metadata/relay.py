"""Gets the metadata log from other brokers while this broker cannot reach any controller.

If a broker loses the controllers but not its clients, it does not learn that it was fenced and that other brokers lead.
But if the quorum itself is down, the broker must go on serving, because no one else leads. To find out which is the
case, it asks the other brokers for newer committed metadata. If there is no newer metadata, nothing was decided, and
the broker carries on. Otherwise it applies the metadata as if a controller had sent it: it follows the new leaders, and
sends its clients to them.

If the other brokers do not respond either, this broker cannot know whether it is cut off or they are down. Once its
session must have expired, it lists these brokers as `unreachable`. If one of them is in a partition's ISR, the
partition refuses records with acks=all, which it could not acknowledge anyway, and clients look elsewhere
(`Partition.doubt`). All other partitions go on. Clients usually ask a broker that they are connected to for the new
leader, which would be this broker. So it answers that request once per connection, and closes the connection when the
request is repeated. Then the client asks another broker.

Committed metadata stays committed, so any broker can pass it on. It is not written to this broker's own metadata log.
When a controller responds again, that log continues where it ended, and `MetadataLoader` skips the batches that it
already has.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.channels.peer_channels import PeerChannels, PeerUnavailable
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.types import METADATA_TOPIC_UUID
from barnabas.runtime.logging import get_logger
from barnabas.server.quorum.committed_batch import committed_batch
from barnabas.server.quorum.driver import Quorum
from barnabas.server.quorum.metadata_log import whole_batches

if TYPE_CHECKING:
    from barnabas.broker.channels.controller_channel import NodeAddress
    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.broker.metadata.loader import MetadataLoader
    from barnabas.net.transport import Network
    from barnabas.server.requests.connection import Connection
    from barnabas.server.requests.dispatch import Request
    from barnabas.storage.disk.disk import LogSlice

log = get_logger(__name__)

_PEER_SECONDS: Final = 2.0
"""Seconds that another broker has for its response."""
_ASK_SECONDS: Final = 0.5
_FAILURES: Final = 2
"""A broker counts as unreachable after this many failures in a row."""
_AT_ONCE: Final = 3
"""The number of brokers that are asked each time, because some of them may be cut off as well."""
_BYTES: Final = 1024 * 1024


class MetadataRelay:
    def __init__(
        self,
        broker_id: int,
        cache: MetadataCache,
        loader: MetadataLoader,
        hears_controller: Callable[[], bool],
        network: Network,
        nursery: trio.Nursery,
        address_of: Callable[[int], NodeAddress | None],
        *,
        session_timeout: float,
        on_unreachable: Callable[[frozenset[int]], None],
        lost_peers: Callable[[], frozenset[int]] = frozenset,
    ) -> None:
        """`network`, `nursery` and `address_of` are those of `PeerChannels`. `session_timeout` is in seconds.

        `on_unreachable` is called repeatedly while there are unreachable brokers, and once more when there are none.
        `lost_peers` returns the replication peers if all of them are silent. Then this broker is fenced early.
        """
        self.unreachable: frozenset[int] = frozenset()
        """Brokers that do not respond, once this broker has not heard from a controller for a whole session."""
        self._broker_id = broker_id
        self._cache = cache
        self._loader = loader
        self._peers = PeerChannels(
            network,
            nursery,
            address_of,
            client_id=f"broker-{broker_id}-metadata",
            request_timeout=_PEER_SECONDS,
            connect_timeout=_PEER_SECONDS,
        )
        self._hears_controller = hears_controller
        self._session_timeout = session_timeout
        self._on_unreachable = on_unreachable
        self._lost_peers = lost_peers
        self._asked = 0
        self._refused_once: set[tuple[Connection, int]] = set()
        """Questions that were answered once while brokers were unreachable: the client's connection, and the API."""
        self._failures: Counter[int] = Counter()
        """The number of failures in a row of each broker."""

    def turns_away(self, request: Request) -> bool:
        """Whether this broker cannot answer the client's request for leaders or coordinators, and has closed the
        connection.
        """
        if not self.unreachable or self._hears_controller():
            return False
        connection, question = request.connection, (request.connection, request.header.api_key)
        if question in self._refused_once:
            request.close("this broker is cut off, and others may know more")
            return True
        self._refused_once.add(question)
        connection.on_close(lambda _: self._refused_once.discard(question))
        return False

    @property
    def hears_controller(self) -> bool:
        """Whether this broker hears a controller, so that it need not ask other brokers."""
        return self._hears_controller()

    @property
    def is_left_alone(self) -> bool:
        """Whether no controller responds, but other brokers report that this one is fenced. Then they serve clients
        better.
        """
        cluster = self._cache.image.cluster
        is_fenced = not cluster.is_active(self._broker_id)
        return is_fenced and not self._hears_controller() and next(cluster.unfenced(), None) is not None

    async def run(self) -> None:
        """Ask other brokers whenever no controller responds, for ever."""
        silent_since = trio.current_time()
        while True:
            await trio.sleep(_ASK_SECONDS)
            if self._hears_controller():
                silent_since = trio.current_time()
                self._failures.clear()
                self._tell(frozenset())
                continue
            if lost := self._lost_peers():
                self._tell(self.unreachable | lost)
            async with trio.open_nursery() as nursery:
                for broker_id in self._next_ones():
                    nursery.start_soon(self._ask, broker_id)
            is_over = trio.current_time() - silent_since >= self._session_timeout
            failed = (each for each, count in self._failures.items() if is_over and count >= _FAILURES)
            self._tell(self._lost_peers().union(failed))

    def _tell(self, unreachable: frozenset[int]) -> None:
        if unreachable != self.unreachable:
            log.warning("neither controllers nor these brokers answer", brokers=sorted(unreachable))
        if unreachable or self.unreachable:
            self.unreachable = unreachable
            if not unreachable:
                self._refused_once.clear()
            self._on_unreachable(unreachable)

    def _next_ones(self) -> list[int]:
        others = sorted(broker_id for broker_id in self._cache.image.cluster.brokers if broker_id != self._broker_id)
        start = self._asked % max(len(others), 1)
        self._asked += _AT_ONCE
        return (others[start:] + others[:start])[:_AT_ONCE]

    async def _ask(self, broker_id: int) -> None:
        """Apply all of that broker's committed metadata that is new here."""
        cache = self._cache
        before = cache.image.offset
        try:
            while await self._ask_once(broker_id):
                pass
        except PeerUnavailable:
            self._failures[broker_id] += 1
            return
        del self._failures[broker_id]
        if cache.image.offset > before:
            log.warning(
                "no controller answers: got newer metadata from another broker",
                broker=broker_id,
                before=before,
                offset=cache.image.offset,
            )

    async def _ask_once(self, broker_id: int) -> bool:
        """Returns whether there was something new."""
        image = self._cache.image
        response = await self._peers.request(broker_id, _request(self._broker_id, image.offset + 1, image.epoch))
        assert isinstance(response, FetchResponse)
        if response.error_code or not response.responses or not response.responses[0].partitions:
            return False
        part = response.responses[0].partitions[0]
        if part.error_code or not part.records:
            return False
        batches = [committed_batch(batch) for batch in whole_batches(part.records, part.high_watermark)]
        if not batches or batches[0].base_offset > self._cache.image.offset + 1:
            return False
        self._loader.committed(batches)
        return True


def _request(broker_id: int, offset: int, last_epoch: int) -> FetchRequest:
    partition = FetchRequest.FetchPartition(
        fetch_offset=offset, last_fetched_epoch=last_epoch, partition_max_bytes=_BYTES
    )
    return FetchRequest(
        replica_state=FetchRequest.ReplicaState(replica_id=broker_id),
        max_wait_ms=0,
        max_bytes=_BYTES,
        session_epoch=-1,
        topics=[FetchRequest.FetchTopic(topic_id=METADATA_TOPIC_UUID, partitions=[partition])],
    )


class MetadataLogReader:
    """The other side: sends committed metadata to brokers that ask for newer records."""

    def __init__(self, quorum: Quorum, inter_broker_listener: str) -> None:
        self._quorum = quorum
        self._listener = inter_broker_listener

    def handle(self, request: Request[FetchRequest]) -> bool:
        """Answer a Fetch of the metadata log. Returns False for a client, for which there is no such topic."""
        body, quorum = request.body, self._quorum
        if body.replica_state.replica_id < 0 or request.connection.listener != self._listener:
            return False
        data = FetchResponse.PartitionData(high_watermark=quorum.high_watermark or 0, records=memoryview(b""))

        def send(records: LogSlice | memoryview | None) -> None:
            if records is not None:
                data.records = records  # type: ignore[assignment]  # any part will do
            topic = FetchResponse.FetchableTopicResponse(topic_id=METADATA_TOPIC_UUID, partitions=[data])
            request.reply(FetchResponse(responses=[topic]))

        if partitions := body.topics[0].partitions:
            quorum.send_committed(partitions[0].fetch_offset, partitions[0].last_fetched_epoch, _BYTES, send)
        else:
            send(None)
        return True
