"""The records that a program was given and has not finished. No commit passes them. A core.

Each task or thread has one hand, with the record, the list or the columns that it got last.

    its caller...                          the records are...
    asks for more                          finished
    closes the consumer without an error   finished, unless its loop has not ended or it has caught an exception
    leaves its loop with `break`, returns  finished when anybody asks for more, commits, or closes without an error
    fails, or its loop does                read again
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Any, Final

from barnabas.client.callers.caller import Caller
from barnabas.client.callers.frames import GENERATORS, End, Loop
from barnabas.client.callers.paths import Caught, Trail, caught_between, handles_exception, only_fails
from barnabas.client.consumer.schedule import Schedule
from barnabas.client.positions import Place

if TYPE_CHECKING:
    import trio


class Hand:
    """The records of one call, or the last of the single records from one batch."""

    __slots__ = (
        "attempt",
        "batch",
        "caller",
        "first_offset",
        "firsts",
        "follows",
        "has_error",
        "known_end",
        "loop",
        "offset",
        "place",
        "raw",
        "timeouts",
        "trail",
    )

    def __init__(self, caller: Caller, loop: Loop | None, *, follows: bool = False) -> None:
        self.caller: Final = caller
        self.loop = loop
        self.firsts: Final[dict[Place, int]] = {}
        """Where a list or columns begin."""
        self.place: Place | None = None
        self.offset = 0
        """Of a single record. This is all that changes from one record to the next."""
        self.batch: Iterator[Any] | None = None
        """While this is the consumer's open batch, the caller may take its next record straight from it."""
        self.raw: tuple[bytes | None, bytes | None] | None = None
        """The key and value of the record from `BatchInHand.take_record`, if deserializers have replaced them."""
        self.has_error = False
        """Whether the record came as an UndecodableRecord. It would only fail again."""
        self.known_end: End | None = None
        self.attempt = 0
        self.follows: Final = follows
        """Whether earlier records of the consumer are finished."""
        self.first_offset = 0
        self.trail: Trail = caller.trail() if loop is None or loop.is_in_generator else ()
        self.timeouts: Final[Collection[trio.CancelScope]] = caller.timeouts() if self.trail else ()

    def starts(self) -> dict[Place, int]:
        return self.firsts if self.place is None else {self.place: self.offset}

    def end(self) -> End:
        """NOT_YET, WELL or FAILED."""
        of_caller, of_loop = self.caller.end(), None if self.loop is None else self.loop.end
        if self.known_end is not None or of_loop is End.FAILED:
            return self.known_end or End.FAILED
        if of_caller is End.WELL and self.loop is None and self.is_cut_short(()):
            return End.FAILED
        return End.WELL if of_loop is End.WELL and of_caller is End.NOT_YET else of_caller

    def is_cut_short(self, now: Trail) -> bool:
        """Whether the work may be unfinished, although the caller has come to this point without an error."""
        if self.loop is not None and not (self.is_in_loop and self.loop.is_in_generator):
            return self.is_in_loop
        if self.has_error or self.known_end is End.WELL:
            return False
        if self.loop is None:
            enough = Caught.LIKELY
        else:
            # Mere doubt must not hold the first record back, or a loop that breaks at once would never advance.
            is_first = not self.follows and self.offset <= self.first_offset
            enough = Caught.SURELY if is_first and not only_fails(self.trail) else Caught.PERHAPS
        return any(each.cancelled_caught for each in self.timeouts) or caught_between(self.trail, now) >= enough

    @property
    def is_in_loop(self) -> bool:
        return self.loop is not None and self.loop.end is End.NOT_YET


