"""Users who may change nothing race with an operator who creates topics, while nodes die.

Mallory has no permission at all. The reader may read the new topics. Both send drawn requests to any node, and name the
topics that are just being created. They also know the id of a hidden topic. They must never learn its name, no topic
may vanish or change, and no broker may try out their settings.
"""

from __future__ import annotations

import random
from typing import Any, Final

import trio

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.admin.acls import Acl, AclOperation, AclPattern, AclResource
from barnabas.metadata.records import ResourceType
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.security.logins import kill_nodes
from tests.simulation.scripted.security.permissions import guarded_settings, insist, logged_in
from tests.simulation.workloads.drawn_requests import Drawer, served
from tests.simulation.workloads.raw_client import RawClient
from tests.simulation.world.anatomy import deciding_image_of
from tests.simulation.world.cluster import Cluster, Violation

_HIDDEN: Final = "payroll"
_TOPICS: Final = 25
_TIMEOUT: Final = 30.0
_ALTERING: Final = (ApiKey.ALTER_CONFIGS, ApiKey.INCREMENTAL_ALTER_CONFIGS)
_FAVOURITES: Final = (ApiKey.DELETE_TOPICS, ApiKey.METADATA, *_ALTERING)
"""Half of all requests are of these APIs."""


def run_seed(seed: int) -> None:
    """Violation if one of the two users learns or changes something."""
    rng = random.Random(f"{seed}/intruder")

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        async with logged_in(cluster, "ops") as client, trio.open_nursery() as nursery:
            ops, names = Admin(client), []
            await _create(cluster, ops, _HIDDEN)
            reads = Acl(AclResource.TOPIC, "new-", "User:reader", AclOperation.READ, pattern=AclPattern.PREFIXED)
            await insist(lambda: ops.create_acls([reads]))
            before = cluster.newest_image.configs
            nursery.start_soon(kill_nodes, cluster, rng)
            for number in range(_TOPICS):
                names.append(f"new-{number}")
                async with trio.open_nursery() as race:
                    for user in ("mallory", "reader", "reader"):
                        race.start_soon(_intrude, cluster, user, names[-1], random.Random(rng.random()))
                    await _create(cluster, ops, names[-1])
                    await trio.sleep(rng.uniform(0.0, 0.05))
                    race.cancel_scope.cancel()
                await trio.sleep(rng.uniform(0.0, 0.2))
            await _create(cluster, ops, "last")  # everything before it is committed too
            image = cluster.newest_image
            found = {topic.name: len(topic) for topic in image.topics}
            if found != dict.fromkeys([_HIDDEN, *names, "last"], 1) or image.configs != before:
                raise Violation(f"users without permission have changed topics or settings: {found}")
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=3, brokers=2, settings=guarded_settings("mallory", "reader"))


async def _create(cluster: Cluster, ops: Admin, name: str) -> None:
    async def once() -> None:
        outcome = (await ops.create_topics([NewTopic(name, 1, 1)]))[name]
        if isinstance(outcome, Exception) and getattr(outcome, "code", None) != ErrorCode.TOPIC_ALREADY_EXISTS:
            raise outcome

    await insist(once)
    await until(lambda: name in cluster.newest_image.topics.ids, _TIMEOUT, f"{name} was created, and is gone")


async def _intrude(cluster: Cluster, user: str, name: str, rng: random.Random) -> None:
    client, hidden_id = RawClient(cluster, user), cluster.newest_image.topics.ids[_HIDDEN]
    choices = {kind: served(kind) for kind in ("broker", "controller")}
    while True:
        active = cluster.active_controller()
        node = active if active is not None and rng.random() < 0.5 else rng.choice(cluster.nodes)
        apis = choices["broker" if node.is_broker else "controller"]
        key, version = rng.choice([each for each in apis if each[0] in _FAVOURITES] if rng.random() < 0.5 else apis)
        ids = [hidden_id, hidden_id if active is None else deciding_image_of(active).topics.ids.get(name, hidden_id)]
        request = Drawer(rng.random(), [name], ids).request(key, version)
        answer = await client.ask(node, request, version)
        if answer is None:
            await trio.sleep(0.2)
        elif _HIDDEN in repr(answer):
            raise Violation(f"{user} learns a hidden name from {request}: {answer}")
        elif key in _ALTERING and any(map(_was_tried, answer.responses)):
            raise Violation(f"{node} tries out the settings of {user}: {answer}")


def _was_tried(result: Any) -> bool:
    return result.resource_type == ResourceType.BROKER and result.error_code != ErrorCode.CLUSTER_AUTHORIZATION_FAILED
