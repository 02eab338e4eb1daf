"""Bugs in the commit cycle, the restore and the watermark of a streams application."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final

from msgspec.structs import replace as with_fields

from barnabas.client.groups.committed import NOBODY
from barnabas.client.positions import OffsetAndMetadata
from barnabas.client.producer.producer import Producer
from barnabas.streams import windows
from barnabas.streams.runtime import topics
from barnabas.streams.runtime.roster import Roster
from barnabas.streams.runtime.writer import Writer
from barnabas.streams.state.timed import TimedStore
from barnabas.streams.steps.aggregates import held
from barnabas.streams.steps.joins.windowed import WindowJoin
from barnabas.streams.steps.past import Past
from barnabas.streams.task import outputs, task
from barnabas.streams.task.context import StepContext
from barnabas.streams.task.copartition_check import CopartitionCheck
from barnabas.streams.task.quiet import Quiet
from barnabas.streams.task.watermark import Governor
from barnabas.streams.topology.timing import Timings
from barnabas.streams.topology.topology import Topology
from barnabas.streams.watermark.survey import _FREE, Survey
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
from tests.simulation.replays.case import Case
from tests.simulation.replays.run import run_case
from tests.simulation.replays.shapes import shaped
from tests.simulation.replays.steps import LookUp, Pair, Read, Step, Topic
from tests.simulation.replays.summaries import Summarise, Window
from tests.simulation.streams import defaults
from tests.simulation.streams.run import Scenario, run_seed
from tests.simulation.streams.script import an_instance_freezes_before_its_offsets, slow_code_meets_a_rebalance

Right = Callable[..., Any]


async def _commits_as_nobody(right: Right, producer: Producer, group: str, _: object, offsets: Any) -> None:
    await right(producer, group, NOBODY, offsets)


async def _forgets_stream_time(right: Right, roster: Roster, job: Any) -> dict[Any, OffsetAndMetadata]:
    return {place: replace(at, metadata="") for place, at in (await right(roster, job)).items()}


def _bug(name: str, kinds: str, seed: int, *patches: Patch, promise: str, in_ci: bool = False, **more: Any) -> Mutant:
    alone = partial(run_seed, scenario=Scenario(seconds=12.0, kinds=tuple(kinds.split()), rest=1.5, **more))
    return Mutant(f"a streams {name}", patches, seed, alone=alone, promise=promise, in_ci=in_ci)


def _replayed(name: str, patch: Patch, *steps: Step) -> Mutant:
    def alone(seed: int) -> None:
        run_case(Case("python", (Read(_STREAM), *steps), seed, backlog=0.0 if len(steps) > 1 else 1.0))

    return Mutant(f"a streams {name}", (patch,), 2, alone=alone, promise="rows are right")


def _folded(name: str, patch: Patch, functions: tuple[str, ...], window: Window, **more: Any) -> Mutant:
    def alone(seed: int) -> None:
        run_case(Case("sql", (Read(_STREAM), Summarise("k", functions, window, "final")), seed, **more))

    return Mutant(f"a streams {name}", (patch,), 1, alone=alone, promise="rows are right")


def _shaped(name: str, seed: int, patch: Patch) -> Mutant:
    return Mutant(f"a streams {name}", (patch,), seed, alone=lambda it: run_case(shaped(it)), promise="rows are right")


def _told(name: str, patch: Patch, story: Callable[[], None], promise: str) -> Mutant:
    return Mutant(f"a streams {name}", (patch,), 1, alone=lambda _: story(), promise=promise)


def _lenient(right: Right, join: WindowJoin, context: Any, joiner: Any, window: Any, **more: Any) -> None:
    right(join, context, joiner, with_fields(window, is_strict=False), **more)


def _timing(**changes: Any) -> Patch:
    return wrapped(Topology, "timing_of", lambda right, *args, **more: with_fields(right(*args, **more), **changes))


_STREAM: Final = Topic("stream", 2)
_OUTER_JOIN: Final = Pair(_STREAM, "LEFT", "k", "k", 30_000, 30_000, 0)
_LOOK_UP: Final = LookUp(Topic("table", 2), "LEFT", "a")
_regrouped: Final = partial(_bug, regrouped="tumbling", backlog=10.0)

_COUNTING: Final = Read(Topic("stream", 4)), Summarise("k", ("COUNT(*)",), Window("tumbling", 20_000, grace=2000))
_JOINING: Final = Read(Topic("stream", 4)), LookUp(Topic("fixed", 4, "consistent_random"), "LEFT", "k")

MUTANTS: Final = (
    Mutant(
        "a streams window takes a timestamp from the future",
        (Patch(Timings, "dated", lambda _: frozenset()),),
        1,
        promise="rows are right",
        alone=lambda seed: run_case(Case("sql", _COUNTING, seed, future=True)),
    ),
    Mutant(
        "a streams join does not notice misplaced keys",
        (Patch(CopartitionCheck, "see", nothing),),
        1,
        promise="rows are right",
        alone=lambda seed: run_case(Case("python", _JOINING, seed)),
    ),
    Mutant(
        "a streams instance that was paused is not fenced",
        (wrapped(Producer, "send_offsets_of", _commits_as_nobody),),
        1,
        promise="lost or repeated",
        alone=lambda _: an_instance_freezes_before_its_offsets(),
        in_ci=True,
    ),
    Mutant(
        "a streams instance commits for tasks that it has lost",
        (Patch(Writer, "_check_owner", nothing),),
        1,
        promise="lost or repeated",
        alone=lambda _: slow_code_meets_a_rebalance(),
    ),
    _bug(
        "task forgets its stream time",
        "kill",
        1,
        wrapped(Roster, "_starts", _forgets_stream_time),
        promise="'spent'.*, but without faults",
    ),
    _regrouped(
        "window follows the fastest task before it",
        "kill",
        1,
        Patch(Survey, "_read_up_to", lambda *_: _FREE),
        promise="'sold'.*, but without faults",
    ),
    _replayed("join takes records as they arrive", Patch(Timings, "_gated", lambda *_: frozenset()), _LOOK_UP),
    _replayed("task does not say what it holds back", Patch(Governor, "held", lambda _: {}), _OUTER_JOIN, _LOOK_UP),
    _replayed("table forgets the rows that held results need", Patch(Past, "record", nothing), _OUTER_JOIN, _LOOK_UP),
    _folded(
        "slice reaches beyond the end of a hopping window",
        Patch(held, "gcd", lambda _, advance: advance),
        ("COUNT(*)",),
        Window("hopping", 25_000, 2000, every=10_000),
    ),
    _folded(
        "batch starts without what the store has for its windows",
        Patch(held.HeldResults, "_load", nothing),
        ("COUNT(*)", "COLLECT_LIST(n)"),
        Window("tumbling", 40_000, 2000),
        backlog=0.0,
    ),
    _shaped("join reads an exported table unsorted", 14, _timing(sortable=frozenset())),
    _shaped("join reads the first backlog of its stream unsorted", 18, _timing(sorted_first=frozenset())),
    _shaped("join does not load a table first", 27, Patch(Timings, "_is_loaded_first", lambda *_: False)),
    _shaped("window closes amid the first backlog", 16, _timing(waits_for_backlog=False)),
    _shaped("window follows a fast clock", 9, Patch(Governor, "doubt", nothing)),
    _shaped("window does not wait for a reconnect", 6, _timing(quiet_after=5.0)),
    _shaped("window after new keys ignores a silent source", 5, Patch(Quiet, "is_quiet", lambda *_: True)),
    _shaped("filtered record moves no time", 4, _timing(direct=frozenset())),
    _shaped("join ignores a silence", 26, Patch(WindowJoin, "tick", nothing)),
    _shaped("late record is not counted", 25, Patch(StepContext, "late", nothing)),
    _told(
        "window has no grace by default",
        Patch(windows, "DEFAULT_GRACE_MS", 0),
        defaults.disorder_counts_and_a_late_record_is_kept,
        "within the grace is lost",
    ),
    _told(
        "late record gets no dead letter",
        Patch(StepContext, "_write_dead_letter", nothing),
        defaults.disorder_counts_and_a_late_record_is_kept,
        "a late record is lost",
    ),
    _told(
        "sink leaves the key None to the producer",
        wrapped(outputs, "_with_none_first", lambda right, key, *more: None if key is None else right(key, *more)),
        defaults.none_is_one_group_whichever_partition_has_its_records,
        "the group None is split",
    ),
    _told(
        "task counts its own share of the group None",
        wrapped(task, "_refusals_of_none", lambda right, *args: dict.fromkeys(right(*args), "")),
        defaults.none_is_one_group_whichever_partition_has_its_records,
        "the group None is split",
    ),
    _told(
        "changelog deletes by age",
        wrapped(topics, "changelog_settings", lambda right: right() | {"cleanup.policy": "compact,delete"}),
        defaults.only_tombstones_delete_windows,
        "a pause would delete open windows",
    ),
    _told(
        "window expires without a tombstone",
        wrapped(TimedStore, "_sweep", lambda right, *args: right(*args)[:0]),
        defaults.only_tombstones_delete_windows,
        "expired windows stay",
    ),
    _told(
        "join reports a late record as unmatched",
        wrapped(WindowJoin, "__init__", _lenient),
        defaults.a_late_order_is_not_called_unpaid,
        "a paid order is called unpaid",
    ),
)
