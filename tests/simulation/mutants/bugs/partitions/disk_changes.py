"""Bugs that the scripts in `disk_changes/` bring out."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from barnabas.broker import log_directories
from barnabas.broker.log_dirs.replica_moves import ReplicaMoves
from barnabas.broker.logs.disk_space import DiskSpace
from barnabas.broker.partitions import first_records
from barnabas.broker.partitions.first_records import FirstRecords
from barnabas.controller.brokers import registration
from barnabas.controller.partitions import balancer, topics
from barnabas.controller.state.broker_loads import BrokerLoads
from barnabas.server.settings.log_dirs import log_directories as listed_directories
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing, wrapped
from tests.simulation.scripted.disks.changes import blank, full_targets, layouts, unregistered


def _never_blank(original: Callable[..., Any], *args: Any) -> Any:
    return replace(original(*args), blank=False)


def _first_directory(settings: Any, *_: Any, **__: Any) -> str:
    return listed_directories(settings)[0]


def _none(*_: object) -> list[Any]:
    return []


def _nobody_is_gone(original: Callable[..., Any], *args: Any) -> Any:
    return replace(original(*args), gone=frozenset())


MUTANTS: Final = (
    Mutant(
        "a node looks for its metadata log only in the first directory",
        (Patch(log_directories, "metadata_home", _first_directory),),
        promise="does not refuse to start and to format|has a metadata log in each",
        seed=1,
        alone=layouts.run,
        in_ci=True,
    ),
    Mutant(
        "a move to a disk that is too small is accepted",
        (Patch(ReplicaMoves, "check_room", nothing),),
        promise="a move to a disk that is too small is accepted",
        seed=1,
        alone=full_targets.between_disks,
        in_ci=True,
    ),
    Mutant(
        "a move between disks goes on although the room is gone",
        (Patch(ReplicaMoves, "_take_room", always),),
        promise="a copy that does not fit stays",
        seed=1,
        alone=full_targets.between_disks,
    ),
    Mutant(
        "a replica from another broker takes the room that producers need",
        (Patch(DiskSpace, "may_copy", lambda space, disk, size: space.may_write(disk, size, space._clock())),),
        promise="takes no records, because its disk is full",
        seed=1,
        alone=full_targets.between_brokers,
        in_ci=True,
    ),
    Mutant(
        "the balancer plans without looking at free space",
        (Patch(BrokerLoads, "rooms", nothing),),
        promise="a broker that has no room for it",
        seed=1,
        alone=full_targets.by_the_balancer,
    ),
    Mutant(
        "the balancer waits for a move whose target has filled up",
        (Patch(BrokerLoads, "is_out_of_room", nothing),),
        promise="the move is not taken back",
        seed=1,
        alone=full_targets.taken_back,
    ),
    Mutant(
        "an unregistered broker stays the leader of its partitions",
        (Patch(registration, "changes_after_unclean_shutdown", _none),),
        promise="takes no records after one of its brokers was unregistered",
        seed=2,
        alone=unregistered.run,
    ),
    Mutant(
        "the balancer does not replace an unregistered broker",
        (wrapped(balancer, "_brokers", _nobody_is_gone),),
        promise="replicas stay",
        seed=4,
        alone=unregistered.run,
    ),
    Mutant(
        "a partition that never had a record reports a loss",
        (wrapped(topics, "partition_record", _never_blank),),
        promise="the losses of .*unused",
        seed=1,
        alone=blank.run,
    ),
    Mutant(
        "a partition stays blank although it has records",
        (Patch(FirstRecords, "heed", nothing),),
        promise="the losses of .. are reported",
        seed=1,
        alone=blank.run,
        in_ci=True,
    ),
    Mutant(
        "a first record waits for the controllers for ever",
        (Patch(first_records, "LONGEST_HOLD", 1e9),),
        promise="is not acknowledged while no controller runs",
        seed=1,
        alone=blank.run,
    ),
)
