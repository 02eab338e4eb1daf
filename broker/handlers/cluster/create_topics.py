"""CreateTopics (v2–v7): forwarded to the active controller, and sent again if a missing broker may still be starting.

Programs that start together with their cluster, for example with compose, create topics as soon as one broker is up.
The controller then refuses a topic that needs three brokers, and no client tries again. So in the first seconds after
this broker's start, the request for such a topic is sent again whenever another broker has joined.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast

import trio

from barnabas.broker.channels.forwarding import Forwarder, Origin
from barnabas.broker.handlers.forward import ForwardHandler
from barnabas.broker.lifecycle.early_requests import GATHERING_SECONDS
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.parts import BrokerParts
from barnabas.metadata.image import MetadataImage
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.server.requests.dispatch import Handler


def make_handler(parts: BrokerParts) -> Handler:
    return CreateTopicsHandler(parts.forwarder, parts.cache).handle


class CreateTopicsHandler(ForwardHandler):
    def __init__(self, forwarder: Forwarder, cache: MetadataCache) -> None:
        super().__init__(forwarder)
        self._cache = cache

    async def forward(self, origin: Origin, body: RequestMessage, version: int) -> ResponseMessage:
        """The controller's response. No topic is refused only because this broker started first."""
        assert isinstance(body, CreateTopicsRequest)
        deadline = min(self._cache.gathers_until, trio.current_time() + GATHERING_SECONDS)
        there = _live(self._cache.image)
        response = cast("CreateTopicsResponse", await super().forward(origin, body, version))
        while refused := list(_refused_for_brokers(body, response, there)):
            if not await self._others_than(there, deadline):
                break
            there = _live(self._cache.image)
            again = CreateTopicsRequest(topics=refused, timeout_ms=body.timeout_ms, validate_only=body.validate_only)
            newer = cast("CreateTopicsResponse", await super().forward(origin, again, version))
            by_name = {topic.name: topic for topic in newer.topics}
            response.topics = [by_name.get(topic.name, topic) for topic in response.topics]
        return response

    async def _others_than(self, there: frozenset[int], deadline: float) -> bool:
        """Wait for more live brokers. Returns False if none has come in time."""
        with trio.move_on_at(deadline) as waiting:
            await self._cache.wait_until(lambda image: bool(_live(image) - there))
        return not waiting.cancelled_caught


def _live(image: MetadataImage) -> frozenset[int]:
    return frozenset(broker.id for broker in image.cluster.unfenced())


def _refused_for_brokers(
    body: CreateTopicsRequest, response: CreateTopicsResponse, there: frozenset[int]
) -> Iterator[CreateTopicsRequest.CreatableTopic]:
    """The topics that were refused, but could be created with more brokers."""
    errors = {topic.name: topic.error_code for topic in response.topics}
    for topic in body.topics:
        error = errors.get(topic.name)
        named = {broker_id for assignment in topic.assignments for broker_id in assignment.broker_ids}
        if (error == ErrorCode.INVALID_REPLICATION_FACTOR and not 0 <= topic.replication_factor <= len(there)) or (
            error == ErrorCode.INVALID_REPLICA_ASSIGNMENT and not named <= there
        ):
            yield topic
