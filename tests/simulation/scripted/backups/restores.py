"""A restore harms nothing that a cluster has, and omits nothing that the backup has."""

from __future__ import annotations

import trio

from barnabas.client.admin import TOPIC, Admin, QuotaEntity
from barnabas.client.queues.share_consumer import ShareConsumer
from barnabas.operations.errors import InvalidInput
from barnabas.protocol.acls import Acl, AclOperation, AclResource
from barnabas.registry.records import Schema, SchemaVersion, encode
from barnabas.registry.subjects import Subject
from tests.simulation.mirror.sites import TIMEOUT
from tests.simulation.scripted.backups.sites import contents, expect, story, story_with_denials
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import Violation

_BENS = Acl(AclResource.TOPIC, "salaries", "User:ben", AclOperation.READ)
_BEN = QuotaEntity("ben", None, None)


async def _rights(site):
    async with site.client() as client:
        return [*await Admin(client).describe_acls(), *await Admin(client).describe_quotas()]


async def _state(site, *names):
    async with site.client() as client:
        configs = await Admin(client).describe_configs(TOPIC, names)
    return [site.topic(name).id for name in names], configs, await contents(site, *names)


@story
async def into_a_cluster_in_use(it):
    """A topic is deleted by mistake: in the backup's own cluster, or in one that was restored from it."""
    await it.create("lost", "busy", "emptied")
    await it.change(it.home, lambda admin: admin.create_acls([_BENS]))
    await it.change(it.home, lambda admin: admin.alter_quotas({_BEN: {"producer_byte_rate": 1e6}}))
    lost = await contents(it.home, "lost")
    await it.back_up()
    site = it.rng.choice([it.home, it.spare])
    if site is it.spare:
        await it.restore(site)
        if await _rights(site) != [_BENS, _BEN]:
            raise Violation("a new cluster does not get the backup's rights")

    await it.revoke(site, _BENS.principal)
    await it.change(site, lambda admin: admin.alter_quotas({_BEN: {"producer_byte_rate": None}}))
    await it.write("busy", site=site)
    await it.change(site, lambda admin: admin.alter_configs(TOPIC, {"busy": {"retention.ms": "-1"}}))
    await it.change(site, lambda admin: admin.delete_records(dict.fromkeys(site.places(["emptied"]), -1)))
    await it.delete("lost", site)
    before = await _state(site, "busy", "emptied")

    await it.restore(site, skip_existing=True)
    await expect(site, lost, "the missing topic is not restored")
    if rights := await _rights(site):
        raise Violation(f"revoked rights are back: {rights}")
    if await _state(site, "busy", "emptied") != before:
        raise Violation("the restore has changed a topic that existed")


@story_with_denials
async def unread_topic(it):
    """The newest runs may not read one topic."""
    await it.create("sales", "bills")
    bills = await contents(it.home, "bills")
    await it.back_up()
    for _ in range(it.rng.randint(1, 2)):
        await it.write("sales")
        await it.write("bills")
        await it.back_up(unreadable="bills")

    plan = await it.restore(it.spare)
    await expect(it.spare, bills, "the unread topic does not come from the earlier point")
    await expect(it.spare, await contents(it.home, "sales"), "a topic does not come from the newest point")
    if not plan.inexact:
        raise Violation("a restore from two points calls itself exact")


@story_with_denials
async def deleted_topics(it):
    """Two topics are deleted. One's name gets a new topic, which no run can read."""
    await it.create("kept", "dropped", "reused")
    dropped = await contents(it.home, "dropped")
    await it.back_up()
    await it.delete("dropped")
    await it.delete("reused")
    await it.back_up()
    await it.create("reused")
    await it.back_up(unreadable="reused")

    await it.restore(it.spare)
    await expect(it.spare, await contents(it.home, "kept"), "a topic is not restored")
    if back := [name for name in ("dropped", "reused") if it.spare.topic(name)]:
        raise Violation(f"a deleted topic is back: {back}")
    try:
        await it.restore(it.spare, "dropped")
    except InvalidInput as error:
        raise Violation(f"a deleted topic does not come when it is named: {error}") from error
    await expect(it.spare, dropped, "a deleted topic does not come when it is named")


@story
async def name_with_two_topics(it):
    """A topic is deleted, and a client creates it again before the next run."""
    choices = []
    for _ in range(2):
        await it.create("twice")
        choices.append((await contents(it.home, "twice"), (await it.back_up()).point.number))
        await it.delete("twice")

    try:
        await it.restore(it.home, "twice")
    except InvalidInput as question:
        if not all(f"--point {number}" in str(question) for _, number in choices):
            raise Violation(f"the question lacks a choice: {question}") from question
    else:
        raise Violation("the restore does not ask which topic of that name")
    records, number = it.rng.choice(choices)
    await it.restore(it.home, "twice", point=number)
    await expect(it.home, records, "another topic than the chosen one is restored")


@story
async def beside_another_registry(it):
    """Both registries have ids 1 and 2. They agree on the second alone."""
    for site, first in ((it.home, '"long"'), (it.spare, '"string"')):
        schemas = ((1, "paid-value", first), (2, "agreed-value", '"int"'))
        versions = [SchemaVersion(Subject.read(subject), 1, id, Schema(text)) for id, subject, text in schemas]
        await site.create("_schemas", cleanup_policy="compact")
        await it.send(site, "_schemas", [encode(each) for each in versions])
    for name, id in (("paid", 1), ("copied", 1), ("agreed", 2)):  # no subject is named after `copied`
        await it.home.create(name)
        await it.send(it.home, name, [(None, b"\0" + id.to_bytes(4) + b"\2")])
    await it.back_up()

    for name in ("paid", "copied"):
        plan = await it.restore(it.spare, name)
        if it.spare.topic(name) or "schema id 1" not in "".join(plan.refusals):
            raise Violation(f"{name} is not refused, though its schema id means something else")
    await it.restore(it.spare, "agreed")
    await expect(it.spare, await contents(it.home, "agreed"), "records with an agreed schema are not restored")


@story
async def finished_jobs(it):
    """One job is still running at the backup, and all others are finished."""
    count = it.rng.randint(5, 20)
    slow = it.rng.randrange(count - 1)
    async with it.home.client() as client:
        await Admin(client).create_queue("jobs", partitions=1)
    await it.send(it.home, "jobs", [(None, b"job")] * count)
    delivered = []

    async def work(site, stuck):
        async def job(record):
            delivered.append(record.offset)
            if record.offset == stuck:
                await trio.sleep_forever()

        async with site.client() as client, ShareConsumer(client, group="jobs", topics="jobs") as queue:
            await queue.run(job, concurrency=4)

    async def until_unfinished(site, left):
        with trio.move_on_after(TIMEOUT):
            async with site.client() as client:
                while (await Admin(client).share_group_offsets("jobs"))["jobs", 0].lag != left:  # noqa: ASYNC110
                    await trio.sleep(0.2)
                return
        raise Violation(f"the queue does not get down to {left} jobs")

    async with trio.open_nursery() as nursery:
        nursery.start_soon(work, it.home, slow)
        await until(lambda: len(delivered) == count, TIMEOUT, "jobs wait")
        await until_unfinished(it.home, 1)
        await it.back_up()
        nursery.cancel_scope.cancel()

    delivered.clear()
    await it.restore(it.spare)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(work, it.spare, None)
        await until(lambda: slow in delivered, TIMEOUT, "the unfinished job does not come again")
        await until_unfinished(it.spare, 0)
        nursery.cancel_scope.cancel()
    if again := sorted(set(delivered) - {slow}):
        raise Violation(f"finished jobs come again: {again}")
