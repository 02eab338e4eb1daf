"""When a sink's table is compared, what follows from the result, and which state it shows meanwhile. Pure.

A table is in sync only if a comparison has found it equal, and nothing has raised a doubt since that comparison's turn
began. Connectors keep showing their doubts, and a `Standing` lists those that it has heard. So a crash loses none, and
a restart makes no new one.

All times are milliseconds since 1970.
"""

from __future__ import annotations

from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.api.tables import ALARMS, Doubt, TableState

IN_SYNC: Final = TableState("in sync")
_NEW: Final = TableState("comparing", "it has not been compared yet")
_FORMER_DOUBTS: Final = 16
"""So many are remembered that no task shows, because a task that restarts shows none for a while."""
_MAX_REPAIRS: Final = 3
_FIRST_PAUSE: Final = 2000
_SHORTEST_LIFE: Final = 60_000
"""Of a result. A turn takes a while, however short the interval is."""


class Claim(Struct, frozen=True):
    """What a sink and its sources say of a table now."""

    doubts: frozenset[Doubt] = frozenset()
    trouble: TableState | None = None
    """The worst state that any of them shows. While there is one, a comparison would tell nothing new."""
    obstacle: str = ""
    """Why the worker does not compare it in turns."""


class Repair(Struct, frozen=True, array_like=True):
    """A signal that asks a source for rows. It does not have their keys, so that anyone may read it."""

    connector: str
    signal: str


class Difference(Struct, frozen=True):
    summary: str
    """Such as "3 rows are missing"."""
    sample: tuple[int, ...]
    """Checksums of some of the keys."""
    command: str
    """For a person: it copies the table again."""
    is_allowed: bool
    """Whether `table.repair.mode` lets the worker repair it."""
    is_too_large: bool
    """Whether the repair would send more than `table.repair.max.rows`."""


class Standing(Struct, frozen=True, omit_defaults=True):
    """What the workers know of one table of a sink. The status topic has it as JSON, so the fields' names must stay."""

    state: TableState = _NEW
    heard: tuple[Doubt, ...] = ()
    turn: int = 0
    """It rises with each doubt and each result. A result counts only for the turn in which its comparison began."""
    equal_at: int = 0
    """When it was last found equal. 0 if never."""
    tried_at: int = 0
    """When its last comparison ended. 0 if its turn is now."""
    pause: int = 0
    """From then until the next try, if that comparison had no result."""
    repairs: tuple[Repair, ...] = ()
    """Those that the sources have not finished."""
    repaired: int = 0
    """How often it was repaired since it was last found equal."""
    sample: tuple[int, ...] = ()
    """Of the difference that was repaired last."""

    def hearing(self, claim: Claim) -> Standing:
        if not (new := sorted(claim.doubts.difference(self.heard))):
            return self
        former = [it for it in self.heard if it not in claim.doubts][-_FORMER_DOUBTS:]
        state = self.state if self.state == _NEW or self.repairs else TableState("comparing", new[0].reason)
        return self._next(state, heard=(*former, *sorted(claim.doubts)))

    def shown(self, claim: Claim) -> TableState:
        state = self.hearing(claim).state
        if claim.trouble is not None:
            return claim.trouble
        if claim.obstacle and state.state in ("comparing", "copying"):
            return TableState("not compared", claim.obstacle)
        return state

    def is_outdated(self, now: int, interval: int) -> bool:
        """Whether "in sync" is too old to show. A table gets no turn while its sink is paused or behind."""
        return now - self.equal_at > max(2 * interval, _SHORTEST_LIFE)

    def is_due(self, claim: Claim, now: int, interval: int) -> bool:
        """Before the comparison begins, the sink must have written what its topics have now."""
        if claim.trouble or claim.obstacle or self.repairs:
            return False
        return not self.tried_at or not 0 <= now - self.tried_at < min(self.pause or interval, interval)

    def accepts(self, turn: int, claim: Claim) -> bool:
        """Whether a comparison that began in this turn still tells anything."""
        return self.hearing(claim).turn == turn and claim.trouble is None

    # The results

    def found_equal(self, now: int) -> Standing:
        return Standing(IN_SYNC, self.heard, self.turn + 1, equal_at=now, tried_at=now)

    def found_different(self, difference: Difference, repairs: tuple[Repair, ...], now: int) -> Standing:
        """The caller sends the `repairs` that the result has, once it is stored."""
        summary, command = difference.summary, difference.command
        if self._has_returned(difference):
            state = TableState("waiting", f"{summary}, also after a repair. Mend the cause first", command)
        elif not difference.is_allowed:
            state = TableState("out of sync", summary, command)
        elif difference.is_too_large:
            state = TableState("waiting", f"{summary}, and the table has more than table.repair.max.rows", command)
        else:
            state = TableState("copying", f"{summary}, and a repair is under way")
            return self._next(state, repairs=repairs, repaired=self.repaired + 1, sample=difference.sample)
        return self._next(state, tried_at=now)

    def _has_returned(self, difference: Difference) -> bool:
        return self.repaired >= _MAX_REPAIRS or not set(self.sample).isdisjoint(difference.sample)

    def reported(self, difference: Difference) -> Standing:
        """A user's own comparison has found it. The table's turn comes now, and that decides on a repair."""
        if self.repairs:
            return self
        is_known = self.state.state in ALARMS
        return self._next(self.state if is_known else TableState("out of sync", difference.summary, difference.command))

    def not_compared(self, reason: str, began: int, now: int, interval: int) -> Standing:
        """A database that is away, or a row that is busy, takes no earlier result back at once."""
        is_fresh = self.state == IN_SYNC and now - self.equal_at < 2 * interval
        state = self.state if is_fresh or self.state.state in ALARMS else TableState("not compared", reason)
        pause = min(max(4 * self.pause, _FIRST_PAUSE, 4 * (now - began)), interval)
        return self._next(state, tried_at=now, pause=pause)

    def after_repair(self, repair: Repair, *, is_lost: bool) -> Standing:
        """`is_lost` if the source has never heard it. Then the same difference gets another."""
        rest = tuple(it for it in self.repairs if it != repair)
        state = self.state if rest else TableState("comparing", "it has been repaired")
        return self._next(state, repairs=rest, sample=() if is_lost else self.sample)

    def _next(self, state: TableState, **changes: object) -> Standing:
        return replace(self, **{"state": state, "turn": self.turn + 1, "tried_at": 0, "pause": 0, **changes})
