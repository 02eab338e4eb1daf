"""The cluster as clients of one listener see it: reachable brokers, leaders and offline replicas.

Built from one image, and never changed. Clients know a broker only by its address for this listener, so a broker
without the listener does not exist for them.
"""

from __future__ import annotations

import random
from collections.abc import Sequence, Set

import msgspec

from barnabas.metadata.cluster import ClusterImage
from barnabas.metadata.topics import PartitionImage

NO_NODE = -1


class Node(msgspec.Struct, frozen=True):
    """A broker with its address for one listener."""

    id: int
    host: str
    port: int
    rack: str | None
    fenced: bool


class ListenerView:
    """The sets of brokers are computed once, so a question about a partition costs no more than its replicas."""

    __slots__ = ("_endpoints", "_offline", "cluster", "listener", "nodes")

    def __init__(
        self, cluster: ClusterImage, listener: str, itself: Node | None = None, *, is_current: bool = True
    ) -> None:
        """`itself` is the broker that the client talks to. It is listed even before it is live, if there is no other
        broker or if the image is out of date. A client that gets no broker at all may never ask again.
        """
        self.cluster = cluster
        self.listener = listener
        self._endpoints: dict[int, Node] = {}
        self._offline: set[int] = set()
        for broker_id, broker in sorted(cluster.brokers.items()):
            endpoint = broker.endpoint(listener)
            if endpoint is not None:
                self._endpoints[broker_id] = Node(broker_id, endpoint.host, endpoint.port, broker.rack, broker.fenced)
            if endpoint is None or broker.fenced:
                self._offline.add(broker_id)
        live = {node.id: node for node in self._endpoints.values() if not node.fenced}
        if itself is not None and not (live and is_current):
            live.setdefault(itself.id, itself)
        self.nodes: tuple[Node, ...] = tuple(live[broker_id] for broker_id in sorted(live))
        """The live brokers, in the order of their ids."""

    @property
    def all_nodes(self) -> tuple[Node, ...]:
        """The live and the fenced brokers, in the order of their ids."""
        return tuple(self._endpoints.values())

    def nodes_with(self, others: Set[int]) -> Sequence[Node]:
        """The live brokers, and these others if they are registered."""
        if not others:
            return self.nodes
        listed = {node.id: node for node in self.all_nodes if node.id in others}
        listed |= {node.id: node for node in self.nodes}
        return [listed[broker_id] for broker_id in sorted(listed)]

    def node(self, broker_id: int) -> Node | None:
        """A registered broker, fenced or not."""
        return self._endpoints.get(broker_id)

    def live_node(self, broker_id: int) -> Node | None:
        node = self._endpoints.get(broker_id)
        return None if node is None or node.fenced else node

    def controller_id(self, rng: random.Random) -> int:
        """The broker to name as the controller.

        Any listed broker will do, because each forwards the controller's requests (KIP-590).
        """
        return rng.choice(self.nodes).id if self.nodes else NO_NODE

    def leader(self, partition: PartitionImage) -> int:
        """The leader, or -1 if there is none or if clients of this listener cannot reach it."""
        return partition.leader if partition.leader in self._endpoints else NO_NODE

    def reachable(self, replicas: Sequence[int]) -> list[int]:
        """The replicas on live brokers with this listener."""
        offline = self._offline
        endpoints = self._endpoints
        return [broker_id for broker_id in replicas if broker_id in endpoints and broker_id not in offline]

    def offline_replicas(self, partition: PartitionImage) -> list[int]:
        """The replicas that cannot serve.

        Their broker is gone, is fenced or lacks this listener, or their log directory has failed.
        """
        brokers = self.cluster.brokers
        found = []
        for broker_id in partition.replicas:
            broker = brokers.get(broker_id)
            directory = partition.directory(broker_id)
            if broker is None or broker_id in self._offline or not broker.has_directory(directory):
                found.append(broker_id)
        return found
