"""A cluster, its backup and a spare cluster: what an operator does with them, and what a reader then finds."""

from __future__ import annotations

import random

from barnabas.backup.restoring.plan import Wanted
from barnabas.backup.restoring.planning import plan_restore
from barnabas.backup.restoring.restore import restore
from barnabas.backup.saving.run import RunOptions, run_backup
from barnabas.backup.store import Store
from barnabas.client.admin import Admin
from barnabas.client.producer import Producer
from barnabas.operations.events import Notice
from barnabas.protocol.acls import Acl, AclFilter, AclOperation, AclPermission, AclResource
from tests.simulation.mirror import sites
from tests.simulation.mirror.sites import TIMEOUT
from tests.simulation.scripted.backups import command
from tests.simulation.scripted.script import until
from tests.simulation.scripted.security.permissions import STANDARD
from tests.simulation.workloads.transactions import now_ms
from tests.simulation.world.anatomy import image_of
from tests.simulation.world.cluster import Violation

_USER = "User:ANONYMOUS"


class Story:
    """`home` is backed up into `bucket`, and `spare` begins empty."""

    def __init__(self, home, spare):
        self.home, self.spare = home, spare
        self.rng = random.Random(f"{home.cluster.seed}/backup story")
        self.bucket = home.cluster.store
        self.store = Store(self.bucket.at(command.HOST))

    async def change(self, site, call):
        """A call of the admin client. It returns when all brokers know of it."""
        await site.admin(call)
        await _known_to_all(site)

    async def create(self, *names, site=None):
        """Each topic gets a few records."""
        site = site or self.home
        for name in names:
            await site.create(name, self.rng.randint(1, 3))
            await self.write(name, site=site)

    async def write(self, name, *, size=20, site=None):
        """Each partition gets a few records, with about `size` bytes in all."""
        site = site or self.home
        places = site.places([name])
        for _, index in places:
            count = self.rng.randint(1, 4)
            values = [b"r" + self.rng.randbytes(size // len(places) // count) for _ in range(count)]
            await self.send(site, name, [(None, value) for value in values], index)

    async def send(self, site, name, pairs, index=0):
        async with site.client() as client, Producer(client) as producer:
            for key, value in pairs:
                await producer.send(name, value, key=key, partition=index, timestamp=now_ms())

    async def delete(self, name, site=None):
        await self.change(site or self.home, lambda admin: admin.delete_topics([name]))

    async def back_up(self, *, unreadable=None, **options):
        """One run, which may not read the topic `unreadable`. That needs a `story_with_denials`."""
        if unreadable:
            denial = Acl(AclResource.TOPIC, unreadable, _USER, AclOperation.ALL, permission=AclPermission.DENY)
            await self.change(self.home, lambda admin: admin.create_acls([denial]))
        async with self.home.client(command.HOST) as client:
            result = await run_backup(Admin(client), self.store, RunOptions(**options))
        if unreadable:
            await self.revoke(self.home, _USER)
        if [each.name for each in result.missing] != ([unreadable] if unreadable else []):
            raise Violation(f"the point lacks {result.missing}")
        return result

    async def revoke(self, site, principal):
        async with site.client() as client:
            await Admin(client).delete_acls(AclFilter(principal=principal))
        await _known_to_all(site)

    async def restore(self, site, *names, **wanted):
        """Returns the plan, which is carried out unless it has refusals. Without names it takes all topics."""
        async with site.client(command.HOST) as client:
            admin = Admin(client)
            plan = await plan_restore(admin, self.store, Wanted(topics={name: name for name in names}, **wanted))
            if not plan.refusals:
                result = await restore(admin, self.store, plan, command.ENDPOINT, _no_warning)
                if result.failures or result.unmoved:
                    raise Violation(f"the restore fails: {result}")
        await _known_to_all(site)
        return plan


def _no_warning(event):
    if isinstance(event, Notice) and event.is_warning:
        raise Violation(f"the restore warns: {event.text}")


async def _known_to_all(site):
    offset, nodes = site.image.offset, site.cluster.brokers
    await until(lambda: all(image_of(it).offset >= offset for it in nodes), TIMEOUT, "a broker is behind")


async def contents(site, *names):
    """The records of each partition, by their offsets. A topic that does not exist has no entry."""
    return {place: await site.records(*place) for place in site.places(names)}


async def expect(site, expected, complaint):
    """`expected` is from `contents`."""
    found = await contents(site, *sorted({name for name, _ in expected}))
    if wrong := sorted(place for place in {*found, *expected} if found.get(place) != expected.get(place)):
        raise Violation(f"{complaint}: {wrong}")


def story(script, *, is_super_user=True):
    """Makes a function of a seed. An odd seed's clusters have one node, and an even seed's have three."""

    async def main(home, spare):
        with command.simulated(home.cluster):
            await script(Story(home, spare))

    def play(seed, trace=None):
        brokers = 3 if is_super_user and seed % 2 == 0 else 1
        settings = {
            "authorizer.class.name": STANDARD,
            "allow.everyone.if.no.acl.found": True,
            "share.coordinator.state.topic.num.partitions": 1,
            "share.coordinator.state.topic.replication.factor": brokers,
            "share.coordinator.state.topic.min.isr": 1,
        }
        if is_super_user:
            settings["super.users"] = _USER
        sites.play(seed, main, brokers=brokers, settings=settings, trace=trace)

    return play


def story_with_denials(script):
    """Its clusters have one node. Nodes are the same user as clients here, and several must be super users to start."""

    async def main(it):
        (node,) = it.spare.cluster.nodes  # the denials come with a restore, which an administrator runs
        await node.stop()
        node.configure({"super.users": _USER})
        node.start()
        await until(it.spare.cluster.is_ready, TIMEOUT, "the spare cluster is not ready")
        await script(it)

    return story(main, is_super_user=False)
