"""The operator takes over a topic that keeps its records for ever, with a resource that omits that setting."""

from __future__ import annotations

import trio

from barnabas.client.admin import BROKER, Admin, NewTopic
from barnabas.client.producer import Producer
from barnabas.kube.topics.takeover import KeptTopic, plan_kept_topics
from barnabas.operations.declared.topics import apply_topics
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.setting_life import ONE_BROKER
from tests.simulation.world.cluster import Cluster, Violation

_RETENTION = 5.0


def run_seed(seed: int) -> None:
    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, 30.0, "the cluster is not ready")
        async with cluster.client("client-0") as client, Producer(client) as producer:
            admin = Admin(client)
            await admin.alter_configs(BROKER, {"": {"log.retention.ms": str(int(_RETENTION * 1000))}})
            await admin.create_topics([NewTopic("ledger", 1, 1, {"retention.ms": "-1"})])
            await producer.send("ledger", b"x", timestamp=1)
            plans = await plan_kept_topics(admin, [KeptTopic("ledger", is_takeover=True)])
            await apply_topics(admin, list(plans.values()))
            await trio.sleep(6 * _RETENTION)
            [start] = (await admin.list_offsets({("ledger", 0): "earliest"})).values()
            if start.offset:
                raise Violation("the takeover has deleted records")

    play(seed, script, controllers=1, brokers=1, settings=ONE_BROKER)
