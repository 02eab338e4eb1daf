"""Bugs in the commit cycle and the restore of a streams application."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final

from barnabas.client.groups.committed import NOBODY
from barnabas.client.positions import OffsetAndMetadata
from barnabas.client.producer.producer import Producer
from barnabas.streams.runtime.roster import Roster
from barnabas.streams.runtime.upstream import Upstream
from barnabas.streams.runtime.writer import Writer
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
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


_regrouped: Final = partial(_bug, regrouped="tumbling", backlog=10.0)

MUTANTS: Final = (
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
        Patch(Upstream, "_behind", nothing),
        promise="'sold'.*, but without faults",
    ),
)
