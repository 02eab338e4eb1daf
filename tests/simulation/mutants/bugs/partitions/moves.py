"""Bugs of those who move partitions to other brokers."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from msgspec.structs import replace

from barnabas.broker.fetch.replication_throttle import Throttle
from barnabas.broker.replicas.metadata_changes import ReplicaChanges
from barnabas.controller.partitions import partition_change, reassignment
from barnabas.controller.partitions.reassignment_steps import completed, taken_back
from barnabas.metadata.topics import PartitionImage
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped

_LOAD: Final = {"topic_pause": 0.3, "producers": 3, "features": frozenset[str]()}


def _end_with_the_first_new_replica(partition: PartitionImage, isr: Sequence[int]) -> PartitionImage:
    """Also if there are others to come."""
    if not set(isr).intersection(partition.adding_replicas):
        return completed(partition, isr)
    return completed(partition, partition.replicas)


def _never_end(partition: PartitionImage, isr: Sequence[int]) -> PartitionImage:
    return partition


def _keep_new_replicas(partition: PartitionImage) -> PartitionImage:
    if len(partition.adding_replicas) < 2:
        return taken_back(partition)
    return taken_back(replace(partition, adding_replicas=partition.adding_replicas[:1]))


def _keep_the_log(original: Callable[..., None], changes: ReplicaChanges, state: Any, error: Any) -> None:
    if state.is_reassigning:
        return
    original(changes, state, error)


def _never(*_: object) -> float:
    return 0.0


MUTANTS: Final = (
    Mutant(
        "moves take more than their limit allows",
        (Patch(Throttle, "pause", _never),),
        promise="bytes beyond its limit",
        seed=1,
        kinds=("process crash",),
        replicas=(2, 1),
        load={**_LOAD, "pause": 0.05, "burst": 50.0},
        extras=("moves",),
    ),
    Mutant(
        "a move ends when the first new replica is in sync",
        (Patch(partition_change, "completed", _end_with_the_first_new_replica),),
        promise="are in sync after a move",
        seed=8,
        replicas=(1, 1),
        load=_LOAD,
        extras=("moves",),
    ),
    Mutant(
        "a move never ends",
        (Patch(partition_change, "completed", _never_end),),
        promise="not recovered .* still moves",
        seed=4,
        seconds=1.5,
        replicas=(2, 1),
        load=_LOAD,
        extras=("moves",),
    ),
    Mutant(
        "a cancelled move leaves a new replica",
        (Patch(reassignment, "taken_back", _keep_new_replicas),),
        promise="which nobody wanted",
        seed=1,
        replicas=(1, 1),
        load=_LOAD,
        extras=("moves",),
    ),
    Mutant(
        "a broker keeps the log of a replica that went to another one",
        (wrapped(ReplicaChanges, "_remove", _keep_the_log),),
        promise="still has a log of",
        seed=8,
        seconds=1.5,
        replicas=(2, 1),
        load=_LOAD,
        extras=("moves",),
    ),
)
