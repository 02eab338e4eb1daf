"""Bugs of a log on disk, and of what it remembers of producers."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from barnabas.storage.disk import checkpoint
from barnabas.storage.log.blocking_work import Flush
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.recovery import _Recovery
from barnabas.storage.producers.state import ProducerStates
from tests.simulation.mutants.mutant import POWER, STOPS, Mutant, Patch, nothing, wrapped
from tests.simulation.scripted.disks import cut_logs


def _forget_producers(original: Callable[..., Any], log: PartitionLog, *args: Any, **kwargs: Any) -> Any:
    result = original(log, *args, **kwargs)
    log.producers = ProducerStates(log.log_end_offset)
    return result


def _cut_without_sync(original: Callable[..., Any], log: PartitionLog, end: int, *_: object) -> Any:
    return original(log, end)


def _resume_without_producers(original: Callable[..., Any], *args: Any) -> Any:
    resumed = original(*args)
    return resumed and (ProducerStates(resumed[0].end_offset), resumed[1])


def _take_without_freezing(original: Callable[..., Any], states: ProducerStates) -> Any:
    return replace(original(states), states=states._producers.values())


MUTANTS: Final = (
    Mutant(
        "files stay open when a node stops",
        (Patch(PartitionLog, "release", nothing),),
        promise="has ended, and left the file",
        seed=1,
        seconds=1.5,
    ),
    Mutant(
        "syncs do nothing, though acknowledged means synced",
        (Patch(Flush, "run", nothing),),
        promise="is in sync with .*, but ends at",
        seed=12,
        kinds=POWER,
        synced=True,
    ),
    Mutant(
        "a cut is not durable before it is written over",
        (wrapped(PartitionLog, "_make_durable", _cut_without_sync),),
        promise="a batch that was truncated at .* is back",
        seed=1,
        in_ci=True,
        alone=cut_logs.run,
    ),
    Mutant(
        "checkpoints are not compared with their checksums",
        (Patch(checkpoint, "verified", lambda data: data),),
        promise="epoch",
        seed=1,
        kinds=("spoilt indexes",),
        pause=0.5,
        length=0.5,
    ),
    Mutant(
        "a recovery that begins within a segment forgets the producers before that",
        (wrapped(_Recovery, "_resume", _resume_without_producers),),
        promise="its producers are .*, but by its batches",
        seed=4,
        kinds=STOPS,
        synced=True,
    ),
    Mutant(
        "a snapshot that waits for its flush takes in later batches",
        (wrapped(ProducerStates, "frozen", _take_without_freezing),),
        promise="its producers are .*, but by its batches",
        seed=3,
        kinds=("process crash", "slow disks"),
        synced=True,
        settings={"replica.high.watermark.checkpoint.interval.ms": 200},
    ),
    Mutant("duplicates are not recognised", (Patch(ProducerStates, "check", nothing),), promise="duplicate:", seed=3),
    Mutant(
        "followers do not note producers",
        (wrapped(PartitionLog, "append_as_follower", _forget_producers),),
        promise="its producers are .*, but by its batches",
        seed=1,
    ),
)
