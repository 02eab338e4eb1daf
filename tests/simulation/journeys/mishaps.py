"""Lost disks, a wrong URL, a lost cluster and a dead-letter topic that refuses, each with the manual's way out."""

from __future__ import annotations

from contextlib import suppress

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.operations.errors import OperationError
from barnabas.operations.tier.planning import plan_restore
from barnabas.operations.tier.restore import execute_restore
from barnabas.operations.transactions import search_hanging
from barnabas.storage.remote.documents import decode
from barnabas.storage.remote.head import Head
from barnabas.storage.remote.names import HEAD, partition_folder
from tests.simulation.journeys.applications import POISON, QUEUE, now_ms
from tests.simulation.journeys.journey import until
from tests.simulation.journeys.ledger import ABORTED, JOBS, LETTERS
from tests.simulation.journeys.upgrades import finalise
from tests.simulation.scripted.controllers.backups import copy_of
from tests.simulation.world.bucket import URL, SimulatedStore

_FIRST = (JOBS, 0)
_TYPO = f"{URL}-typo"


def _uploaded(site, place):
    """Where the partition ends in the bucket."""
    folder = partition_folder(site.cluster.cluster_id, site.topic(place[0]).id, place[1])
    return _end_of(site.cluster.store.objects, f"{folder}/{HEAD}")


def _end_of(objects, name):
    return decode(objects.get(name).data, Head, name).log.end if name in objects.contents else 0


async def lose_disk(journey, *, is_old=False, is_alone=False, has_wrong_url=False):
    """A leader comes back with an empty disk, or with an old copy of its disk.

    `is_alone`: its follower has been down for a while. The promise keeps what the bucket or another disk has.
    """
    await journey.audit()
    site, rng = journey.rng.choice([journey.home, journey.home, journey.copy or journey.home]), journey.rng
    await journey.settle(site)
    state = site.topic(JOBS).partitions[0]
    node = site.cluster.brokers[state.leader - 1]
    stale = [site.cluster.brokers[each - 1] for each in state.replicas if each != node.id and is_alone]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(journey.apps.work, journey.home)
        await trio.sleep(rng.choice([0, rng.uniform(0, 0.6)]))
        earlier = {place: site.leader(*place).last_stable_offset for place in journey.places}
        backup = {path: copy_of(platter) for path, platter in node.platters.items()} if is_old else {}
        for each in stale:
            await each.stop()
    has_groups = "__consumer_offsets" in site.cluster.newest_image.topics.ids  # it takes two brokers to create
    if rng.random() < 0.5 and (has_groups or not stale):
        await journey.apps.drain_all(journey.home)
    await trio.sleep(rng.uniform(0, 1.5))
    journey.note(f"{node} loses its disk")
    await node.kill()
    struck = {node.id, *(each.id for each in stale)}
    for place in journey.places if site is journey.home else ():
        if struck.issuperset(site.topic(place[0]).partitions[place[1]].replicas):
            end = max(_uploaded(site, place), earlier[place] if is_old or stale else 0)
            journey.note(f"{place} has no copy from offset {end} on")
            journey.ledger.lose(place, end)
            journey.true_stops |= {"diverged", "outrun"}
    if is_old:
        node.platters.update(backup)
    else:
        node.replace_disks(*node.platters)
    if has_wrong_url:
        await _run_with_wrong_url(journey, site, node)
    for each in (*stale, node):
        each.start()
    async with journey.perhaps_shaken(site):
        await until(site.cluster.is_ready, f"{site} is not ready")
    await _elect(journey, site)
    async with journey.perhaps_shaken(site):
        await journey.settle(site)
    if journey.has_queue and site is journey.home and journey.plan.brokers == 1 and not is_old:
        await journey.start_queue()  # its position was on that disk alone
    if site is journey.home:
        await journey.apps.write(site)
        await journey.command(site, "transaction abort", _abort_hanging)


async def _abort_hanging(admin):
    """A transaction hangs if the last copy of its marker is gone."""
    hanging, _ = await search_hanging(admin, {}, None, older_than_ms=0, now_ms=now_ms())
    for each in hanging:
        await admin.abort_transaction(each.partition, each.producer)


