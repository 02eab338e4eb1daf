"""Bugs in the commit cycle and the restore of a streams application."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final

from barnabas.client.consumer import Consumer
from barnabas.client.groups.committed import NOBODY
from barnabas.client.positions import OffsetAndMetadata
from barnabas.client.producer.producer import Producer
from barnabas.streams.runtime import logs, restorer
from barnabas.streams.runtime.cycle import Commit, Cycle
from barnabas.streams.runtime.intake import Intake
from barnabas.streams.runtime.restorer import Replica
from barnabas.streams.runtime.roster import Roster
from barnabas.streams.runtime.stores import Stores
from barnabas.streams.runtime.upstream import Upstream
from barnabas.streams.runtime.writer import Writer
from barnabas.streams.state import Store
from barnabas.streams.state.timed import FOREVER, TimedStore
from barnabas.streams.task.pace import Pace
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
from tests.simulation.streams.run import Scenario, run_seed
from tests.simulation.streams.script import an_instance_freezes_before_its_offsets, slow_code_meets_a_rebalance

Right = Callable[..., Any]


def _writes_stores_at_once(right: Right, cycle: Cycle) -> Commit | None:
    commit: Commit | None = right(cycle)
    for running in cycle.running.values():
        for store in running.stores.values():
            store.committed(store.offset or 0)
    return commit


async def _commits_offsets_apart(_: Right, writer: Writer, commit: Commit) -> Any:
    async with writer._producer.transaction():
        ends = await writer._send_records(commit)
    await writer._group.consumer.commit(commit.offsets)
    return ends


async def _commits_as_nobody(right: Right, producer: Producer, group: str, _: object, offsets: Any) -> None:
    await right(producer, group, NOBODY, offsets)


def _saves_a_later_offset(right: Right, cycle: Cycle, ends: dict[Any, int], now: float) -> None:
    right(cycle, {place: end + 3 for place, end in ends.items()}, now)


def _keeps_uncommitted_writes(right: Right, stores: Stores, spec: Any, partition: int, *more: Any) -> Store[Any, Any]:
    if (found := stores._open.get((spec.name, partition))) is not None:
        found[0].changes()
        found[0].committed()
    store: Store[Any, Any] = right(stores, spec, partition, *more)
    return store


async def _forgets_stream_time(right: Right, roster: Roster, job: Any) -> dict[Any, OffsetAndMetadata]:
    return {place: replace(at, metadata="") for place, at in (await right(roster, job)).items()}


def _ends_early(
    right: Right, replica: Replica, store: str, place: Any, at: int, end: int, *more: Any, **named: Any
) -> None:
    right(replica, store, place, at, end - 2 * named.get("is_strict", False), *more, **named)


async def _asks_for_stable_ends(right: Right, *arguments: Any, **named: Any) -> Any:
    return await right(*arguments, **named, read_committed=True)


def _reads_uncommitted(cluster: Any, **settings: Any) -> Consumer:
    return Consumer(cluster, **{**settings, "isolation_level": "read_uncommitted"})


def _bug(name: str, kinds: str, seed: int, *patches: Patch, **more: Any) -> Mutant:
    alone = partial(run_seed, scenario=Scenario(seconds=12.0, kinds=tuple(kinds.split()), rest=1.5, **more))
    return Mutant(f"a streams {name}", patches, seed, alone=alone, is_slow=True)


_regrouped: Final = partial(_bug, regrouped="tumbling", backlog=10.0)

MUTANTS: Final = (
    _bug("store is written before the commit", "kill", 1, wrapped(Cycle, "_seal", _writes_stores_at_once)),
    _bug("commit has its offsets apart", "kill", 1, wrapped(Writer, "_exactly_once", _commits_offsets_apart)),
    Mutant(
        "a streams instance that was paused is not fenced",
        (wrapped(Producer, "send_offsets_of", _commits_as_nobody),),
        1,
        alone=lambda _: an_instance_freezes_before_its_offsets(),
    ),
    Mutant(
        "a streams instance commits for tasks that it has lost",
        (Patch(Writer, "_check_owner", nothing),),
        1,
        alone=lambda _: slow_code_meets_a_rebalance(),
    ),
    _bug("store saves too late an offset", "stop", 4, wrapped(Cycle, "committed", _saves_a_later_offset)),
    _bug("store keeps writes that were aborted", "fence", 1, wrapped(Stores, "open", _keeps_uncommitted_writes)),
    _bug("task does not rewind after a failed commit", "fence", 1, Patch(Intake, "begin", nothing)),
    _bug("task forgets its stream time", "kill", 1, wrapped(Roster, "_starts", _forgets_stream_time)),
    _bug("restore skips the last commit", "kill stop", 5, wrapped(Replica, "__init__", _ends_early)),
    _bug(
        "restore does not wait for an open transaction",
        "lose_disk stray_transaction",
        1,
        wrapped(logs, "list_offsets", _asks_for_stable_ends),
    ),
    _bug("restore reads aborted records", "lose_disk", 1, Patch(restorer, "Consumer", _reads_uncommitted)),
    _regrouped("window follows the fastest task before it", "kill", 1, Patch(Upstream, "_behind", nothing)),
    _regrouped(
        "window closes before its records are read",
        "kill",
        6,
        Patch(Pace, "is_due", property(lambda pace: pace.clearance is not None)),
    ),
    _regrouped("window expires while it is open", "kill", 1, Patch(TimedStore, "_committed_limit", lambda _: FOREVER)),
)
