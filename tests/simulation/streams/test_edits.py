"""Deployments follow each other. Each has a new host, so only the cluster knows what the state looks like."""

from dataclasses import make_dataclass
from enum import Enum
from functools import partial
from unittest import mock

import msgspec
import pytest
import trio

from barnabas.client import Consumer, NewTopic
from barnabas.streams import App, TopologyError
from barnabas.streams.runtime.checks.edits import Shapes
from barnabas.streams.runtime.topics import prepare_topics
from barnabas.streams.runtime.waiting import log
from barnabas.streams.serdes import PYTHON, classes
from barnabas.streams.status import TOPOLOGY_KEY, read_status
from tests.simulation.scripted.script import until
from tests.simulation.streams.script import KEYS, running, story
from tests.simulation.streams.test_losses import stop


def defined(kind):
    """As in a new process, in which no other class has this name."""
    classes.remember(kind, kind.__module__, {})
    return kind


async def deploy(shop, build, rounds):
    """Returns the distinct results so far."""
    host = shop.start(build)
    await shop.send()
    results = await shop.results(rounds)
    await stop(host)
    return set(results)


async def check(shop, build):
    return await prepare_topics(shop.client, build(shop.cluster.bootstrap)._instance()._program, shop.producer)


def with_status(members, bootstrap, *, migrates=False):
    status = defined(Enum("Progress", members))
    steps = [lambda old: status[["NEW", "PAID"][old["value"] - 1]]] if migrates else []
    app = App("shop", bootstrap, migrations={"status": steps})
    table = app.stream("in", value=str).group_by_key().aggregate(lambda: status.PAID, lambda it, _: it, name="status")
    table.map(lambda it: it.name).to("out")
    return app


@story
async def test_an_enum_with_other_numbers_is_refused_until_it_has_a_migration(shop):
    await deploy(shop, partial(with_status, "NEW PAID"), 1)
    await check(shop, partial(with_status, "NEW PAID SENT"))
    edited = partial(with_status, "NEW CANCELLED PAID")
    with pytest.raises(TopologyError, match="the member PAID of Progress is stored as 2, and is now 3"):
        await check(shop, edited)
    for rounds in (2, 3):
        assert await deploy(shop, partial(edited, migrates=True), rounds) == {b'"PAID"'}
    assert {shape.version for shape in (await read_status(shop.client, "shop")).shapes.values()} == {1}
    with pytest.raises(TopologyError, match="status needs the migrations of the last start"):
        await check(shop, edited)


@story
async def test_the_first_start_records_the_enums_of_an_earlier_release_and_warns(shop):
    with mock.patch.object(Shapes, "_write"):
        await deploy(shop, partial(with_status, "NEW PAID"), 1)
    earlier = msgspec.structs.replace((await read_status(shop.client, "shop")).deployment, first_counts={})
    await shop.producer.send("shop-status", msgspec.json.encode(earlier), key=TOPOLOGY_KEY)
    with mock.patch.object(log, "warning") as warning:
        for _ in range(2):
            await check(shop, partial(with_status, "NEW PAID"))
    assert [call.args[1:] for call in warning.call_args_list] == [("status", "Progress")]
    with pytest.raises(TopologyError, match="PAID of Progress is stored as 2"):
        await check(shop, partial(with_status, "NEW CANCELLED PAID"))


@story
async def test_a_class_that_other_code_has_stored_since_the_start_is_checked_before_the_commit(shop):
    async def store(members):
        shapes = started.pop().shapes
        shapes._ledger.values("status", PYTHON).encode(Enum("Progress", members).PAID)
        await shapes.record()

    started = [(await check(shop, partial(with_status, "PAID")))[0] for _ in range(3)]
    await store("NEW PAID SENT")
    await store("NEW PAID")
    with pytest.raises(TopologyError, match=r"another instance.*PAID of Progress is stored as 2, and is now 3"):
        await store("NEW CANCELLED PAID")
    await check(shop, partial(with_status, "NEW PAID SENT"))


def with_customers(more, bootstrap, **options):
    app = App("shop", bootstrap)
    customers = app.table("customers", value=make_dataclass("Customer", [("name", str), *more]), **options)
    app.stream("in", value=str).join(customers, lambda _, it: getattr(it, "blocked", "unknown")).to("out")
    return app


BEFORE, AFTER = partial(with_customers, []), partial(with_customers, [("blocked", bool, False)])


async def add_customers(shop):
    await shop.admin.create_topics([NewTopic("customers", 2)])
    await shop.producer.send_columns("customers", [b'{"name": "Ada", "blocked": true}'] * len(KEYS), keys=KEYS)


@story
async def test_a_new_field_of_a_table_has_the_value_of_the_topic(shop):
    await add_customers(shop)
    await deploy(shop, partial(BEFORE, whole_records=True), 1)
    assert await deploy(shop, partial(AFTER, whole_records=True), 2) == {b'"unknown"', b"true"}


@story
async def test_a_changelog_has_only_the_declared_fields(shop):
    await add_customers(shop)
    await deploy(shop, BEFORE, 1)
    async with Consumer(shop.client) as consumer:
        await consumer.assign({("shop-customers-changelog", 0): 0})
        assert (await anext(consumer)).value[8:] == b'{"name":"Ada"}'
    with pytest.raises(TopologyError, match="without the topic's blocked"):
        await check(shop, AFTER)


@story
async def test_a_table_of_an_earlier_release_gains_a_field_by_reading_its_topic_again(shop):
    await add_customers(shop)
    with mock.patch.object(Shapes, "_write"):
        await deploy(shop, BEFORE, 1)
    for _ in range(2):
        with pytest.raises(TopologyError, match=r"without the topic's blocked.*--topic customers --to-earliest"):
            await check(shop, AFTER)
        await check(shop, BEFORE)
    await shop.admin.alter_group_offsets("shop", {("customers", 0): 0, ("customers", 1): 0})
    assert await deploy(shop, AFTER, 2) == {b'"unknown"', b"true"}
    await check(shop, AFTER)


def regrouping(field, bootstrap, **options):
    app, kind = App("shop", bootstrap, **options), defined(make_dataclass("Parcel", [field]))
    app.stream("in", value=str).map(kind).group_by(lambda it: getattr(it, field)).count(name="seen").to("out")
    return app


@story
async def test_a_repartition_topic_binds_a_class_only_while_it_has_unprocessed_records(shop):
    await deploy(shop, partial(regrouping, "id"), 1)
    offsets = await shop.admin.group_offsets("shop")
    await shop.admin.alter_group_offsets("shop", {("shop-seen-repartition", 0): 0})
    with pytest.raises(TopologyError, match=r"seen-repartition no longer fit: Parcel\.code is new and has no default"):
        await check(shop, partial(regrouping, "code"))
    await shop.admin.alter_group_offsets("shop", {place: at.offset for place, at in offsets.items()})
    assert await deploy(shop, partial(regrouping, "code"), 2) == {b"1", b"2"}


@story
async def test_more_partitions_leave_the_state_behind_a_repartition_topic_alone(shop):
    host = shop.start(partial(regrouping, "id"), auto_offset_reset="latest")
    await until(lambda: running(host) == 4, 10, "it does not run")
    await shop.send()
    await shop.counted(1)
    await shop.admin.create_partitions({"in": 4})
    await trio.sleep(1)
    await shop.client.refresh(["in"])
    await shop.send(partition=3)
    await shop.counted(2)
