"""Tells the controller in which bucket a partition has its head. Heartbeats repeat this until the metadata shows it.

Without this, a leader that has lost its disk could not tell a wrong bucket from a partition that has uploaded nothing.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import islice
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.metadata.topics import PartitionKey

_MOST_IN_HEARTBEAT: Final = 500


class UsedBuckets:
    """See the module. A core."""

    def __init__(self) -> None:
        self.on_news: Callable[[], None] = lambda: None
        self._urls: dict[Partition, str] = {}

    def report(self, partition: Partition, url: str) -> None:
        """An empty URL says that the topic has given up its remote records."""
        if self._urls.get(partition) != url:
            self._urls[partition] = url
            self.on_news()

    def heed(self, partition: Partition, url: str) -> None:
        """The metadata has this URL."""
        if self._urls.get(partition) == url:
            self.forget(partition)

    def forget(self, partition: Partition) -> None:
        """There is nothing to report."""
        self._urls.pop(partition, None)

    def news(self) -> list[tuple[PartitionKey, str]]:
        """For the next heartbeat."""
        return [(partition.key, url) for partition, url in islice(self._urls.items(), _MOST_IN_HEARTBEAT)]
