"""A conversation in which logs are cut while the application is halfway through a batch.

In other conversations most batches have one record, and the application is done with them long before a cut.
"""

from __future__ import annotations

from typing import Final

import trio

from barnabas.client import Producer
from barnabas.protocol.types import TopicPartition
from tests.simulation.client.conversation import Conversation, run_client_seed

_BURST: Final = 30


class CutLogs(Conversation):
    """The producer writes in bursts, and the application takes one record at a time."""

    troubles = ("cut",)
    list_sizes = (1,)
    healing_seconds = 300.0  # the application is slow, and may rewind every tenth record

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.pause = 4.0

    async def _send(self, producer: Producer, place: TopicPartition, value: bytes) -> None:
        async with trio.open_nursery() as nursery:
            for number in range(_BURST):
                nursery.start_soon(super()._send, producer, place, b"%s.%d" % (value, number))


def run_cut_logs_seed(seed: int) -> None:
    """AssertionError where a promise is broken."""
    run_client_seed(seed, CutLogs)
