"""Names the new leader in the error for a client that asked the wrong broker, saving a Metadata request (KIP-951)."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol, TypeVar

if TYPE_CHECKING:
    from barnabas.broker.metadata.listener_view import ListenerView
    from barnabas.metadata.image import MetadataImage

Endpoint = TypeVar("Endpoint")


class Leader(Protocol):
    """The `LeaderIdAndEpoch` of any response."""

    leader_id: int
    leader_epoch: int


class MetadataView(Protocol):
    """The newest image of the cluster (`MetadataCache`)."""

    @property
    def image(self) -> MetadataImage: ...

    def view(self, listener: str) -> ListenerView: ...


class LeaderHints:
    """Collects the leaders that one response names."""

    def __init__(self, metadata: MetadataView, listener: str) -> None:
        self._topics = metadata.image.topics
        self._view = metadata.view(listener)
        self._leaders: set[int] = set()

    def fill(self, leader: Leader, topic: bytes | str, index: int) -> None:
        """Fill in the partition's leader. Unknown values are -1."""
        found = self._topics.by_id.get(topic) if isinstance(topic, bytes) else self._topics.by_name(topic)
        partition = None if found is None else found.partitions.get(index)
        if partition is not None:
            leader.leader_id = partition.leader
            leader.leader_epoch = partition.leader_epoch
            self._leaders.add(partition.leader)

    def endpoints(self, make: Callable[..., Endpoint]) -> list[Endpoint]:
        """The addresses of these leaders."""
        nodes = (self._view.live_node(broker_id) for broker_id in sorted(self._leaders))
        return [
            make(node_id=node.id, host=node.host, port=node.port, rack=node.rack) for node in nodes if node is not None
        ]
