"""The consumer's methods that change what it asks of its group."""

from __future__ import annotations

import re
from collections.abc import Iterable
from math import inf

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.errors import ConfigurationError
from barnabas.client.positions import K, V

Topics = Iterable[str] | str | re.Pattern[str]
"""Several topic names, one name, or a pattern that must match whole names."""


@checked_arguments
class Subscribing(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    def subscribe(self, topics: Topics) -> None:
        """Read these topics from now on, and no others: names, or a compiled pattern.

        This returns at once, and no record of a dropped topic comes afterwards. The consumer gives up such partitions
        as in any rebalance: when you have finished the record in hand, it commits and calls `on_revoked`.
        """
        if self._membership is None:
            raise ConfigurationError("topics without a group: give a group, or assign partitions")
        if self._reading.by_hand:
            raise ConfigurationError("subscribe() cannot be used after assign(): create another consumer")
        self._membership.subscribe(topics)
        self._reading.subscribed = True
        self._fetching.topic_patience = inf  # reading goes on without a deleted topic, which may be created again

    def unsubscribe(self) -> None:
        """Drop all topics as `subscribe` does, and leave the group. The iteration waits until you subscribe again."""
        if self._reading.by_hand:
            raise ConfigurationError("unsubscribe() cannot be used after assign(): assign no partitions instead")
        self.subscribe(())

    def enforce_rebalance(self, reason: str = "the consumer asked for a rebalance") -> None:
        """Start a rebalance, for example because your assignor has new user data. The brokers log the reason.

        This returns at once. If the group is rebalancing, another rebalance follows. Only for the classic protocol.
        """
        if self._membership is None or not self._reading.subscribed:
            raise ConfigurationError("enforce_rebalance() needs a consumer with a group and topics")
        self._membership.enforce_rebalance(reason)
