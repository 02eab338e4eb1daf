"""The transactions that a partition's leader is checking with their coordinator before they begin there (KIP-890).

Before the first batch of a transaction is written, the leader makes sure that the coordinator knows the partition.
Otherwise the transaction would never end there. If a marker arrives before the coordinator's response, the response is
no longer valid. So a verification is an object of its own. The waiting batch keeps it, and a marker or the first batch
removes it from here. Only a verification that is still here is valid.
"""

from __future__ import annotations

from typing import Final

_SEQUENCES: Final = 1 << 31


def comes_after(sequence: int, other: int) -> bool:
    """Whether a producer has used `sequence` later than `other`. The numbers may have wrapped between them."""
    return 0 < (sequence - other) % _SEQUENCES < _SEQUENCES // 2


class Verification:
    """The state of one producer's transaction that has not begun here."""

    __slots__ = ("bumps_epoch", "epoch", "lowest_sequence", "started_ms", "verified_epoch")

    def __init__(self, epoch: int, sequence: int, *, bumps_epoch: bool, now_ms: int) -> None:
        self.epoch = epoch
        self.lowest_sequence = sequence
        """Where the earliest waiting batch of this epoch begins. No other batch can come before it."""
        self.bumps_epoch = bumps_epoch
        """Whether the producer gets a new epoch with each transaction, so that sequences start at 0."""
        self.started_ms = now_ms
        self.verified_epoch = -1
        """The producer epoch that the coordinator has confirmed, or -1."""

    def add(self, epoch: int, sequence: int) -> None:
        """Another batch waits for the response."""
        if epoch > self.epoch:
            self.epoch, self.lowest_sequence = epoch, sequence
        elif epoch == self.epoch and comes_after(self.lowest_sequence, sequence):
            self.lowest_sequence = sequence


class Verifications:
    """The verifications of one log, by producer id."""

    __slots__ = ("by_producer",)

    def __init__(self) -> None:
        self.by_producer: dict[int, Verification] = {}

    def __len__(self) -> int:
        return len(self.by_producer)

    def get(self, producer_id: int) -> Verification | None:
        return self.by_producer.get(producer_id)

    def begin(self, producer_id: int, epoch: int, sequence: int, *, bumps_epoch: bool, now_ms: int) -> Verification:
        """The producer's verification. A batch with this epoch and first sequence number joins it."""
        known = self.by_producer.get(producer_id)
        if known is None:
            known = self.by_producer[producer_id] = Verification(
                epoch, sequence, bumps_epoch=bumps_epoch, now_ms=now_ms
            )
        known.add(epoch, sequence)
        return known

    def is_verified(self, producer_id: int, epoch: int) -> bool:
        """Whether the coordinator has confirmed this epoch, and no marker has arrived since."""
        known = self.by_producer.get(producer_id)
        return known is not None and known.verified_epoch == epoch

    def drop(self, producer_id: int) -> None:
        """The transaction has begun, or ended."""
        self.by_producer.pop(producer_id, None)

    def expire(self, now_ms: int, expiration_ms: int) -> None:
        """Forget verifications that were abandoned."""
        for producer_id in [
            producer_id for producer_id, known in self.by_producer.items() if now_ms - known.started_ms >= expiration_ms
        ]:
            del self.by_producer[producer_id]
