"""Controllers that are restored from a backup: a few runs; `python -m tests.simulation restored` makes many."""

from __future__ import annotations

import pytest

from barnabas.storage.disk.journal import JOURNAL
from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.controllers.restored import LastCopy, LastCopyAfterStop, LastCopyTooLate, run_restored
from tests.simulation.world.cluster import WRITE_CACHING


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, 3, 4, 6, 7, 16, proof=[2, 9]))
def test_no_acknowledged_record_is_lost_with_the_controllers_memory(seed: int) -> None:
    run_restored(seed)


@pytest.mark.costly
@pytest.mark.parametrize("seed", [2, 29])
def test_metadata_logs_that_begin_behind_snapshots(seed: int) -> None:
    run_restored(seed, snapshots=True)


@pytest.mark.parametrize(("kind", "seed"), [(LastCopyAfterStop, 3), (LastCopyAfterStop, 4), (LastCopyTooLate, 3)])
def test_stale_replicas_wait_for_the_last_copy_also_if_no_logs_are_compared(kind, seed):
    run_restored(seed, kind=kind)


@pytest.mark.parametrize(
    ("caches", "wait_ms", "folders"),
    [("true", "300000", ["safe-0"] * 3), ("true", "0", ["safe-0_second"]), ("false", "300000", ["safe-0_second"])],
)
def test_a_log_is_set_aside_only_if_two_stale_replicas_do_not_wait_for_it(caches, wait_ms, folders):
    """Old disks leave no mark. Durable replicas cannot tell this from a power cut after which a host stays away."""
    kept = []

    class Overruled(LastCopy):
        replicas_by_hand = 3

        async def play(self):
            for node in self._cluster.brokers:
                node.configure({"barnabas.unclean.recovery.timeout.ms": wait_ms, WRITE_CACHING: caches})
            await super().play()

        def _check(self):
            platters = (each for node in self._cluster.brokers for each in node.platters.values())
            files = (file for each in platters for file in each.files() if file[0] != JOURNAL)
            kept.extend(name for name, inode in files if b"alone" in inode.data)

    run_restored(4, kind=Overruled)
    assert [name.split("/")[0].split(".")[0] for name in kept] == folders


def test_a_note_that_hangs_does_not_stop_acknowledgements():
    acknowledged = {}

    class Hung(LastCopy):
        note_seconds = float("inf")

        async def _go_back(self, *_):
            pass

        async def _end(self):
            acknowledged.update(self.acknowledged["safe", 0])

    run_restored(4, kind=Hung)
    assert acknowledged == {"first": 0, "alone": 1}
