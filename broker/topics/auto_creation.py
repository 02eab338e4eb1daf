"""Creates topics that clients ask about (`auto.create.topics.enable`), and the coordinators' topics when they are first
needed.

The creation is forwarded to the controller only once, however many clients ask. The clients wait a moment for the
topic, because their retry backoff would take longer. They do not wait if the creation has failed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.channels.controller_channel import ControllerUnavailable
from barnabas.broker.channels.forwarding import Forwarder, Origin
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.topics.internal_topics import internal_topics
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.replication_defaults import ENOUGH_REPLICAS, default_factor
from barnabas.metadata.topic_names import reason_invalid
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings

if TYPE_CHECKING:
    from barnabas.broker.produce.refusals import Refusals
    from barnabas.server.audit.log import AuditLog

log = get_logger(__name__)

_WAIT_SECONDS: Final = 1.0


class AutoTopicCreation:
    """`spawn` runs an async function in the background."""

    def __init__(
        self,
        forwarder: Forwarder,
        spawn: Callable[..., None],
        settings: Settings,
        cache: MetadataCache,
        audit: AuditLog | None = None,
        refusals: Refusals | None = None,
    ) -> None:
        self._refusals = refusals
        self._audit = audit
        self._forwarder = forwarder
        self._spawn = spawn
        self._cache = cache
        self._num_partitions = settings.int("num.partitions")
        self._replication_factor = settings.chosen_int("default.replication.factor") or -1
        self._timeout_ms = settings.int("request.timeout.ms")
        self._internal = internal_topics(settings, ENOUGH_REPLICAS)
        self._internal_of_few = internal_topics(settings, -1)
        """While there are few brokers, the controller chooses the replicas, and adds more when brokers join."""
        self._own_origin = Origin.own(settings.int("node.id"))
        self._under_way: dict[str, _Creation] = {}

    async def create(self, names: Iterable[str], origin: Origin | None = None) -> None:
        """Create topics for a client, or for the broker itself, and wait a moment for them.

        Invalid names are left out. The caller finds the result in the image.
        """
        missing = [name for name in names if self._may_create(name)]
        new = [name for name in missing if name not in self._under_way]
        if new:
            creation = _Creation(new)
            self._under_way.update(dict.fromkeys(new, creation))
            self._spawn(self._create, creation, origin or self._own_origin)
        with trio.move_on_after(_WAIT_SECONDS):
            for name in missing:
                await self._wait_for(name, self._under_way.get(name))

    def _may_create(self, name: str) -> bool:
        return reason_invalid(name) is None and self._cache.image.topics.by_name(name) is None

    async def _wait_for(self, name: str, creation: _Creation | None) -> None:
        if creation is not None:
            await creation.done.wait()
            if name in creation.refused:
                return
        await self._cache.wait_until(lambda image: _has_leaders(image, name))

    async def _create(self, creation: _Creation, origin: Origin) -> None:
        creation.refused.update(creation.names)  # until the response says otherwise
        try:
            reasons = await self.send([self._creatable(name) for name in creation.names], origin)
            creation.refused = set(reasons)
            if self._refusals is not None and origin is self._own_origin:
                for name, reason in reasons.items():
                    self._refusals.record(name, 0, WireError(ErrorCode.COORDINATOR_NOT_AVAILABLE, reason))
        finally:
            for name in creation.names:
                del self._under_way[name]
            creation.done.set()

    async def send(self, topics: list[CreateTopicsRequest.CreatableTopic], origin: Origin) -> dict[str, str]:
        """Ask the controller for these topics. Returns the reason for each that will not exist in a moment."""
        message = CreateTopicsRequest(topics=topics, timeout_ms=self._timeout_ms)
        names, response = [topic.name for topic in topics], None
        try:
            response = await self._forwarder.forward(origin, message, CreateTopicsRequest.VERSIONS[1])
            assert isinstance(response, CreateTopicsResponse)
            return _refused(response)
        except ControllerUnavailable as error:
            log.warning("topics could not be created on demand", topics=names, reason=str(error))
            return dict.fromkeys(names, str(error))
        finally:
            if self._audit is not None and origin is not self._own_origin:  # the controller logs the broker's own
                self._audit.created_on_demand(str(origin.principal), origin.host, origin.client_id, message, response)

    def _creatable(self, name: str) -> CreateTopicsRequest.CreatableTopic:
        has_few = default_factor(self._cache.image.cluster) < ENOUGH_REPLICAS
        internal = (self._internal_of_few if has_few else self._internal).get(name)
        if internal is not None:
            return internal
        return CreateTopicsRequest.CreatableTopic(
            name=name, num_partitions=self._num_partitions, replication_factor=self._replication_factor
        )


class _Creation:
    """One CreateTopics that is under way. `refused` is valid once it is answered."""

    __slots__ = ("done", "names", "refused")

    def __init__(self, names: list[str]) -> None:
        self.names: Final = names
        self.done: Final = trio.Event()
        self.refused: set[str] = set()


def _refused(response: CreateTopicsResponse) -> dict[str, str]:
    refused = {}
    for topic in response.topics:
        if topic.error_code not in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS):
            error = ErrorCode.of(topic.error_code).name
            log.warning(
                "topic could not be created on demand", topic=topic.name, error=error, reason=topic.error_message
            )
            refused[topic.name or ""] = topic.error_message or error
    return refused


def _has_leaders(image: MetadataImage, name: str) -> bool:
    topic = image.topics.by_name(name)
    return topic is not None and all(partition.leader >= 0 for partition in topic)
