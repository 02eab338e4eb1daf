"""Two replicas share a host only if there are too few hosts."""

import random
from collections import Counter

import pytest

from barnabas.metadata.cluster import BrokerRegistration
from barnabas.metadata.placement.balancing import BrokerLoad, PartitionLoad, balance
from barnabas.metadata.placement.new_partitions import UsableBroker, place_replicas
from barnabas.metadata.records import Endpoint, RegisterBrokerRecord
from barnabas.operations.reassignment.placement import proposed
from barnabas.operations.reassignment.plan import shared_hosts


def cluster(cores, racks=0):
    """The rack and the host of each broker."""
    hosts = [host for host, count in enumerate(cores) for _ in range(count)]
    return {id: (str(host % racks) if racks else None, f"h{host}") for id, host in enumerate(hosts)}


def drawn(rng):
    brokers = cluster([rng.randint(1, 4) for _ in range(rng.randint(1, 6))], rng.randrange(4))
    return brokers, rng.randint(1, min(4, len(brokers)))


def check_spread(brokers, placed):
    for replicas in placed:
        assert len(set(replicas)) == len(replicas)
        for level in 0, 1:
            most = min(len(replicas), len({each[level] for each in brokers.values()}))
            assert len({brokers[id][level] for id in replicas}) == most, replicas


def balanced(brokers, placed):
    loads = [BrokerLoad(id, rack, host=host) for id, (rack, host) in brokers.items()]
    moves = balance(loads, [PartitionLoad(("t", at), each, 10**8) for at, each in enumerate(placed)])
    return list((dict(enumerate(placed)) | {move.key[1]: move.after for move in moves}).values())


@pytest.mark.parametrize("racks", [0, 1, 2, 3, 6])
def test_six_hosts_of_twelve_brokers(racks):
    brokers = cluster([12] * 6, racks)
    usable = [UsableBroker(id, rack, False, host=host) for id, (rack, host) in brokers.items()]
    placed = place_replicas(usable, 720, 3, random.Random(racks))
    check_spread(brokers, placed)
    counts = Counter(id for each in placed for id in each)
    assert 27 <= min(counts.values()) <= max(counts.values()) <= 33
    assert len({brokers[each[0]] for each in placed[:6]}) == 6, "a small topic's leaders are on all hosts"


def test_new_partitions_on_unequal_hosts_with_fenced_and_full_brokers():
    for rng in map(random.Random, range(200)):
        brokers, factor = drawn(rng)
        usable = [
            UsableBroker(id, rack, id > 0 and rng.random() < 0.2, rng.random() < 0.3, host)
            for id, (rack, host) in brokers.items()
        ]
        check_spread(brokers, place_replicas(usable, 20, factor, rng))


def test_the_balancer_separates_replicas_while_it_drains_a_broker():
    for rng in map(random.Random, range(60)):
        brokers, factor = drawn(rng)
        placed = balanced(brokers, [tuple(rng.sample([*brokers, 99], factor)) for _ in range(20)])
        check_spread(brokers, placed)
        assert balanced(brokers, placed) == placed


def test_the_balancer_fills_the_new_cores_of_one_host_from_that_host():
    placed = balanced(cluster([1, 1, 4]), [(0, 1, 2)] * 40)
    counts = Counter(id for each in placed for id in each)
    assert counts[0] == counts[1] == 40
    assert all(9 <= counts[id] <= 11 for id in range(2, 6)), counts


@pytest.mark.parametrize("before", [(0,), (0, 1, 2), (0, 1, 2, 4)])
def test_a_proposed_plan(before):
    brokers = cluster([2, 2, 2])
    hosts = {id: host for id, (_, host) in brokers.items()}
    plan = proposed({("t", at): before for at in range(6)}, dict.fromkeys(brokers), 3, hosts)
    check_spread(brokers, plan.values())
    assert not list(shared_hosts(plan, hosts))
    assert list(shared_hosts({("t", 0): (0, 1, 2)}, hosts)) == ["t-0 would have 2 replicas on the host h0"]


@pytest.mark.parametrize(
    ("names", "given", "host"),
    [(["localhost"], None, None), (["b", "127.0.0.1", "a", "b"], None, "a,b"), (["pod-1"], "machine", "machine")],
)
def test_a_brokers_host_is_known_from_its_addresses_unless_it_names_it(names, given, host):
    endpoints = tuple(Endpoint(name=str(at), host=it, port=at, security_protocol=0) for at, it in enumerate(names))
    record = RegisterBrokerRecord(broker_id=1, broker_epoch=1, incarnation_id=b"", endpoints=endpoints, host_id=given)
    broker = BrokerRegistration.from_record(record)
    assert (broker.host, broker.to_record()) == (host, record)
