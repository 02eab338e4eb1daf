"""The new topics that would have got more replicas in a larger cluster (`partitions/growth.py`)."""

from __future__ import annotations

from collections import OrderedDict
from typing import Final

from barnabas.metadata.replication_defaults import ENOUGH_REPLICAS

YOUNG_SECONDS: Final = 3600.0


class YoungTopics:
    def __init__(self) -> None:
        self._topics: OrderedDict[bytes, tuple[int, float]] = OrderedDict()
        """The replication factor and the time of creation, the oldest first."""

    def __len__(self) -> int:
        return len(self._topics)

    def add(self, topic_id: bytes, factor: int, now: float) -> None:
        self._forget_old(now)
        if factor < ENOUGH_REPLICAS:
            self._topics[topic_id] = factor, now

    def raise_to(self, wanted: int, now: float) -> list[tuple[bytes, int]]:
        """The topics that have had fewer replicas until now, each with that number."""
        self._forget_old(now)
        short = [(topic_id, factor) for topic_id, (factor, _) in self._topics.items() if factor < wanted]
        for topic_id, _ in short:
            self._topics[topic_id] = wanted, self._topics[topic_id][1]
        return short

    def _forget_old(self, now: float) -> None:
        while self._topics and next(iter(self._topics.values()))[1] + YOUNG_SECONDS < now:
            self._topics.popitem(last=False)