class Hands:
    """All unfinished records of a consumer."""

    def __init__(self) -> None:
        self.by_caller: Final[dict[object, Hand]] = {}
        """The oldest comes first."""
        self.schedule: Schedule | None = None
        """It has the records of `run`."""
        self._failed: list[tuple[Place, int]] = []
        self._has_advanced = False

    def ask(self, caller: Caller, loop: Loop | None) -> Hand:
        """This caller asks for more. Returns its new hand, which counts from `hold` on."""
        if (last := self.by_caller.get(caller.key)) is not None:
            is_abandoned = loop is not last.loop and last.is_in_loop and loop is not None and loop.repeats(last.loop)
            if is_abandoned and loop is not None and loop.is_in_generator:
                is_abandoned = only_fails(last.trail)
            self._let_go(last, End.FAILED if is_abandoned else last.end())
            if loop is None and last.is_in_loop:
                loop = last.loop
        for hand in list(self.by_caller.values()) if self.by_caller else ():
            if hand.caller.is_followed_by(caller):
                self._let_go(hand, hand.end())
        return Hand(caller, loop, follows=self._has_advanced)

    def hold(self, hand: Hand) -> None:
        self.by_caller[hand.caller.key] = hand

    def release(self, hand: Hand) -> None:
        """Its records are finished, or it has none."""
        hand.batch = None
        if self.by_caller.get(hand.caller.key) is hand:
            del self.by_caller[hand.caller.key]

    def _let_go(self, hand: Hand, end: End) -> None:
        if end is End.FAILED and not hand.has_error:
            self._failed += hand.starts().items()
        else:
            self._has_advanced = True
        self.release(hand)

    def sweep(self) -> list[tuple[Place, int]]:
        """Let go of the hands whose loop or caller has ended. Returns the offsets from which to read again."""
        if self.by_caller:
            for hand in list(self.by_caller.values()):
                if (end := hand.end()) is not End.NOT_YET:
                    self._let_go(hand, end)
        failed, self._failed = self._failed, []
        return failed

    def has_swallowed_error(self, caller: Caller) -> bool:
        """Whether only an exception can have ended this caller's loop of reads, and it has left the `except`."""
        hand = self.by_caller.get(caller.key)
        if hand is None or hand.loop is not None or hand.has_error or hand.known_end is End.WELL:
            return False
        if not (now := caller.waits_at()) or not hand.trail or now[-1][0] is not hand.trail[-1][0]:
            return False
        if any(code.co_flags & GENERATORS for code, _ in hand.trail):  # it may only be suspended
            return False
        return caught_between(hand.trail, now) is Caught.SURELY and not any(handles_exception(*each) for each in now)

    def vouched_for(self, caller: Caller) -> list[Hand]:
        """The hands that this caller's commit covers."""
        keys = caller.principals()
        return [
            hand
            for key, hand in self.by_caller.items()
            if (end := hand.end()) is End.WELL
            or (end is End.NOT_YET and (key in keys or hand.caller.is_followed_by(caller)))
        ]

    def close(self, key: object, trail: Trail) -> bool:
        """The caller with this key closes the consumer without an error. True if a bare read may have failed."""
        has_doubts = False
        for hand in list(self.by_caller.values()):
            is_done = (end := hand.end()) is End.WELL or (end is End.NOT_YET and hand.caller.key is key)
            now = trail if hand.caller.key is key else ()
            if is_done and (hand.is_cut_short(now) or hand.caller.is_in_doubt()):
                has_doubts |= hand.loop is None
            elif is_done:
                self.release(hand)
        return has_doubts

    def starts(self, but: Collection[Hand] = ()) -> Iterator[tuple[Place, int]]:
        """The offsets that a commit must not pass."""
        yield from self._failed
        if self.schedule is not None:
            yield from self.schedule.starts().items()
        for hand in self.by_caller.values():
            if hand not in but:
                yield from hand.starts().items()

    def is_working_on(self, places: Collection[Place]) -> bool:
        busy = [place for hand in self.by_caller.values() if hand.end() is not End.FAILED for place in hand.starts()]
        if self.schedule is not None:
            busy += [job.place for job in self.schedule.running]
        return any(place in places for place in busy)

    def forget(self, place: Place, hands: Collection[Hand]) -> None:
        """These hands' records of this partition hold nothing back any more."""
        for hand in hands:
            hand.firsts.pop(place, None)
            if hand.place == place or not hand.starts():
                self.release(hand)

    def keep_only(self, places: Collection[Place]) -> None:
        """The consumer has lost all other partitions."""
        self._failed = [each for each in self._failed if each[0] in places]
        for place in {place for place, _ in self.starts() if place not in places}:
            self.forget(place, list(self.by_caller.values()))
            if self.schedule is not None:
                self.schedule.forget(place)
