"""Notices that a service's topics have lost records while it was down.

A second topic, the witness, has their ids, ends and sums. A group's offsets could not serve: they follow a cut, go with
their topic, and expire.
"""

from __future__ import annotations

from typing import Final

import msgspec
import trio

from barnabas.client.admin.growing import ENOUGH_REPLICAS
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.leader_epochs import LastRead, ask_where_epochs_end
from barnabas.client.errors import BrokerError, ClientError, UnreadableRecords, successes
from barnabas.client.offsets import list_offsets
from barnabas.client.producer.producer import SyncedProducer
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger
from barnabas.service.access.brokers import granted_to
from barnabas.service.access.permissions import on_topic
from barnabas.service.live_records import LiveRecords
from barnabas.service.own_topics import witness_of
from barnabas.service.topic_log import Cursor, RecordsLost
from barnabas.service.topics import create_if_missing

log = get_logger(__name__)

_EVERY_SECONDS: Final = 10.0
_TIMEOUT: Final = 3.0
"""The most seconds by which the witness delays the response to a change."""


class _Extent(msgspec.Struct, frozen=True):
    """A missing topic has no ends. Old brokers have no ids."""

    topic_id: bytes
    ends: dict[int, int]
    epochs: dict[int, int] = {}
    """The leader epoch in which each end was seen. No later one begins before that end, unless the log was cut."""
    sums: dict[int, int] = {}
    """Of the `LiveRecords` before each end."""

    def loss_since(self, before: _Extent) -> str | None:
        if not self.ends:
            return "was deleted"
        if any(before.topic_id) and self.topic_id != before.topic_id:
            return "was deleted and created again"
        for number, end in before.ends.items():
            if (now := self.ends.get(number, 0)) < end:
                return f"ends at offset {now} in partition {number}, and had reached {end}"
        return None


class Guest(msgspec.Struct, frozen=True):
    """A part of a service whose topic may be in another cluster. It shares the witness of the topic `host`."""

    name: str
    cluster: Cluster
    host: str
    acceptance: str
    """How a person accepts its loss."""


