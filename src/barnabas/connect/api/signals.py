"""Debezium's signals: the worker brings a source the messages from its REST API and from a topic."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Mapping
from functools import cached_property
from typing import Final, Literal, NamedTuple

from barnabas.connect.api.connectors import Source
from barnabas.connect.api.settings import S, Settings, setting

SIGNALS: Final = "Signals"
LONGEST_NAME: Final = 100
LONGEST_SIGNAL: Final = 64 << 10
MISSED_EVENTS: Final = "missed-events"
"""The type of the signal that a worker sends for a sink. Its data are a list of `MissedEvents`."""
STORE_OFFSETS: Final = f'{{"type":"{MISSED_EVENTS}","data":[]}}'
"""The signal with which a comparison asks a source or a sink to store its offsets now. It asks for no snapshot."""


class SignalSettings(Settings, ABC):
    signal_enabled_channels: list[Literal["source", "kafka"]] = setting(
        "Where to listen: the signal table, a topic, or both.", default=["source"], group=SIGNALS
    )
    signal_kafka_topic: str = setting("By default PREFIX-signal.", default="", group=SIGNALS)
    signal_kafka_bootstrap_servers: str = setting("Its brokers; by default the worker's.", default="", group=SIGNALS)
    signal_kafka_group_id: str = setting(
        "A new connector begins at this group's offsets.",
        name="signal.kafka.groupId",
        default="kafka-signal",
        group=SIGNALS,
    )
    signal_consumer: dict[str, str] = setting("For the client that reads the topic.", default={}, group=SIGNALS)
    signal_poll_interval_ms: int = setting(
        "How often to look for the topic, and for new partitions.", default=5000, minimum=0, group=SIGNALS
    )

    @property
    @abstractmethod
    def signal_key(self) -> str:
        """The key of the records that are meant for this connector."""


class MissedEvents(NamedTuple):
    table: str
    """As in the events' header."""
    origin: str
    missed: int
    """The sink needs a snapshot with a higher number."""


class Posted(NamedTuple):
    message: bytes
    name: str = "request"
    """Stands for a missing id."""
    partition: str = ""
    """With the topic's id. Empty for the REST API."""
    offset: int = 0


class Inbox:
    def __init__(self) -> None:
        self.posted: Final = deque[Posted]()
        """The worker appends, from its own thread."""
        self.starts: Mapping[str, int] = {}
        """Where to read on in each `Posted.partition`. The source sets it in `start`."""
        self.has_response = False
        """Somebody waits for the offsets of this poll, so the worker stores them at once."""


class SignalledSource(Source[S]):
    """Its settings extend `SignalSettings`."""

    @cached_property
    def inbox(self) -> Inbox:
        return Inbox()
