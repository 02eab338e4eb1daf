"""Each part goes on where an earlier release stopped. `tests/support/releases/parts_writer.py` shows where that was."""

from __future__ import annotations

import shutil
from dataclasses import replace

import pytest
import trio

from barnabas.client import Admin, BrokerError, ShareConsumer
from barnabas.operations.repairs import acknowledge_losses, list_losses
from tests.support.releases.stored_nodes import copy_of, formats, running
from tests.support.releases.stored_parts import SOURCE
from tests.support.sql.engines import until
from tests.support.waiting import SECONDS

pytestmark = pytest.mark.cluster


@pytest.fixture(params=formats(since=3))
def site(request, tmp_path):
    return copy_of(request.param, tmp_path / "cluster")


@pytest.fixture(params=[True, False], ids=["from stores", "from changelogs"])
def has_stores(request, site):
    if not request.param:
        shutil.rmtree(site.home / "state")
    return request.param


async def test_the_bucket_is_read_and_takes_more(site):
    on_disk = b"".join(path.read_bytes() for path in site.home.glob("broker-*/data/archive-0/*.log"))
    assert (b"old 0" in on_disk, b"local 2" in on_disk) == (False, True)
    async with running(site):
        assert await site.texts("archive") == ["old 0", "old 1", "local 2"]
        await site.send("archive", "new 3")
        await site.move_to_bucket("archive", end=4)
        assert await site.texts("archive") == ["old 0", "old 1", "local 2", "new 3"]


@pytest.mark.parametrize("site", formats(since=4), indirect=True)
async def test_a_tiered_log_stays_trimmed(site):
    assert len(list(site.home.glob("broker-*/data/trimmed-0/ordered-start-1"))) == 2
    async with running(site):
        assert await site.texts("trimmed") == ["kept 1"]


@pytest.mark.parametrize("site", formats(since=5), indirect=True)
async def test_a_loss_is_reported_and_its_segment_kept_until_it_is_acknowledged(site):
    async def has_quarantined_segment():
        return any(site.home.glob("broker-1/data/holed-0/*.damaged"))

    async with running(site) as cluster, Admin(cluster) as admin:
        await site.send("holed", "new 3")
        served = [(record.offset, record.value) for record in await site.records("holed")]
        assert served == [(0, b"kept 0"), (2, b"kept 2"), (3, b"new 3")]
        losses = await list_losses(admin)
        assert list(losses) == [1]
        assert [(each.topic, each.start, each.end, each.is_exact) for each in losses[1]] == [("holed", 1, 2, True)]
        assert await has_quarantined_segment()
        await acknowledge_losses(admin, losses)
        await until(has_quarantined_segment, False)
        assert await list_losses(admin) == {}


async def test_the_queue_delivers_only_unfinished_jobs(site):
    delivered = []
    async with running(site) as cluster, ShareConsumer(cluster, group="queue", topics="jobs") as queue:
        await site.send("jobs", "new")
        with trio.fail_after(SECONDS):
            async for job in queue:
                delivered.append((job.value, job.delivery_count))
                if job.value == b"new":
                    queue.stop()
    assert delivered == [(b"released", 2), (b"waiting", 1), (b"new", 1)]


@pytest.mark.parametrize("site", formats(since=6), indirect=True)
async def test_only_the_waiting_record_is_forwarded_when_it_is_due(site):
    async with running(site):
        async with site.forwarder() as forwarder:
            await forwarder.forward_due()
        assert await site.texts("reminders") == ["arrived"]
        async with site.forwarder(ahead=2 * 86_400) as forwarder:
            await forwarder.forward_due()
        assert await site.texts("reminders") == ["arrived", "waiting"]


async def test_the_link_copies_on(site):
    async with running(site):
        with pytest.raises(BrokerError, match="mirror"):
            await site.send("far", "written to the copy")
        await replace(site, bootstrap=SOURCE).send("far", "far 3")
        copied = [(record.offset, record.value) for record in await site.records("far", at_least=3)]
    assert copied == [(1, b"far 1"), (2, b"far 2"), (3, b"far 3")]


async def test_connectors_go_on_from_their_offsets(site):
    async def has_the_new_line():
        return "three" in await site.written_by_sink()

    with (site.home / "connect" / "in.txt").open("a") as file:
        file.write("three\n")
    async with running(site):
        async with site.connect() as herder:
            assert sorted((await herder.state()).connectors) == ["in", "out", "stopped"]
            await until(has_the_new_line)
        assert await site.texts("lines", at_least=3) == ["one", "two", "three"]
    assert await site.written_by_sink() == ["one", "two", "three"]
    assert not (site.home / "connect" / "stopped.txt").exists()


@pytest.mark.usefixtures("has_stores")
async def test_queries_go_on_from_their_state(site):
    async with running(site), site.sql() as sql:
        assert sorted(each["name"] for each in (await sql.run("SHOW STREAMS;"))["streams"]) == ["BIG", "SALES"]
        before = await site.objects("TOTALS")
        await sql.run("INSERT INTO sales VALUES ('tea', 6);")
        tea = {"TOTAL": 9, "MEAN": 3.0, "PARTS": [1, 2, 6]}
        assert await site.objects("TOTALS", at_least=len(before) + 1) == [*before, tea]
        assert await site.objects("BIG", at_least=3) == [{"QTY": 2}, {"QTY": 3}, {"QTY": 6}]
        assert await sql.rows("SELECT total FROM totals WHERE product = 'cake';") == [(3,)]


async def test_an_application_goes_on_from_its_state(site, has_stores):
    async with running(site), site.streams() as instance:
        minute = (await site.records("purchases"))[0].timestamp
        await site.send("purchases", "4.10", key=b"Ada", timestamp=minute + 63_000)
        await site.send("purchases", "0.50", key=b"Eve", timestamp=minute + 600_000)  # closes all windows
        baskets = await site.objects("baskets", at_least=5)
        assert [basket["total"] for basket in baskets] == ["1.10", "2.10", "4.20", "8.30", "0.50"]
        assert baskets[3]["prices"] == ["1.10", "3.10", "4.10"]
        assert await site.objects("minutes", at_least=3) == [1, 2, 1]  # Ada, Ada, Bob
        assert await site.objects("visits", at_least=2) == [1, 3]  # Bob, Ada
        assert (instance.counts.restored == 0) == has_stores
