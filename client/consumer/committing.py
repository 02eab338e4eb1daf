"""The consumer's methods that commit offsets, alone or in a producer's transaction."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.callers.frames import CallSite, End
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.errors import ClientClosed, ConfigurationError
from barnabas.client.positions import K, OffsetAndMetadata, Place, V

if TYPE_CHECKING:
    from barnabas.client.groups.member import Generation

_log: Final = logging.getLogger("barnabas.client")


class OthersUnfinished(ConfigurationError):
    """`send_offsets` was called beside other readers. That is never the fault of a record."""


@checked_arguments
class Committing(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    _warns_of_auto_commit: bool

    async def commit(self, offsets: Mapping[Place, int | OffsetAndMetadata] | None = None) -> None:
        """Commit these offsets, by default those of all records that you have read, including the current one.

        That default stops at the first record that another task or thread has not finished.
        Each offset is that of the next record to read. Raises CommitFailed if this consumer has left the group or lost
        the partition; BrokerError; TimedOut; RecordsDropped.
        """
        await self._commit(offsets, self._caller().site())

    async def _commit(self, offsets: Mapping[Place, int | OffsetAndMetadata] | None, site: CallSite) -> None:
        vouches = offsets is None and not self._is_cut_short(site)
        covered = self._reading.hands.vouched_for(self._caller())
        for hand in covered:
            hand.batch = None
        if offsets is None:
            chosen = self.with_epochs(self.consumed(with_record_in_hand=vouches))
        else:
            chosen = {
                place: at if isinstance(at, OffsetAndMetadata) else OffsetAndMetadata(at)
                for place, at in offsets.items()
            }
        ends = self.consumed()
        named = {place: min(at.offset, ends[place]) for place, at in chosen.items() if offsets and place in ends}
        passed = {place for place, at in named.items() if at == ends[place]}
        read = self._fetching.offsets if vouches else {}
        self._group().held_back = {place: at for place, at in read.items() if at > chosen[place].offset}
        await self._group().commit(chosen)
        for hand in covered:
            for place in hand.firsts.keys() & named:
                hand.firsts[place] = max(hand.firsts[place], named[place])
            hand.is_committed |= vouches or (bool(passed) and hand.starts().keys() <= passed)
            if vouches and hand.loop is None:
                hand.known_end = End.WELL
        self._reading.settle()

    def _is_cut_short(self, site: CallSite) -> bool:
        caller = self._caller()
        if site.is_interrupted or caller.is_in_signal_handler() or caller.serves_a_failing_task():
            return True
        hand = self._reading.hands.by_caller.get(caller.key)
        return hand is not None and hand.has_failed_before(site)

    def with_epochs(self, offsets: Mapping[Place, int]) -> dict[Place, OffsetAndMetadata]:
        """Add leader epochs to offsets up to which this consumer has read.

        A consumer that resumes from them can then detect log truncation (KIP-320). In a group, the metadata records
        which partitions existed, as in the consumer's own commits.
        """

        epoch = self._fetching.epoch
        known = {place: OffsetAndMetadata(at, leader_epoch=epoch(place)) for place, at in offsets.items()}
        return known if self._membership is None else self._membership.first_partitions.recorded_in(known)

    async def rewind(self) -> None:
        """Go back to the committed offsets in all partitions, for example after an aborted transaction. A partition
        without a committed offset goes back to where this consumer began.
        """
        committed = await self._group().committed(self._fetching.assigned)
        known = {place: (at.offset, at.leader_epoch) for place, at in committed.items()}
        for place, (offset, epoch) in (self._fetching.starts | known).items():
            if place in self._fetching.assigned:
                self._seek(place, offset, epoch)
        self._reading.settle()

    async def committed(self, places: Iterable[Place]) -> dict[Place, OffsetAndMetadata]:
        """The group's committed offsets of these partitions. Partitions without one are left out."""
        return await self._group().committed(places)

    def consumed_in_transaction(self) -> dict[Place, int]:
        """The offsets to commit in the transaction that writes the results of the records read since the last commit.

        Raises CommitFailed if the consumer lost one of their partitions meanwhile, even if it has the partition again.
        Then abort the transaction. Raises ConfigurationError while another task or thread works on records.
        """
        self._reading.handed_out.check(f"group {self._group().identity[0]}")
        hands = self._reading.hands
        if any(hands.starts(hands.vouched_for(self._caller()))):
            if not self._reading.is_open:
                raise ClientClosed("the consumer was closed before its records were finished")
            raise OthersUnfinished(
                "another task, thread or loop has unfinished records, so the transaction would not match its offsets: "
                "read and commit in one task (use handle, not run), or pass the offsets"
            )
        return self.consumed(with_record_in_hand=True)

    def settle(self) -> None:
        """Note that a transaction has committed all records that were read."""
        if self._warns_of_auto_commit:
            self._warns_of_auto_commit = False
            _log.warning("this consumer also commits the records of aborted transactions: set enable_auto_commit=False")
        for hand in self._reading.hands.vouched_for(self._caller()):
            hand.is_committed, hand.batch = True, None
        self._reading.settle()

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group and this consumer's identity in it, which a transaction needs to commit offsets (KIP-447)."""
        return self._group().identity

    def consumed(self, *, with_record_in_hand: bool = True) -> dict[Place, int]:
        """The offset of the first unfinished record in each partition. `with_record_in_hand` counts the caller's
        current records as finished.
        """
        return self._reading.consumed(self._caller() if with_record_in_hand else None)
