"""An assignor of the user's in one group with Java's and librdkafka's members, as the leader and as a follower."""

from __future__ import annotations

import pytest

from barnabas.client import Assignor, MemberAssignment
from barnabas.client.blocking import Consumer, Producer
from tests.interop.clients.kinds import KINDS, PYTHON_KINDS
from tests.interop.clients.rebalances import Group
from tests.support.waiting import eventually
from tests.support.workloads.producer import create_topic

pytestmark = pytest.mark.cluster

PARTITIONS = 4
BY_NAME = {kind.name: kind for kind in [*KINDS, *PYTHON_KINDS]}


class KeepsTheLast(Assignor):
    """With company, this member keeps only the last partition. No built-in assignor would do that."""

    def __init__(self, protocol):
        self.cooperative = protocol == "cooperative"
        self.name = "cooperative-sticky" if self.cooperative else "range"
        self.user_data_heard = []

    def assign(self, members, partitions):
        places = [(topic, number) for topic, count in partitions.items() for number in range(count)]
        shares = {member.member_id: places[-1:] if member.rack == "ours" else places[:-1] for member in members}
        return {
            each: MemberAssignment(share if len(members) > 1 else places, b"ours") for each, share in shares.items()
        }

    def on_assignment(self, assignment, generation):
        self.user_data_heard.append(assignment.user_data)


@pytest.mark.costly
@pytest.mark.parametrize(
    ("client", "protocol"),
    [
        pytest.param(BY_NAME[name], protocol, id=f"{name}-{protocol}")
        for name, protocol in (
            ("java", "cooperative"),
            ("confluent-kafka", "cooperative"),
            ("confluent-kafka", "eager"),
        )
    ],
    indirect=["client"],
)
def test_the_group_is_shared(client, barnabas, protocol):
    topic = name = f"own-assignor-{client.kind}-{protocol}"
    create_topic(barnabas.bootstrap, topic, partitions=PARTITIONS)
    theirs, assignor = Group(client, name, topic, PARTITIONS, protocol), KeepsTheLast(protocol)
    settings = {"partition_assignment_strategy": [assignor], "heartbeat_interval": 0.2, "client_rack": "ours"}
    with Consumer(barnabas.bootstrap, group=name, topics=topic, enable_auto_commit=False, **settings) as ours:
        eventually(lambda: len(ours.assignment) == PARTITIONS)
        client.call("join", group=name, topic=topic, member="theirs", protocol=protocol)
        eventually(lambda: ours.assignment == {(topic, PARTITIONS - 1)})
        with Producer(barnabas.bootstrap) as producer:
            for number in range(PARTITIONS):
                producer.send(topic, b"1", partition=number)
        eventually(lambda: theirs.listen() or theirs.read == {0: [0], 1: [0], 2: [0], 3: []})
        assert assignor.user_data_heard[-1] == b"ours"

        ours.unsubscribe()
        eventually(lambda: theirs.listen() or theirs.read[3] == [0])
        ours.subscribe(topic)
        eventually(lambda: len(ours.assignment) == PARTITIONS // 2)
        assert not assignor.user_data_heard[-1]
    client.call("leave", member="theirs")
