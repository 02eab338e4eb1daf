"""What members tell their leader in a rebalance, and the assignments that it returns, as JSON in the consumer
protocol's user data.

Each member describes its own tasks, so the leader need not run the same code. While an edit is rolled out, the members
whose tasks differ from those of the youngest member get no work.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final, TypeAlias

import msgspec

from barnabas.protocol.types import TopicPartition
from barnabas.streams.assignment.plan import Candidate, Rules, Share, TaskId, plan

Span: TypeAlias = tuple[int, int]
"""The first offset of a log, and its end."""
SEAL: Final = b"!"
"""Members of release 0.6 may put it before their JSON."""
OFFER_EPOCH: Final = 1e10
"""`Offer.started_at` counts from this Unix time. A leader of release 0.6 gives a positive one all the work, or none."""


class Part(msgspec.Struct, frozen=True):
    """A sub-topology, as far as the leader must know it. `inputs` has the number of partitions of each topic."""

    inputs: dict[str, int]
    changelogs: list[str] = []


class Layout(msgspec.Struct, frozen=True):
    """An application's sub-topologies, by name."""

    parts: dict[str, Part]

    @property
    def tasks(self) -> list[TaskId]:
        """All tasks."""
        return [(name, number) for name, part in self.parts.items() for number in range(max(part.inputs.values()))]

    def inputs(self, task: TaskId) -> list[TopicPartition]:
        """The partitions that a task reads. Topics that are only merged may differ in their number of partitions."""
        name, number = task
        return [(topic, number) for topic, count in self.parts[name].inputs.items() if number < count]

    def changelogs(self, task: TaskId) -> list[TopicPartition]:
        """The partitions that back a task's stores."""
        name, number = task
        return [(topic, number) for topic in self.parts[name].changelogs]


class Offer(msgspec.Struct, frozen=True, kw_only=True):
    """A member's words. `offsets` says how far its stores have read each partition of a changelog."""

    name: str
    host: str
    address: str | None = None
    started_at: float
    layout: Layout
    rules: Rules
    offsets: dict[str, dict[int, int]] = {}

    def by_partition(self) -> dict[TopicPartition, int]:
        """The same offsets."""
        return {(topic, number): at for topic, stores in self.offsets.items() for number, at in stores.items()}


class Peer(msgspec.Struct, frozen=True):
    """An instance and its work."""

    share: Share
    address: str | None = None


class GroupAssignment(msgspec.Struct, frozen=True):
    """The leader's words, which are the same for all members. `peers` are by the instance's name.

    `outdated` names the instances that get no work because their tasks differ.
    """

    peers: dict[str, Peer] = {}
    outdated: list[str] = []

    def owner(self, task: TaskId) -> str | None:
        """The instance that runs a task, or will as soon as the last owner has given it up."""
        return next((name for name, peer in self.peers.items() if task in peer.share.active), None)


def youngest(offers: Collection[Offer]) -> Offer:
    """The member whose layout and rules count."""
    return max(offers, key=lambda offer: (offer.started_at, offer.name))


def decide(
    members: Sequence[tuple[Offer, Collection[TopicPartition]]], logs: Mapping[TopicPartition, Span]
) -> GroupAssignment:
    """`members` come with the input partitions that they own.

    A changelog that is not in `logs`, because its leader is away, is taken to end where the best store does.
    """
    model = youngest([offer for offer, _ in members])
    layout = model.layout
    reported = sorted((at, tp) for offer, _ in members for tp, at in offer.by_partition().items())
    logs = {tp: (0, at) for at, tp in reported} | dict(logs)
    candidates = [_candidate(offer, owned, logs) for offer, owned in members if offer.layout == layout]
    sizes = {
        task: _lag(partitions, {}, logs) if (partitions := layout.changelogs(task)) else None for task in layout.tasks
    }
    shares = plan(sizes, candidates, model.rules)
    peers = {offer.name: Peer(shares.get(offer.name, Share()), offer.address) for offer, _ in members}
    return GroupAssignment(peers, sorted(peers.keys() - shares.keys()))


def _candidate(offer: Offer, owned: Collection[TopicPartition], logs: Mapping[TopicPartition, Span]) -> Candidate:
    layout, offsets = offer.layout, offer.by_partition()
    running = frozenset(task for task in layout.tasks if any(tp in owned for tp in layout.inputs(task)))
    stored = [task for task in layout.tasks if any(tp in offsets for tp in layout.changelogs(task))]
    lags = {task: _lag(layout.changelogs(task), offsets, logs) for task in stored}
    return Candidate(offer.name, offer.host, running, lags)


def _lag(
    changelogs: Sequence[TopicPartition], offsets: Mapping[TopicPartition, int], logs: Mapping[TopicPartition, Span]
) -> int:
    """A store whose offset is not in the log will be built anew."""
    lag = 0
    for tp in changelogs:
        start, end = logs.get(tp, (0, 0))
        offset = offsets.get(tp, start)
        lag += end - (offset if start <= offset <= end else start)
    return lag
