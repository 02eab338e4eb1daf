"""Decides when a target table has stale rows after a new snapshot, and when a sink may remove them. Pure.

Rows can leave a source's table without events. The source then takes a snapshot, and a sink does this:

1. While `is_noting`, it records the key of each event from that snapshot's number on, together with the write. It
   counts the different keys of the snapshot's own rows. An older event must not change a recorded row, because a key
   moves to another partition when its type changes.
2. Once that count is the snapshot's, all partitions have delivered it. The rows whose keys are not recorded are stale.
3. From then on it skips older events, which would bring stale rows back. The snapshot has made up for them.

A sink that has missed a part of the snapshot never reaches the count, so it removes nothing. Neither does one whose
transforms drop rows, until the worker's own count says that it has got them all (`having_all`).

A sink removes only rows that it is known to have written, and reports the others. It removes none if the table has had
a second source, a second sink, rows before its first event, or a transform that keeps deleted rows. A removal of most
of a table waits for the user too, because the source may have lost those rows by mistake.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.changes.epochs import Epochs
from barnabas.connect.changes.headers import COPY, LatestSnapshot, is_same_origin
from barnabas.connect.data import DataError, Record

Policy = Literal["auto", "remove", "keep"]
"""The values of `stale.rows`."""
Chore = Literal["count", "remove", "check"]
"""What to do about the rows whose keys are not recorded. `check` only finds out whether there are any."""
Key = tuple[str, ...]
"""The sorted names of a key's fields. Empty for an event that has none."""

TIMEOUT: Final = 600.0
"""The seconds without progress after which a sink no longer expects the rest of a snapshot."""
_MAX_HOLES: Final = 50
_MORE_HOLES: Final = ""
_FEW_ROWS: Final = 100
"""A repair may remove so many, however small the table is."""


class CannotFollow(DataError):
    """The table is at fault, so no tolerance lets the sink skip the event."""


class Rules(Struct, frozen=True):
    """A sink's name and settings."""

    sink: str
    policy: Policy = "auto"
    confirmed: Mapping[str, str] = {}
    """By a source's table, the snapshot after which the user lets the stale rows go."""


