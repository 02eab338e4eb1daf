"""The objects that a consumer is made of, as the classes with its methods see them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Generic

from barnabas.client.cluster import Cluster
from barnabas.client.consumer.current_batch import BatchInHand
from barnabas.client.consumer.fetch_task import FetchTask
from barnabas.client.consumer.fetcher import Fetching, OffsetReset
from barnabas.client.errors import ConfigurationError
from barnabas.client.positions import K, Place, V

if TYPE_CHECKING:
    from barnabas.client.consumer.group_membership import Membership


class ConsumerParts(Generic[K, V]):
    """The base of the classes that each hold one job of `Consumer`. Its constructor makes these objects."""

    cluster: Cluster
    _fetching: Fetching
    _fetch_task: FetchTask
    _reading: BatchInHand[K, V]
    _membership: Membership | None
    _offset_reset: OffsetReset
    _read_committed: bool

    def _group(self) -> Membership:
        if self._membership is None:
            raise ConfigurationError("this consumer has no group to commit to: give it one")
        return self._membership

    def _seek(self, place: Place, offset: int, epoch: int = -1) -> None:
        self._fetching.seek(place, offset, epoch)
        self._reading.drop(*place)
        self._fetch_task.wake()

    def _read_again(self) -> None:
        """Fetch the current batch again, from the last record that was taken from it."""
        current = self._reading.current
        if current is not None and self._fetching.reads(current):
            offset = self._reading.consumed(with_record_in_hand=False)[current.place]
            self._seek(current.place, offset)

    def _user_came_back(self) -> None:
        if self._membership is not None:
            self._membership.user_came_back()

    def _something_arrived(self) -> None:
        self._reading.something_arrived()
