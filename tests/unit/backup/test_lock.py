"""One run at a time, and a dead run blocks no other."""

import pytest
import trio
import trio.testing
from msgspec.structs import replace

from barnabas.backup.saving import lock
from barnabas.backup.saving.lock import AnotherRun, locked
from barnabas.backup.store import Store
from barnabas.operations.events import ignore
from barnabas.storage.bucket.errors import Unavailable
from tests.support.buckets import FaultyBucket


@pytest.fixture
def store(monkeypatch):
    monkeypatch.setattr(trio.to_thread, "run_sync", _at_once)
    return Store(FaultyBucket())


async def _at_once(function, *arguments):
    """The clock would jump while a thread works."""
    return function(*arguments)


async def test_a_run_that_lives_keeps_its_lock(store, autojump_clock):
    async with locked(store, ignore):
        await trio.sleep(10 * lock.EXPIRY_SECONDS)
        with pytest.raises(AnotherRun, match="another run is writing"):
            async with locked(store, ignore):
                pass
    began = trio.current_time()
    async with locked(store, ignore) as held:
        assert (held.run, trio.current_time()) == (2, began)


async def test_a_stalled_run_loses_its_lock_and_can_change_nothing(store, autojump_clock, monkeypatch):
    monkeypatch.setattr(lock, "RENEW_SECONDS", 1e9)
    async with locked(store, ignore) as stalled, locked(store, ignore) as second:
        with pytest.raises(AnotherRun, match="taken over"):
            await stalled.update(lambda catalog: replace(catalog, progress=1))
        assert (await store.catalog())[0] == second.catalog


@pytest.mark.parametrize("carried_out", [False, True])
async def test_a_write_whose_response_is_lost_does_not_cost_the_lock(store, autojump_clock, carried_out):
    async with locked(store, ignore) as held:
        store.bucket.fail_next("swap", error=Unavailable, carried_out=carried_out)
        await held.update(lambda catalog: replace(catalog, progress=1))
    catalog, _ = await store.catalog()
    assert (catalog.progress, catalog.lock) == (1, None)


@pytest.mark.parametrize("carried_out", [False, True])
@pytest.mark.parametrize("runs_before", [0, 1])
async def test_a_passing_error_does_not_keep_a_run_from_its_lock(store, autojump_clock, runs_before, carried_out):
    for _ in range(runs_before):
        async with locked(store, ignore):
            pass
    store.bucket.fail_next("swap", error=Unavailable, carried_out=carried_out)
    async with locked(store, ignore) as held:
        assert (held.run, (await store.catalog())[0]) == (runs_before + 1, held.catalog)


async def test_a_run_that_tries_again_does_not_take_the_lock_of_one_that_came_between(store, autojump_clock):
    async def unlucky():
        with pytest.raises(AnotherRun, match="has just begun"):
            async with locked(store, ignore):
                pass

    store.bucket.fail_next("swap", error=Unavailable)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(unlucky)
        await trio.testing.wait_all_tasks_blocked()
        async with locked(store, ignore):
            await trio.sleep(60)
