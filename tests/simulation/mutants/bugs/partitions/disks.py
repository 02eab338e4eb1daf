"""Bugs that replaced and failed disks bring out."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from barnabas.broker.log_dirs.assignment_sender import AssignmentSender
from barnabas.broker.log_dirs.recovered_directories import ReturnedDirectories
from barnabas.broker.logs.disk_space import DiskSpace
from barnabas.controller.brokers import heartbeats, registration
from barnabas.controller.partitions import alter_partition
from barnabas.controller.state.state import ControllerState
from tests.simulation.mutants import alone
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing
from tests.simulation.scripted.disks import failed_directories, returned_directories


def _known_directories(state: Any, partition: Any, members: Any) -> tuple[bytes, ...]:
    directories: tuple[bytes, ...] = partition.directories
    return directories


def _has_known_directory(self: ControllerState, broker: Any, partition: Any) -> bool:
    return bool(broker.has_directory(partition.directory(broker.id)))


def _none(*_: object) -> list[Any]:
    return []


_replaced = partial(Mutant, alone=alone.disks)


MUTANTS: Final = (
    Mutant(
        "a broker writes until its disk is full",
        (Patch(DiskSpace, "may_write", always),),
        promise="has no room, and writes to",
        seed=1,
        kinds=("little room",),
    ),
    _replaced(
        "nobody learns where a replica went whose disk was replaced",
        (
            Patch(AssignmentSender, "assign", nothing),
            Patch(alter_partition, "_directories", _known_directories),
            Patch(ControllerState, "has_replica", _has_known_directory),
        ),
        promise="is not led and complete",
        seed=1,
    ),
    Mutant(
        "a controller takes no notice of a log directory that failed",
        (Patch(heartbeats, "directories_failed", _none),),
        promise="takes no records though only one directory failed",
        seed=1,
        alone=failed_directories.run,
    ),
    Mutant(
        "a broker does not use a log directory again that works again",
        (Patch(ReturnedDirectories, "failed", nothing),),
        promise="does not use .* again",
        seed=1,
        alone=returned_directories.run,
        in_ci=True,
    ),
    Mutant(
        "controllers count on replicas whose disk came back without their latest records",
        (Patch(registration, "changes_with_returned_directories", _none),),
        promise="lacks acknowledged records",
        seed=1,
        alone=returned_directories.run,
    ),
)
