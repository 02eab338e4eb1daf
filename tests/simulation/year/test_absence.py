"""Which replicas copy a compacted log again, and what becomes of their old folders."""

from unittest import mock

import pytest
import trio

from barnabas.broker.logs.disk_space import DiskSpace
from barnabas.broker.replication.replica_resets import ReplicaResets
from tests.simulation.year import absence, files
from tests.simulation.year.applications import COMPACTED, TIMEOUT
from tests.simulation.year.stage import KILLED, STOPPED, play
from tests.simulation.year.together import goes_on

pytestmark = pytest.mark.costly


@pytest.mark.parametrize("has_room", [True, False])
def test_the_old_log_stays_until_the_host_is_in_sync_if_there_is_room(has_room, monkeypatch):
    async def script(year):
        async with year.apps.running():
            await absence.away_for_a_week(year, node := year.by_role(COMPACTED)[-1], COMPACTED, STOPPED)
        await goes_on(year)
        assert [aside is not None for aside in kept] == [has_room]
        assert not [name for name in files.root(node) if name.endswith("-stray")]

    def replace(*given):
        with mock.patch.object(DiskSpace, "has_room", return_value=has_room):
            kept.append(original(*given))
        return kept[-1]

    kept, original = [], ReplicaResets._replace
    monkeypatch.setattr(ReplicaResets, "_replace", replace)
    play(1, 3, script)


def test_a_short_absence_needs_no_copy():
    async def script(year):
        async with year.apps.running():
            await trio.sleep(TIMEOUT)
            assert year.leader(COMPACTED, 0).log.removed_below
            async with year.meanwhile(year.by_role(COMPACTED)[0], KILLED):
                await trio.sleep(10)  # half of delete.retention.ms
        await goes_on(year)

    with absence.counting_copies() as copies:
        play(1, 3, script)
    assert not copies.called


def test_a_slow_copy_ends():
    absence.slow_copy(1)


def test_a_repair_waits_rather_than_bring_a_deleted_key_back():
    absence.tombstone_is_lost_without_room(1)
