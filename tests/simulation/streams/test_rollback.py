"""Release 0.3 cannot read stairs, so it must never get a task that may have some."""

import msgspec
import pytest
from msgspec.structs import replace

from barnabas.client import Consumer
from barnabas.client.groups.assignor import MemberSubscription
from barnabas.client.positions import OffsetAndMetadata
from barnabas.operations.errors import OperationError
from barnabas.streams import App
from barnabas.streams.assignment.protocol import SEAL, GroupAssignment, Layout
from barnabas.streams.operations.rollback import allow_rollback
from barnabas.streams.status import read_status
from barnabas.streams.task.checkpoint import Checkpoint, Stair
from tests.simulation.scripted.script import until
from tests.simulation.streams.script import running, story
from tests.simulation.streams.test_losses import stop


def sorting(bootstrap):
    app = App("shop", bootstrap)
    app.stream("in", value=str).group_by(str).reduce(max, name="last").to("out")
    return app


async def start(shop):
    host = shop.start(sorting)
    await until(lambda: running(host) == 4, 30, "it does not run")
    return host


@story
async def test_an_old_member_keeps_all_work_until_a_new_one_has_had_some(shop):
    group = (await start(shop)).process.instance.session.context.group
    layout = Layout({name: group.layout.parts[name] for name, _ in group.layout.tasks})
    old = msgspec.json.encode(replace(group._offer(), name="old", started_at=1.0, layout=layout))
    sealed = group.user_data(frozenset())

    async def assigned(**offers):
        members = [MemberSubscription(name, frozenset(), user_data=data) for name, data in offers.items()]
        return await group.assign(members, {})

    before, after = await assigned(old=old, new=sealed.removeprefix(SEAL)), await assigned(old=old, new=sealed)
    assert [len(it["old"].partitions) for it in (before, after)] == [4, 0]
    assert msgspec.json.decode(before["old"].user_data, type=GroupAssignment).outdated == [group._offer().name]
    for words in (sealed, after["old"].user_data):
        with pytest.raises(msgspec.DecodeError):
            msgspec.json.decode(words)


@story
async def test_the_fence_stays_while_an_instance_runs_or_an_offset_has_stairs(shop):
    async def is_fenced():
        return (await read_status(shop.client, "shop")).is_fenced

    async def commit(checkpoint):
        async with Consumer(shop.client, group="shop", enable_auto_commit=False) as consumer:
            await consumer.commit({("shop-last-repartition", 0): OffsetAndMetadata(0, checkpoint.text())})

    host = await start(shop)
    with pytest.raises(OperationError, match="still runs"):
        await allow_rollback(shop.admin, "shop")
    await stop(host)
    await commit(Checkpoint(stairs={0: [Stair(2, 5, 1, 5)]}))
    with pytest.raises(OperationError, match="would repeat records of shop-last-repartition"):
        await allow_rollback(shop.admin, "shop")
    assert await is_fenced()
    await commit(Checkpoint())
    await allow_rollback(shop.admin, "shop")
    assert not await is_fenced()
    await start(shop)
    assert await is_fenced()
