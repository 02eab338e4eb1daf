"""A broker knows a change by the time it answers for it."""

from unittest import mock

import pytest
import trio

from barnabas.client.admin import TOPIC, Admin, NewTopic
from barnabas.client.errors import BrokerError
from barnabas.server.quorum.driver import Quorum
from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.scripted.script import play, until


@pytest.mark.parametrize(("delay", "is_known"), [(0.5, True), (5, False)])
def test_the_answer_waits_for_a_slow_disk_but_not_for_ever(delay, is_known):
    read = Quorum.read_committed

    async def slowly(quorum, offset):
        if "Loader" in quorum._on_commit.__qualname__:
            await trio.sleep(delay)
        return await read(quorum, offset)

    async def script(cluster):
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        async with Site(cluster).client() as client:
            admin = Admin(client)
            with mock.patch.object(Quorum, "read_committed", slowly):
                assert (await admin.create_topics([NewTopic("t", 1, 1)]))["t"].topic_id
                assert isinstance((await admin.describe_configs(TOPIC, ["t"]))["t"], BrokerError) != is_known

    play(1, script, controllers=1, brokers=1, settings={})
