"""What the cases of ShareFetch and ShareAcknowledge have in common."""

from __future__ import annotations

from barnabas.broker.share_state import wire
from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest
from barnabas.replicated.share_state.calls import Initialize
from barnabas.replicated.share_state.values import ShareKey
from tests.interop.comparison.requests.build import batch, produce
from tests.interop.comparison.requests.configuring import GROUP, SET, alter, describe
from tests.interop.comparison.talk import PATIENCE_SECONDS, response_class
from tests.support.clusters.share_requests import parts, share_acknowledge, share_fetch
from tests.support.clusters.wire import Wire

NOTHING = {"max_wait_ms": 100}
"""For a fetch that will get no records."""
LATE = {"max_wait_ms": 1000}
"""For a fetch that Apache Kafka may answer only when its wait ends."""


class Queue:
    """A new topic on broker 1, with batches of these sizes, and a group that has state for it."""

    def __init__(self, talk, version, *sizes, start=0, **settings):
        self.talk, self.version = talk, version
        self.topic, self.group = talk.create(), talk.name("-group")
        if settings:
            values = {name.replace("_", "."): str(value) for name, value in settings.items()}
            talk.quietly(alter(GROUP, self.group, *((name, SET, value) for name, value in values.items())), 1)
            asked = describe((GROUP, self.group, list(values)))
            talk.wait_until(lambda: {c.name: c.value for c in talk.quietly(asked, 4).results[0].configs} == values)
        self.put(*sizes)
        if start is not None:
            self.initialize(1, start)

    def put(self, *sizes):
        for size in sizes:
            self.talk.quietly(produce(9, self.topic, batch(*[b"job"] * size)), 9)

    def initialize(self, state_epoch, start):
        key = ShareKey(self.group, self.topic.id, 0)

        def done():
            found = self.talk.quietly(FindCoordinatorRequest(key_type=2, coordinator_keys=[str(key)]), 6).coordinators[
                0
            ]
            request = wire.request_for([Initialize(key, state_epoch, start)])
            return not (
                found.error_code or self.talk.quietly(request, 0, found.node_id).results[0].partitions[0].error_code
            )

        self.talk.wait_until(done)

    def member(self, name, broker=1):
        return Member(self, name, broker)


class Member:
    """A share consumer with a connection of its own. It counts its session's epoch, unless a call gives one."""

    def __init__(self, queue, name, broker):
        self.queue, self.name, self.epoch = queue, name, 0
        self.wire = queue.talk.closing.enter_context(Wire(queue.talk.side.addresses[broker - 1], PATIENCE_SECONDS))

    def fetch(self, *acknowledgements, **rest):
        """Whether Apache Kafka names a partition about which there is nothing to say depends on timing."""
        request, answer = self._ask(share_fetch, acknowledgements, **rest)
        for topic in answer.responses:
            topic.partitions = [
                each
                for each in topic.partitions
                if each.error_code or each.records or each.acknowledge_error_code or acknowledgements
            ]
        answer.responses = [topic for topic in answer.responses if topic.partitions]
        for each in parts(answer):
            each.acknowledge_error_message = None
        return self._note(request, answer)

    def acknowledge(self, *acknowledgements, **rest):
        return self._note(*self._ask(share_acknowledge, acknowledgements, **rest))

    def _ask(self, make, acknowledgements, *, epoch=None, topic_id=None, group=..., **rest):
        queue = self.queue
        if epoch is None:
            epoch, self.epoch = self.epoch, self.epoch + 1
        group = queue.group if group is ... else group
        request = make(group, self.name, epoch, topic_id or queue.topic.id, *acknowledgements, **rest)
        return request, self.wire.ask(request, queue.version, response_class(request))

    def _note(self, request, answer):
        self.queue.talk.note_answer(f"{request.NAME} of {self.name}", answer, self.queue.version)
        return answer