class Witness:
    """It is named after the topic, unless that is a guest's. `risk` says what follows if a loss is accepted."""

    def __init__(
        self, cluster: Cluster, topic: str, *, offsets: str | None = None, risk: str = "", guest: Guest | None = None
    ) -> None:
        """`offsets`: a second topic, which stops the start only if it was deleted. Its sources can read again."""
        self._cluster, self._offsets, self._risk, self._guest = cluster, offsets, risk, guest
        self._topics: Final = [topic, offsets] if offsets else [topic]
        self._records: Final = LiveRecords(topic)
        self._watched: Final = guest.cluster if guest else cluster
        self._name: Final = witness_of(guest.host if guest else topic)
        self._known: Final[dict[str, _Extent]] = {}
        self._noting: Final = trio.Lock()
        self._is_allowed = False
        self._trouble = ""

    async def watch(self, task_status: trio.TaskStatus[None]) -> None:
        """Start it before a missing topic is created. The start raises RecordsLost and other ClientErrors."""
        await self._read()
        if self._offsets:
            await self._accept_older_offsets(self._offsets)
        news = await self._news() if self._is_allowed else None
        if news == {} and not self._known and not self._guest:
            log.info(
                "no saved state, as is normal on a first start; if the service has run before, restore its topics",
                topics=list(self._topics),
            )
        await self.record()
        task_status.started()
        while self._is_allowed:
            await trio.sleep(_EVERY_SECONDS)
            await self.record(self._cluster.request_timeout)

    async def accept(self) -> None:
        """Take the topics as they are now. Nobody may watch them meanwhile. Raises ClientError."""
        await self._read()
        if not self._is_allowed:
            return
        try:
            await self._news()
        except RecordsLost:
            log.warning("the loss of records is accepted", topics=list(self._topics))
            for topic in self._topics:
                await self._forget(topic)
        await self.record()

    async def _accept_older_offsets(self, topic: str) -> None:
        if known := self._known.get(topic):
            found, sign = await self._examine(topic)
            if sign and found.ends and found.topic_id == known.topic_id:
                log.error("offsets are lost, so sources may repeat records", topic=topic, reason=f"the topic {sign}")
                await self._forget(topic)

    async def _forget(self, topic: str) -> None:
        async with SyncedProducer[bytes, None](self._cluster, enable_idempotence=False) as producer:
            await producer.send(self._name, None, key=self._key(topic), partition=0)
        self._known.pop(topic, None)

    async def _read(self) -> None:
        await self._watched.refresh(self._topics)
        needed = {on_topic(each, self._name) for each in (AclOperation.READ, AclOperation.WRITE)}
        self._is_allowed = await granted_to(self._cluster, needed) == needed
        if not self._is_allowed:
            self._warn("the service needs CREATE, READ and WRITE on the checkpoint topic, and then a restart")
        elif (await _extent(self._cluster, self._name)).ends:
            try:
                await Cursor(self._name).read_to_end(self._cluster, self._learn, anew=True)
            except (UnreadableRecords, msgspec.DecodeError):
                raise UnreadableRecords(f"the topic {self._name} is corrupt. Delete it, and start again") from None

    async def record(self, seconds: float = _TIMEOUT) -> None:
        """Store the present ends. A failure is only logged: the records are committed, and `watch` tries again."""
        if not self._is_allowed:
            return
        try:
            with trio.fail_after(seconds):
                async with self._noting:
                    if news := await self._news():
                        await self._store(self._known | news)
            self._trouble = ""
        except (ClientError, trio.TooSlowError) as error:
            self._warn(str(error) or "the brokers do not answer")

    def _key(self, topic: str) -> bytes:
        return f"{self._watched.view.cluster_id}/{topic}{f'/{self._guest.name}' if self._guest else ''}".encode()

    def _learn(self, key: bytes | None, value: bytes | None) -> None:
        topic = next((each for each in self._topics if self._key(each) == key), None)
        if topic is None:
            return  # it is another's, or a mirror has copied it
        if value is None:
            self._known.pop(topic, None)
            return
        found, known = msgspec.json.decode(value, type=_Extent), self._known.get(topic)
        if known is None or not found.loss_since(known):  # a slow node may write after a quicker one
            self._known[topic] = found

    async def _news(self) -> dict[str, _Extent]:
        news = {}
        for topic in self._topics:
            found, sign = await self._examine(topic)
            if sign:
                step = self._guest.acceptance if self._guest else f"run `barnabas topic delete {self._name}`"
                cure = f"Restore it if you can. To go on with what it has, {step}"
                raise RecordsLost(topic, sign, f"{cure}. {self._risk}" if self._risk else cure)
            if found != self._known.get(topic) and any(found.ends.values()):
                news[topic] = found
        return news

    async def _examine(self, topic: str) -> tuple[_Extent, str | None]:
        """The topic as it is, and the sign of a loss."""
        found, known, records = await _extent(self._watched, topic), self._known.get(topic), self._records
        if known and (sign := found.loss_since(known) or await self._refilled(topic, known, found)):
            return found, sign
        if topic == self._offsets or self._guest:  # a hole in offsets only makes sources repeat records
            return found, None
        found.sums.update(await records.sums(self._watched, found.ends))
        if known:
            if not found.sums and found.ends == known.ends:
                found.sums.update(known.sums)  # the broker may yet replace the corruption with a hole
            for number, before in known.sums.items():
                # A newer record may have replaced any older one, and then the sums prove nothing.
                if records.written_to[number] <= known.ends[number] and found.sums.get(number, before) != before:
                    return found, f"has a hole before offset {known.ends[number]} in partition {number}"
        return found, None

    async def _refilled(self, topic: str, known: _Extent, found: _Extent) -> str | None:
        for number, epoch in known.epochs.items():
            if (end := known.ends[number]) and 0 <= epoch < found.epochs[number]:
                cut = await _end_of_epoch(self._watched, (topic, number), epoch)
                if 0 <= cut < end:
                    return f"was cut at offset {cut} in partition {number}, and had reached {end}"
        return None

    async def _store(self, news: dict[str, _Extent]) -> None:
        replicas = (await self._watched.topic(next(iter(news)))).partitions[0].replication_factor
        if self._watched.view.cluster_id != self._cluster.view.cluster_id:
            replicas = min(replicas, len(self._cluster.view.nodes))
        if replicas < ENOUGH_REPLICAS:  # the cluster may still be starting, and then both topics grow
            await create_if_missing(self._cluster, self._name, 1, None, {"cleanup.policy": "compact"})
        else:
            configs = {"cleanup.policy": "compact", "min.insync.replicas": str(replicas - 1)}
            await create_if_missing(self._cluster, self._name, 1, replicas, configs)
        async with SyncedProducer[bytes, bytes](self._cluster, enable_idempotence=False) as producer:
            for topic, extent in news.items():
                await producer.send(self._name, msgspec.json.encode(extent), key=self._key(topic), partition=0)
                self._known[topic] = extent

    def _warn(self, reason: str) -> None:
        if reason != self._trouble:
            log.warning(
                "the checkpoint topic, which detects lost records, is not written", witness=self._name, reason=reason
            )
        self._trouble = reason


async def _extent(cluster: Cluster, topic: str) -> _Extent:
    found = (await cluster.refresh([topic])).topics.get(topic)
    if found is None or found.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        return _Extent(b"", {})
    if found.error:
        found = await cluster.topic(topic)
    listed = await list_offsets(cluster, {(topic, each): "latest" for each in found.partitions}, read_committed=True)
    extent = _Extent(found.topic_id, {})
    for (_, number), end in successes(listed).items():
        extent.ends[number], extent.epochs[number] = end.offset, end.leader_epoch
    return extent


async def _end_of_epoch(cluster: Cluster, topic_partition: tuple[str, int], epoch: int) -> int:
    """-1 if the leader cannot tell."""
    backoff = cluster.backoff("the end of a leader epoch")
    while True:
        error: ClientError = BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, topic_partition[0])
        if (leader := cluster.view.leader(*topic_partition)) is not None:
            asked = {topic_partition: LastRead(cluster.view.leader_epoch(*topic_partition), epoch)}
            response = (await ask_where_epochs_end(cluster, leader, asked))[topic_partition]
            if not isinstance(response, ClientError):
                return response.offset
            if not response.retriable:
                raise response
            error = response
        await backoff.wait(error)
        await cluster.refresh([topic_partition[0]])