async def wrong_url(journey):
    if journey.rng.random() < 0.6:
        await lose_disk(journey, is_old=journey.rng.random() < 0.3, has_wrong_url=True)
        return
    site = journey.home
    node = site.cluster.brokers[site.topic(JOBS).partitions[0].leader - 1]
    await node.stop()
    await _run_with_wrong_url(journey, site, node)
    node.start()


async def _run_with_wrong_url(journey, site, node):
    cluster = site.cluster
    journey.note(f"{node} gets a wrong URL")
    node.configure({"barnabas.remote.storage.url": _TYPO})
    node.store = SimulatedStore(-cluster.seed, cluster.nursery, cluster.trace.note, now_ms, _TYPO)
    node.start()
    await _elect(journey, site)
    with trio.move_on_after(3), suppress(ClientError):
        async with site.client() as client:
            await Admin(client).elect_leaders()
        await journey.apps.write(journey.home)
        await trio.sleep(1.5)
    await node.stop()
    journey.note(f"{node} gets the right URL")
    node.configure({"barnabas.remote.storage.url": URL})
    _bring_back(node.store.objects, cluster.store.objects)
    node.store = None


def _bring_back(wrong, right):
    """A partition's first upload cannot know a wrong bucket. `tier status` then asks for its objects."""
    heads = (name for name in wrong.contents if name.endswith(f"/{HEAD}") and not _end_of(right, name))
    folders = tuple(name.removesuffix(HEAD) for name in heads)
    for name, data in wrong.contents.items():
        if name.startswith(folders):
            right.put(name, data)


async def _elect(journey, site):
    """Only while all brokers run, or the election would also give up what the absent ones have."""

    async def elect(admin):
        states = [(topic.name, each) for topic in site.image.topics for each in topic.partitions.values()]
        leaderless = sorted((name, each.index) for name, each in states if each.leader < 0)
        return await admin.elect_leaders(leaderless, unclean=True) if leaderless else {}

    await until(site.cluster.is_ready, f"{site} is not ready")
    await trio.sleep(0.5)
    await journey.command(site, "cluster elect-leaders --unclean", elect)


async def restore(journey):
    """Every node is lost, perhaps while the bucket has half a transaction. A new cluster gets what was uploaded."""
    old, apps, store = journey.home, journey.apps, journey.home.cluster.store
    if not old.image.features.level("share.version"):
        await finalise(journey)
    await journey.tier(old)
    end = old.leader(*_FIRST).log.log_end_offset

    def go_down(*_):
        if _uploaded(old, _FIRST) > end:
            store.moods[""] = "down"

    store.after_write = go_down
    if journey.plan.has("transactions"):
        async with apps.producer(old, transactional=True) as producer:
            await apps.transaction(producer, journey.rng.choice([ABORTED, b"committed"]), [_FIRST] * 2, pause=0.4)
    await apps.write(old)
    await until(lambda: store.moods, "nothing is uploaded")
    for site in journey.sites:
        for node in site.cluster.nodes:
            await node.kill()
    store.unwatch()
    store.moods.clear()
    for place in journey.places:
        journey.ledger.lose(place, _uploaded(old, place))
    journey.move_to(journey.new_site())
    await journey.settle(journey.home)

    async def run(admin):
        bucket = store.at("client-0")
        plans = await plan_restore(admin, bucket, [JOBS], cluster_id=old.cluster.cluster_id, now_ms=now_ms())
        (result,) = await execute_restore(admin, bucket, plans)
        if result.error:
            raise OperationError(result.error)

    with trio.move_on_after(journey.rng.uniform(0, 0.5)):
        await journey.command(journey.home, "tier restore, interrupted", run)
    async with journey.perhaps_shaken(journey.home):
        await journey.command(journey.home, "tier restore", run)
    await journey.create_topics(journey.topics)
    if journey.has_queue:
        await journey.start_queue()


async def refuse_letters(journey):
    if not journey.has_queue:
        return
    site = journey.home
    name, wrong, right = journey.rng.choice(
        [("max.message.bytes", "10", None), ("errors.deadletterqueue.group.enable", "false", "true")]
    )
    await journey.configure(site, LETTERS, {name: wrong})
    await journey.apps.write(site, [POISON])
    await journey.apps.drain(site, QUEUE)
    async with journey.troubled(site):
        await trio.sleep(journey.plan.seconds)
    await journey.configure(site, LETTERS, {name: right})
