"""A directory with a partition's only replica is taken out of `log.dirs`, and put back."""

import pytest
import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.producer import Producer
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.anatomy import image_of, replicas_of
from tests.simulation.world.cluster import START_MS, Cluster


@pytest.mark.parametrize("seed", [1, 2])
def test_its_log_replaces_the_empty_one(seed):
    trace = Trace()

    async def settled(cluster):
        [broker] = cluster.brokers
        with trio.fail_after(60):
            while not cluster.is_ready() or any(it.lost_replicas for it in image_of(broker).topics.hosted_by(1)):  # noqa: ASYNC110
                await trio.sleep(0.1)
        return [each.log.log_end_offset for each in replicas_of(broker)]

    async def main():
        async with trio.open_nursery() as nursery:
            settings = {"http.listener": "none"}
            cluster = Cluster(
                seed, nursery, trace, controllers=1, brokers=1, clients=1, settings=settings, directories=2
            )
            cluster.start()
            await settled(cluster)
            async with cluster.client("client-0") as client, Producer(client) as producer:
                await Admin(client).create_topics([NewTopic("t", 4, 1)])
                for partition in range(4):
                    await producer.send("t", b"v", partition=partition, timestamp=START_MS)
            [broker] = cluster.brokers
            paths = list(broker.platters)
            for listed, ends in (paths[:1], [0, 0, 1, 1]), (paths, [1, 1, 1, 1]):
                await broker.stop()
                broker.configure({"log.dirs": ",".join(listed)})
                broker.start()
                assert sorted(await settled(cluster)) == ends
            assert not [name for each in broker.platters.values() for name, _ in each.files() if "-stray" in name]
            nursery.cancel_scope.cancel()

    with trace.takes_logs():
        scheduler.run(seed, main)
