"""The server's own time zone. Its `now()` stamps rows in that zone, whatever `db.timezone` says."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

import sqlalchemy as sql

from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.rows import before_repeated_hour, instant

LONGEST_STEP: Final = timedelta(hours=2)
"""No clocks are put forward or back by more."""
_HOUR: Final = timedelta(hours=1)


def offsets(database: Database, moments: Sequence[datetime]) -> list[timedelta]:
    """How far east of UTC the server is at each moment. Only the server knows the rules of its zone."""
    if database.dialect == "sqlite":
        return [timedelta() for _ in moments]
    seconds = [max(int(each.timestamp()), 1) for each in moments]
    if database.dialect == "postgresql":
        shown = ", ".join(f"to_timestamp({each}) AT TIME ZONE reset_val" for each in seconds)
        shown += " FROM pg_settings WHERE name = 'TimeZone'"
    else:
        shown = ", ".join(f"FROM_UNIXTIME({each})" for each in seconds)
    walls = database.connection.execute(sql.text(f"SELECT {shown}")).one()
    pairs = zip(walls, seconds, strict=True)
    return [wall.replace(tzinfo=UTC) - datetime.fromtimestamp(each, UTC) for wall, each in pairs]


def has_seasons(database: Database, now: datetime) -> bool:
    return len(set(offsets(database, _past_year(now)))) > 1


def by_servers_clock(database: Database, moment: datetime) -> datetime:
    """The earliest time that the server's clock shows from `moment` on, read as a time of `db.timezone`."""
    east = min(offsets(database, [moment, moment + _HOUR]))
    shown = (moment + east).replace(tzinfo=None)
    earliest = min(shown.replace(tzinfo=database.zone, fold=fold).astimezone(UTC) for fold in (0, 1))
    return before_repeated_hour(earliest, database.zone)


def latest_shown(database: Database, now: datetime) -> list[datetime]:
    """At most what the clocks of `db.timezone` and of the server have shown, as a column's values are read."""
    moments = [now - _HOUR, now]
    own = [each.astimezone(database.zone).utcoffset() or timedelta() for each in moments]
    return [
        instant((now + max(east)).replace(tzinfo=None), database.zone) for east in (own, offsets(database, moments))
    ]


def is_the_same(database: Database, moment: datetime) -> bool:
    """Whether the server's zone and `db.timezone` agree for the next hour."""
    return _agree(database, [moment, moment + _HOUR])


def was_the_same(database: Database, now: datetime) -> bool:
    return _agree(database, _past_year(now))


def _past_year(now: datetime) -> list[datetime]:
    return [now - timedelta(days) for days in range(0, 366, 28)]


def _agree(database: Database, moments: Sequence[datetime]) -> bool:
    return offsets(database, moments) == [each.astimezone(database.zone).utcoffset() for each in moments]
