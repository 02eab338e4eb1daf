"""Bugs of group coordinators."""

from __future__ import annotations

from typing import Any, Final

from barnabas.broker.coordinators.loading import ShardLoader
from barnabas.client.groups import classic_member
from barnabas.client.groups.assignors import ASSIGNORS, assign_sticky
from barnabas.replicated.groups.consumer.reconciliation import _Step
from barnabas.replicated.groups.machine import GroupCoordinator
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing, wrapped
from tests.simulation.scripted import standing_still
from tests.simulation.workloads.groups import Group, GroupLoad


class _UpToTheHighWatermark:
    """A partition whose log seems to end where its high watermark is now."""

    def __init__(self, partition: Any) -> None:
        self._log = partition.log
        self.log = self
        self.log_end_offset = partition.high_watermark

    def __getattr__(self, name: str) -> Any:
        return getattr(self._log, name)


async def _load_what_seems_committed(original: Any, loader: ShardLoader, partition: Any, shard: Any) -> int | None:
    loaded: int | None = await original(loader, _UpToTheHighWatermark(partition), shard)
    return loaded


_GROUPS: Final = ("groups",)
_COOPERATIVE: Final = GroupLoad(
    (
        Group(
            "group-0", "classic", ("cooperative-sticky",), 3, static=False, life=3.0, session=3.0, max_poll_interval=5.0
        ),
    ),
    topics={"g0": 3},
    settings={},
)

MUTANTS: Final = (
    Mutant(
        "a group's coordinator loads its log up to the high watermark it knows",
        (wrapped(ShardLoader, "load", _load_what_seems_committed),),
        promise="went back in .* found",
        seed=4,
        seconds=8.0,
        extras=_GROUPS,
    ),
    Mutant(
        "a partition is given away before its owner has given it up",
        (Patch(_Step, "_is_free", always),),
        promise="both .* own",
        seed=32,
        extras=_GROUPS,
    ),
    Mutant(
        "a cooperative group gives away what a member has not given up",
        (Patch(classic_member, "ASSIGNORS", {**ASSIGNORS, "cooperative-sticky": assign_sticky}),),
        promise="is given .*, which .* have",
        seed=1,
        load={"groups": _COOPERATIVE},
        extras=_GROUPS,
    ),
    Mutant(
        "sessions do not begin anew with a new coordinator",
        (Patch(GroupCoordinator, "loaded", nothing),),
        promise="groups do not settle",
        seed=3,
        extras=_GROUPS,
    ),
    Mutant(
        "a coordinator that stood still holds it against its members",
        (Patch(GroupCoordinator, "woke", nothing),),
        promise="a member that lives lost",
        seed=7,
        alone=standing_still.outlast,
    ),
)
