"""Every replica that was eligible has crashed, so the replicas compare their logs. The topics are durable.

Each script says who is away when, which drawn faults hardly ever arrange.
"""

from functools import partial, wraps

import trio

from barnabas.client import config_kinds
from barnabas.client.producer import Producer
from barnabas.operations.repairs import retry_repairs
from tests.simulation.mirror.sites import TIMEOUT
from tests.simulation.scripted.hosts import blackouts
from tests.simulation.scripted.hosts.blackouts import TOPIC, WAIT, expect
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import CACHING

_AT_ONCE = WAIT / 4
_CHECKPOINT = 6.0


def story(min_isr):
    def decorate(script):
        @wraps(script)
        def run(seed, *, caches=False, settings=None, **more):
            given = dict.fromkeys(CACHING, caches) | {"min.insync.replicas": min_isr} | (settings or {})
            blackouts.story(script)(seed, settings=given, **more)

        return run

    return decorate


def _state(hosts):
    return hosts.topic(TOPIC).partitions[0]


async def _in_sync(hosts, *nodes):
    wanted = {node.id for node in nodes}
    await until(lambda: set(_state(hosts).isr) == wanted, TIMEOUT, f"the ISR is not {wanted}")


async def _write_with_one_ack(hosts, value, count):
    async with hosts.client() as client, Producer(client, acks=1, enable_idempotence=False) as producer:
        for _ in range(count):
            await producer.send(TOPIC, value, partition=0, timestamp=1)


async def _values(hosts):
    return [bytes(record.value) for batch, _ in await hosts.read(TOPIC, 0) for record in batch.records()]


async def _expect_no_alarm(hosts):
    expect("the reported losses", await hosts.losses(), [])
    expect("the doctor", set(await hosts.findings()) - {"min-isr-one"}, set())
    expect("the unclean elections", hosts.unclean_elections(), 0)


async def _commit_an_older_epoch(hosts):
    """The second node stays away with uncommitted records, whose epoch is higher than that of any committed one."""
    first, second, third = hosts.nodes
    await hosts.write(1)
    await third.stop()
    await second.stop()
    await _in_sync(hosts, first)
    await _write_with_one_ack(hosts, b"committed", 10)
    await first.stop()
    await hosts.boot(second)
    await _in_sync(hosts, second)
    await _write_with_one_ack(hosts, b"never committed", 12)
    await second.stop()
    await hosts.boot(first, third)
    await _in_sync(hosts, first, third)
    await trio.sleep(_CHECKPOINT)
    expect("the records before the crash", await _values(hosts), [b"record", *[b"committed"] * 10])


@story(min_isr=2)
async def a_stale_log_has_the_highest_epoch(hosts, keep=None):
    first, second, third = hosts.nodes
    await _commit_an_older_epoch(hosts)
    await hosts.go_down(keep, loses_power=keep is not None)
    await hosts.boot(second, first, third)
    await hosts.heal()
    expect("the committed records", await _values(hosts), [b"record", *[b"committed"] * 10])


@story(min_isr=2)
async def an_operator_lets_the_stale_log_lead(hosts):
    first, second, third = hosts.nodes
    await _commit_an_older_epoch(hosts)
    await hosts.go_down(loses_power=False)
    await hosts.boot(second)
    await trio.sleep(_AT_ONCE)
    await hosts.admin(partial(retry_repairs, topics=blackouts.TOPICS, accepts_loss=True))
    await _in_sync(hosts, second)
    expect("the unclean elections", hosts.unclean_elections(), 2)
    await hosts.boot(first, third)
    await hosts.heal()
    expect(
        "the losses of the latecomers, and the winner's possible one",
        await hosts.losses(),
        [(1, 11), (1, 11), (13, 13)],
    )


@story(min_isr=2)
async def all_crash(hosts, loses_power):
    await hosts.write(20)
    await hosts.go_down(loses_power=loses_power)
    await hosts.boot(*hosts.nodes)
    await hosts.heal()
    expect("the committed records", await hosts.offsets(), list(range(20)))
    await _expect_no_alarm(hosts)


@story(min_isr=2)
async def a_host_stays_away_after_a_power_cut(hosts, away):
    await hosts.write(20)
    await hosts.go_down()
    await hosts.boot(*(node for node in hosts.nodes if node.id != away))
    await until(lambda: len(_state(hosts).isr) == 2, _AT_ONCE, "complete replicas wait")
    await hosts.write(1)
    await hosts.boot(hosts.nodes[away - 1])
    await hosts.heal()
    expect("the committed records", await hosts.offsets(), list(range(21)))
    await _expect_no_alarm(hosts)


@story(min_isr=1)
async def the_only_replica_in_sync_is_killed(hosts, leads=True):
    first, *others = hosts.nodes
    for node in others:
        await node.stop()
    await hosts.write(20)
    await first.kill()
    await hosts.boot(first)
    await trio.sleep(_AT_ONCE)
    expect("whether the killed replica leads", hosts.leader(TOPIC, 0) is not None, leads)
    await hosts.boot(*others)
    await hosts.heal()
    expect("the committed records", await hosts.offsets(), list(range(20)))
    await _expect_no_alarm(hosts)


@story(min_isr=2)
async def the_last_leader_returns_with_uncommitted_records(hosts):
    """The winner never led, and was out of the ISR when it crashed."""
    first, second, third = hosts.nodes
    await hosts.write(5)
    await third.stop()
    await second.kill()
    await _in_sync(hosts, first)
    await _write_with_one_ack(hosts, b"never committed", 10)
    await trio.sleep(_CHECKPOINT)
    await first.kill()
    await hosts.boot(second)
    await until(lambda: hosts.leader(TOPIC, 0), _AT_ONCE, "complete replicas wait")
    await hosts.boot(first, third)
    await hosts.heal()
    expect("the committed records", await hosts.offsets(), list(range(5)))
    await _expect_no_alarm(hosts)


@story(min_isr=2)
async def the_leader_commits_alone_for_a_while(hosts):
    """The second node crashes while it is eligible. Two of three logs are whole afterwards, and both lack records."""
    first, second, third = hosts.nodes

    async def require(count):
        await hosts.admin(lambda it: it.alter_configs(config_kinds.TOPIC, {TOPIC: {"min.insync.replicas": count}}))
        await trio.sleep(1)

    await hosts.write(5)
    await third.stop()
    await second.kill()
    await _in_sync(hosts, first)
    routes = hosts.cluster.routes([second.host], [first.host])
    for route in routes:
        route.cut()
    await hosts.boot(second)
    await require("1")
    await hosts.write(5)
    await require("2")
    await first.kill()
    await hosts.boot(third)
    await trio.sleep(_AT_ONCE)
    expect("the leader without the complete replica", hosts.leader(TOPIC, 0), None)
    for route in routes:
        route.heal()
    await hosts.boot(first)
    await hosts.heal()
    expect("the committed records", await hosts.offsets(), list(range(10)))
