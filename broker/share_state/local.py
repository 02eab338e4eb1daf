"""The share coordinators on this broker: passes calls to their shards, and prunes their logs."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from barnabas.broker.coordinators.coordinators import CoordinatorKind, Coordinators
from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.protocol.errors import WireError, without_frames
from barnabas.protocol.records.compression import Compression
from barnabas.replicated.records import SHARE_STATES
from barnabas.replicated.responses import OnceWaiter
from barnabas.replicated.share_state.values import ShareKey
from barnabas.runtime.late_imports import import_late

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.replicated.share_state.calls import Call, Outcome
    from barnabas.replicated.share_state.machine import ShareCoordinator


class LocalShareStates:
    """The machine is imported when it is first needed."""

    def __init__(self, context: BrokerContext) -> None:
        self.coordinators: Final[Coordinators[ShareCoordinator]] = Coordinators(
            _kind(context), context.replicas, spawn=context.spawn, threads=context.threads
        )
        self.topic: Final = SHARE_STATE_TOPIC

    def partition_for(self, key: str) -> int:
        """The partition of the topic for a key of FindCoordinator. Raises ValueError if it names no share partition."""
        return self.partition_of(ShareKey.parse(key))

    def partition_of(self, key: ShareKey) -> int:
        """The partition of the topic that has this share partition."""
        return self.coordinators.partition_for(_text(key))

    def submit(self, call: Call, then: Callable[[Outcome], None]) -> None:
        """`then` is called once, perhaps at once. It gets NOT_COORDINATOR if the shard is elsewhere."""
        try:
            shard = self.coordinators.shard_at(self.partition_of(call.key))
        except WireError as error:
            then(without_frames(error))  # callers keep it, and its frames would hold their connection in a cycle
        else:
            waiter = OnceWaiter(then, then)
            shard.submit(lambda machine, _, now_ms: machine.handle(call, waiter, now_ms), waiter)


@lru_cache(maxsize=4096)
def _text(key: ShareKey) -> str:
    return str(key)


def _kind(context: BrokerContext) -> CoordinatorKind[ShareCoordinator]:
    settings = context.settings
    updates = settings.int("share.coordinator.snapshot.update.records.per.snapshot")
    cold_interval = settings.seconds("share.coordinator.cold.partition.snapshot.interval.ms")
    prune_interval = settings.seconds("share.coordinator.state.topic.prune.interval.ms")

    def new_machine(partition: int) -> ShareCoordinator:
        module = import_late("barnabas.replicated.share_state.machine")
        make: type[ShareCoordinator] = module.ShareCoordinator
        config = module.ShareStateConfig(updates, cold_interval, prune_interval)
        return make(config, context.image, _Pruner(context.replicas, partition))

    return CoordinatorKind(
        name="share",
        topic=SHARE_STATE_TOPIC,
        codec=SHARE_STATES,
        num_partitions=settings.int("share.coordinator.state.topic.num.partitions"),
        new_machine=new_machine,
        write_timeout=settings.seconds("share.coordinator.write.timeout.ms"),
        on_metadata=lambda machine, delta, *_: machine.on_metadata(delta),
        load_bytes=settings.int("share.coordinator.load.buffer.size"),
        compression=Compression(settings.int("share.coordinator.state.topic.compression.codec")),
    )


class _Pruner:
    """The waiter that learns from which offset on a shard's log is needed."""

    def __init__(self, replicas: ReplicaManager, partition: int) -> None:
        self._replicas: Final = replicas
        self._partition: Final = replicas.find(SHARE_STATE_TOPIC, partition)

    def reply(self, response: int) -> None:
        self._replicas.log_starts.move_to(self._partition, response)

    def fail(self, error: WireError) -> None:
        """The snapshots may not be committed. The next interval or the next leader prunes the log."""
