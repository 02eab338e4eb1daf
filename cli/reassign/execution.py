"""Carries out a plan: sets the throttles, starts the moves, waits for them, and removes the throttles."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

import trio

from barnabas.cli.fitting import say
from barnabas.cli.progress import is_watched, progress_bar
from barnabas.cli.reassign import directories, throttles
from barnabas.cli.reassign.directories import Directories
from barnabas.cli.reassign.plan import Plan
from barnabas.cli.reassign.progress import look
from barnabas.client.admin import Admin, OngoingReassignment
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import Place

_LOOK_SECONDS: Final = 0.5
_ANY_DIRECTORY: Final[Directories] = {}


async def begin(
    admin: Admin,
    target: Plan,
    current: Plan,
    ongoing: Mapping[Place, OngoingReassignment],
    *,
    rate: int | None,
    keep_factor: bool = False,
    paths: Directories = _ANY_DIRECTORY,
) -> dict[Place, BrokerError | None]:
    """Start the moves, throttled to `rate` bytes per second on each broker. Any partition may be refused."""
    if rate is not None:
        await throttles.limit(admin, target, current, ongoing, rate)
    await directories.send_there(admin, directories.only(paths, lambda place, broker: broker not in current[place]))
    started = await admin.alter_partition_reassignments(target, allow_replication_factor_change=not keep_factor)
    chosen = directories.only(paths, lambda place, _: started[place] is None)
    started |= await directories.send_there(admin, chosen)
    if rate is not None and None not in started.values() and not ongoing:
        await throttles.remove(admin, {topic for topic, _ in target})
    return started


async def finish(admin: Admin, places: Iterable[Place], *, limited: bool, paths: Directories = _ANY_DIRECTORY) -> None:
    """Wait until these partitions have stopped moving, and then remove any throttles."""
    wanted = set(places)
    if not wanted:
        return
    try:
        await until_done(admin, wanted, directories.only(paths, lambda place, _: place in wanted))
    except KeyboardInterrupt:
        limit = ", with their limit until `barnabas reassign verify` removes it" if limited else ""
        say(f"barnabas: the moves go on{limit}; `barnabas reassign list` shows them", err=True)
        raise
    if limited:
        await throttles.remove(admin, {topic for topic, _ in wanted})


async def until_done(admin: Admin, places: Iterable[Place], paths: Directories = _ANY_DIRECTORY) -> None:
    """Wait until these partitions have stopped moving, and no replica is moving to one of these directories. Shows the
    progress while it waits.
    """
    wanted = set(places)
    found = await look(admin)
    with progress_bar("moving", max(found[1].total, 1), watched=is_watched(prints=False)) as tell:
        total = found[1].total
        while wanted.intersection(found[1].partitions):
            tell(total - found[1].total + found[1].copied)
            await trio.sleep(_LOOK_SECONDS)
            found = await look(admin, found)
    while True:
        away = await directories.not_there(admin, paths)
        if not any(away.values()):
            return
        await trio.sleep(_LOOK_SECONDS)