class TargetTableState(Struct, frozen=True, omit_defaults=True):
    """What a sink knows about one target table and the snapshots of its source table.

    All numbers are those of `LatestSnapshot`. A table passes through these steps, and a new `removal` begins them
    again:

    - `removal <= settled`: no stale row is known.
    - `settled < removal`, and not `is_noting`: it may have stale rows, and waits for a snapshot from `removal` on.
    - `is_noting`: the sink records the keys that it writes, until `read` reaches `rows`.
    - `floor == snapshot`, and still `is_noting`: the sink is deleting its own rows whose keys are not recorded. With
      the `obstacle` "found" it has done so, and only rows of other programs are left.

    `floor` and `settled` never exceed `snapshot`. `newest`, `snapshot` and `floor` only grow, until a second source
    table makes `shared` discard them.

    The state is immutable, and each method returns the next one. A sink stores it as JSON beside the rows: in
    `copies.table`, in a property of an Iceberg table, or in ClickHouse's state table. So the fields' names must stay.
    """

    source: str | None
    """The source table of its events. None once several have written to it, and then no repair removes a row."""
    is_mixed: bool = False
    """It has rows of unknown origin: from before its first event, or from events without the header.

    It is also set when the user lets rows go that a removal has spared.
    """
    newest: int = 0
    """The highest number of any event. Above `snapshot`, it shows that the source has finished or given up that one."""
    removal: int = 0
    """The highest `removal` of any event: rows may have left the source without delete events before this number.

    It is 0 with `stale.rows=keep`. Only a snapshot with at least this number can show which rows are stale.
    """
    snapshot: int = 0
    """The number of the newest snapshot of which an event has come. The next three fields belong to it."""
    rows: int | None = None
    """How many rows the source has sent. None until it has ended. `having_all` lowers it if transforms drop rows."""
    read: int = 0
    """How many different keys of those rows were recorded. A row that is delivered twice counts once."""
    is_noting: bool = False
    """Whether the sink records the key of each event from `snapshot` on, in order to find the stale rows."""
    lags: int = 0
    """How many writes had older events while keys were recorded. It shows that a lagging partition still moves."""
    floor: int = 0
    """Events with a lower number are skipped, because they could bring back a stale row that was removed."""
    settled: int = 0
    """The last snapshot after which the table had no stale row. A late event may set it back to `floor`."""
    obstacle: Literal["", "found", "refused"] = ""
    """Stale rows were found that the sink may not remove, or the database has refused its statements."""
    key: Key = ()
    """The key's fields in the newest events."""
    keyed: int = 0
    """The newest number that came with `key`. An older event cannot change the key back."""
    former_key: Key = ()
    """The key before the source's last migration of it. Empty if that migration needed no removal."""
    holes: tuple[str, ...] = ()
    """Digests of the keys whose rows lack a large value. An empty one stands for more keys than are listed."""
    holed: int = 0
    """The end of a snapshot above this number clears `holes`, because a snapshot sends whole rows."""
    origin: str = ""
    """The source database, as in `LatestSnapshot`. An event with another one counts as a second source."""
    connector: str = ""
    """The source connector of the newest events, for the command that the table's status suggests."""
    writers: tuple[str, ...] = ()
    """The sinks that have written to the table. With more than one, a removal needs `confirmed`."""
    is_archive: bool = False
    """It may have rows whose deletes or truncation were left out on purpose, so `stale.rows=auto` removes none."""
    excess: tuple[int, int] | None = None
    """The counts of stale rows and of all rows, if the first are too many to remove without the user's consent."""
    confirmed: int = 0
    """The snapshot for which the user has given that consent, with `stale.rows.confirmed`."""
    has_own_keys: bool = False
    """The SQL sink has kept the keys of its rows from the table's first event on."""

    @staticmethod
    def first(latest: LatestSnapshot, epochs: Epochs | None, *, has_rows: bool) -> TargetTableState:
        """`epochs` may show that an earlier release wrote the rows, from the same source."""
        if not has_rows:
            return TargetTableState(latest.table)
        is_mixed = epochs is None or epochs.source != latest.table or epochs.is_mixed
        if latest.phase == "ended" and not latest.rows and not latest.is_read:  # no count can show that it was missed
            return TargetTableState(latest.table, is_mixed, snapshot=latest.number)
        return TargetTableState(latest.table, is_mixed)

    def under(self, rules: Rules) -> TargetTableState:
        if rules.policy == "keep" and self.removal:
            return replace(self, removal=0, is_noting=False, obstacle="")
        if self.is_noting and rules.confirmed.get(self.source or "") == str(self.snapshot):
            is_for_others = self.has_spared and self.confirmed != self.snapshot
            return replace(self, confirmed=self.snapshot, is_mixed=self.is_mixed or is_for_others)
        return self

    def written_by(self, sink: str) -> TargetTableState:
        return self if sink in self.writers else replace(self, writers=(*self.writers, sink))

    def after(self, latest: LatestSnapshot | None, key: Key, rules: Rules) -> TargetTableState:
        """Call it for all events of a write, before any question about them. `latest` is None without the header."""
        if latest is None:
            return replace(self, is_mixed=True)
        removal = 0 if rules.policy == "keep" else max(self.removal, latest.removal)
        if not self.is_from(latest):
            return self.shared(removal)._filled(latest)
        new = replace(
            self, newest=max(self.newest, latest.number), removal=removal, origin=latest.origin or self.origin
        )
        new = replace(new, is_archive=self.is_archive or latest.keeps_deleted)
        if latest.connector and latest.number >= self.newest:
            new = replace(new, connector=latest.connector)
        if removal != self.removal:
            new = replace(new, is_noting=False, obstacle="")
        if key and latest.number >= self.keyed:
            if self.key and key != self.key:
                former = self.key if removal > self.keyed else ()
                new = replace(new, former_key=former, is_noting=new.is_noting and self.keyed < self.snapshot)
            new = replace(new, key=key, keyed=latest.number)
        if latest.phase and latest.number > self.snapshot:
            is_due = self.settled < removal <= latest.number
            new = replace(new, snapshot=latest.number, rows=None, read=0, is_noting=is_due, obstacle="", excess=None)
        if latest.phase == "ended" and latest.number == new.snapshot:
            new = replace(new, rows=latest.rows if new.rows is None else min(new.rows, latest.rows))
        if self.floor <= latest.number < removal <= self.settled:  # it was settled without the whole snapshot
            new = replace(new, settled=self.floor)
        return new._filled(latest)

    def is_from(self, latest: LatestSnapshot) -> bool:
        return latest.table == self.source and is_same_origin(latest.origin, self.origin)

    def is_namesake(self, latest: LatestSnapshot) -> bool:
        """Whether the event is of another table, and came here only because a sink folds cases and dots in names."""
        own, other = (it.lower().replace(".", "_") for it in (self.source or "", latest.table))
        return self.source != latest.table and own == other

    def shared(self, removal: int) -> TargetTableState:
        """The numbers of two sources say nothing about each other, so none is kept."""
        return TargetTableState(None, removal=removal, holes=self.holes and (_MORE_HOLES,), holed=self.holed)

    def _filled(self, latest: LatestSnapshot) -> TargetTableState:
        return (
            replace(self, holes=()) if self.holes and latest.phase == "ended" and latest.number > self.holed else self
        )

    # The events of a write

    def skips(self, latest: LatestSnapshot, key: Key) -> bool:
        """Whether a snapshot supersedes the event: it is below `floor`, or has the key from before a migration."""
        has_old_key = bool(key) and key != self.key and latest.number < min(self.keyed, self.removal)
        return latest.number < self.floor or has_old_key

    def records_key(self, latest: LatestSnapshot) -> bool:
        return self.is_noting and latest.number >= self.snapshot

    def counts(self, latest: LatestSnapshot) -> bool:
        """Whether the event is one of the snapshot's own rows, whose keys `read` counts."""
        return self.is_noting and latest.number == self.snapshot and latest.is_read

    def spares_recorded(self, latest: LatestSnapshot) -> bool:
        """Whether the event is skipped if its key is recorded."""
        return self.is_noting and latest.number < self.snapshot

    def having_read(self, more: int) -> TargetTableState:
        """`more` is the number of keys that `counts` for the first time."""
        return replace(self, read=self.read + more, obstacle="") if more else self

    def having_lagged(self) -> TargetTableState:
        """`spares_recorded` was true for an event of a write. So a partition has yet to reach the snapshot."""
        return replace(self, lags=self.lags + 1, obstacle=self.obstacle if self.is_complete else "")

    def with_hole(self, latest: LatestSnapshot, digest: str) -> TargetTableState:
        """An update lacked a large value, and the table lacked the row."""
        number = latest.number - (latest.phase == "running")
        if self.rows is not None and number < self.snapshot:
            return self
        hole = digest if len(self.holes) < _MAX_HOLES else _MORE_HOLES
        return replace(self, holes=tuple(sorted({*self.holes, hole})), holed=max(self.holed, number))

    def without_hole(self, digest: str) -> TargetTableState:
        """The row is deleted or written whole. So an update that is read again after a crash raises no alarm."""
        return replace(self, holes=tuple(it for it in self.holes if it != digest)) if digest in self.holes else self

    # Between writes

    @property
    def is_complete(self) -> bool:
        return self.rows is not None and self.read >= self.rows

    def having_all(self, latest: LatestSnapshot | None, rules: Rules) -> TargetTableState:
        """The worker has established that the sink has written all that its transforms left of this snapshot.

        A table that has no event since its beginning may be one to which the sink no longer writes. It only reports.
        """
        if latest is None or latest.number < max(self.newest, self.snapshot):
            return self
        new = replace(self.after(latest, (), rules), newest=self.newest)
        is_unsure = latest.rows and latest.number > self.newest
        return new if new.is_complete or is_unsure or not new.is_noting else replace(new, rows=new.read, obstacle="")

    def may_change_key(self, rules: Rules) -> bool:
        return self.source is not None and (rules.policy == "remove" or (rules.policy == "auto" and not self.is_mixed))

    def may_remove(self, rules: Rules) -> bool:
        is_own = len(self.writers) < 2 and (rules.policy == "remove" or not (self.is_mixed or self.is_archive))
        return self.source is not None and (is_own or self.confirmed == self.snapshot)

    @property
    def has_spared(self) -> bool:
        """Whether the sink has removed its own stale rows, and found others."""
        return self.obstacle == "found" and self.floor == self.snapshot

    def removes_any_row(self, rules: Rules) -> bool:
        """Whether the user has let a removal take rows that the sink has not written. Lifting the brake does not."""
        was_told = self.is_mixed or len(self.writers) > 1
        return rules.policy == "remove" or (was_told and self.confirmed == self.snapshot)

    def chore(self, rules: Rules, *, is_overdue: bool) -> Chore | None:
        """`is_overdue` says that `progress` has been the same for `TIMEOUT`."""
        if not self.is_noting:
            return None
        if self.is_complete and self.may_remove(rules):
            if self.obstacle == "refused" and not is_overdue:
                return None
            if self.has_spared:
                return "remove" if is_overdue or self.removes_any_row(rules) else None
            if rules.policy == "remove" or self.snapshot in (self.floor, self.confirmed):
                return "remove"
            return None if self.obstacle and self.excess and not is_overdue else "count"
        is_over = self.rows is not None or self.newest > self.snapshot
        return "check" if (is_overdue and is_over) or (self.is_complete and not self.obstacle) else None

    @property
    def progress(self) -> tuple[int, int, int]:
        return self.snapshot, self.read, self.lags

    @property
    def key_set(self) -> tuple[int, Key] | None:
        """A sink forgets the recorded keys when this changes."""
        return (self.snapshot, self.key) if self.is_noting else None

    def counted(self, stale: int, total: int) -> TargetTableState:
        """After the chore `count`, which counts the sink's own stale rows.

        A removal of more than half of a table waits for the user, unless it is small.
        """
        if stale > max(_FEW_ROWS, total // 2):
            return replace(self, obstacle="found", excess=(stale, total))
        return self.removing()

    def removing(self) -> TargetTableState:
        """It must be stored no later than the first removal."""
        return replace(self, floor=self.snapshot, obstacle="", excess=None)

    def removed(self, *, has_others: bool) -> TargetTableState:
        """After the chore `remove`. `has_others` says that stale rows are left, which the sink had to spare."""
        return self.removing().blocked("found") if has_others else self.clean()

    def clean(self) -> TargetTableState:
        """Every row's key is recorded."""
        floor = self.snapshot if self.is_complete else self.floor
        new = replace(
            self, is_noting=False, is_mixed=False, settled=self.snapshot, floor=floor, obstacle="", excess=None
        )
        return replace(new, writers=(), is_archive=False) if self.confirmed == self.snapshot else new

    def blocked(self, obstacle: Literal["found", "refused"]) -> TargetTableState:
        return replace(self, obstacle=obstacle, excess=None)

    def without_written_keys(self) -> TargetTableState:
        """The recorded keys are lost, or cannot be kept."""
        return replace(self, is_noting=False)


def after_all(
    state: TargetTableState, events: Iterable[tuple[LatestSnapshot | None, Key]], rules: Rules
) -> TargetTableState:
    """Most events of a write have the same header, so this looks at each kind once. Raises CannotFollow."""
    state = state.under(rules)
    for latest, key in dict.fromkeys(events):
        if latest and rules.policy != "keep" and state.is_namesake(latest):
            raise CannotFollow(
                f"{latest.table} would get the target table of {state.source}: give it another name with a transform. "
                "If they are to share it, set stale.rows=keep"
            )
        state = state.after(latest, key, rules)
    return state.written_by(rules.sink) if state.source is not None else state


def is_empty_snapshot(record: Record) -> bool:
    """Whether the record has the form of a truncate event, but only says that a snapshot has found no rows."""
    if not isinstance(record.value, dict) or record.value.get("op") != "t":
        return False
    return (latest := COPY.read(record)) is not None and latest.is_read
