"""Pools of `ShareConsumer.run` on a queue, while workers and brokers die and the handlers' database is away.

Each story ends with the same promises: every sound job is done, and every bad one is a dead letter.
"""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from functools import partial
from itertools import pairwise
from types import SimpleNamespace
from unittest import mock

import trio

from barnabas import delays
from barnabas.client import BrokerError, ClientError, Retry, ShareConsumer
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.dead_letters.headers import read_failure
from barnabas.client.queues.verdicts import Postponed
from barnabas.protocol.errors import ErrorCode
from tests.simulation.delays import shop as shops
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import Violation

QUEUE, LETTERS = "jobs", "dlq.jobs"
SOUND, BAD, KILLER, ENDLESS = b"sound", b"bad", b"killer", b"endless"


class Office:
    """The queue, its workers and their database. A job's value is its kind, and its key is its number."""

    def __init__(self, shop, seed):
        self.shop, self.cluster, self.rng = shop, shop.cluster, random.Random(seed)
        self.jobs = {}
        self.attempts = defaultdict(list)
        """The time and the record of each, by key."""
        self.done = Counter()
        self.is_database_away = False
        self.seconds = 0.05
        """That a handler takes."""
        self.restarts_after, self.stops = (), 0
        """The exceptions that `run` may raise, and how often it has."""
        self.at_work = set()
        """The consumer and the key of each handler that runs."""
        self.twins = []
        self.patience = 20
        self.workers = {}
        """The function that kills each live one, by its consumer."""

    async def create(self, partitions=1, group=QUEUE, **settings):
        own = {f"share.{name.replace('_', '.')}": value for name, value in settings.items()}
        await self.shop.admin.alter_configs("group", {group: {"share.assignment.interval.ms": 0, **own}})
        replicas = len(self.cluster.brokers)
        await self.shop.admin.create_queue(QUEUE, partitions=partitions, replication_factor=replicas, group=group)

    async def create_plain(self):
        """A topic, and a group without a dead-letter topic."""
        settings = {"share.assignment.interval.ms": 0, "share.auto.offset.reset": "earliest"}
        await self.shop.admin.alter_configs("group", {QUEUE: settings})
        await self.shop.admin.create_topics({QUEUE: 1})

    async def send(self, *kinds):
        receipts = []
        for kind in kinds:
            self.jobs[key := b"%d" % len(self.jobs)] = kind
            receipts.append(await self.shop.producer.send_soon(QUEUE, kind, key=key))
        for receipt in receipts:
            await receipt.wait()

    def hire(self, count=1, group=QUEUE, **how):
        """A worker that dies is replaced."""
        for _ in range(count):
            self.nursery.start_soon(self._lives, group, how)

    async def _lives(self, group, how):
        while True:
            is_dead = trio.Event()
            self.nursery.start_soon(self._live, group, how, is_dead)
            await is_dead.wait()
            await trio.sleep(self.rng.uniform(0.1, 3))

    async def _live(self, group, how, is_dead):
        network, rng = self.cluster.network.at("client-1"), random.Random(self.rng.random())

        def kill():
            network.die()
            scope.cancel()
            self.workers.pop(queue, None)
            is_dead.set()

        with trio.CancelScope() as scope:
            async with (
                ClientCluster(self.cluster.bootstrap, network=network, rng=rng) as client,
                ShareConsumer(
                    client, group=group, topics=QUEUE, max_processing_time=self.patience, fetch_max_wait=5
                ) as queue,
            ):
                self.workers[queue] = kill
                try:
                    await queue.run(partial(self._handle_once, queue, kill), **how)
                except self.restarts_after:
                    self.stops += 1
                self.workers.pop(queue, None)
                is_dead.set()

    async def _handle_once(self, queue, kill, record):
        if (queue, record.key) in self.at_work:
            self.twins.append(record.key)
        self.at_work.add((queue, record.key))
        try:
            await self._handle(kill, record)
        finally:
            self.at_work.discard((queue, record.key))

    async def deploy(self):
        """Stop each worker in turn, so that its jobs pass through all the others."""
        for queue in list(self.workers):
            queue.stop()
            await until(lambda queue=queue: queue not in self.workers, 90, "a worker does not stop")
            await trio.sleep(self.rng.uniform(0, 4))

    async def _handle(self, kill, record):
        self.attempts[record.key].append((trio.current_time(), record))
        if record.value == ENDLESS:
            raise Postponed(30)
        await trio.sleep(self.seconds * (0.5 if record.value == KILLER else self.rng.uniform(0.6, 1.4)))
        if record.value == KILLER:
            kill()
            await trio.sleep_forever()
        if self.is_database_away:
            raise ConnectionError
        if record.value == BAD:
            raise ValueError
        self.done[record.key] += 1

    async def refuse_copies(self):
        await self.shop.admin.alter_configs("topic", {QUEUE: {"max.message.bytes": 20}})

    async def take_database_away(self, seconds):
        self.is_database_away = True
        await trio.sleep(seconds)
        self.is_database_away = False

    async def restart(self, broker):
        await broker.kill()
        await trio.sleep(self.rng.uniform(1, 15))
        broker.start()
        await until(self.cluster.is_ready, 60, "the cluster is not ready")

    async def letters(self):
        exists = any(topic.name == LETTERS for topic in await self.shop.admin.list_topics())
        return await self.shop.read(LETTERS) if exists else []

    async def finish(self, seconds):
        """Wait until the group has finished all jobs, and check the promises. Returns the dead letters."""
        limit = trio.current_time() + seconds
        while (lag := await self._lag()) != 0:
            if trio.current_time() > limit:
                raise Violation(f"the queue is not finished after {seconds:g} s: its lag is {lag}")
            await trio.sleep(2)
        letters = await self.letters()
        given_up = {letter.key for letter in letters}
        for key, kind in self.jobs.items():
            if kind == SOUND and not self.done[key]:
                raise Violation(f"the sound job {key} is not done")
            if kind != SOUND and key not in given_up:
                raise Violation(f"the bad job {key} is no dead letter")
        return letters

    async def _lag(self):
        try:
            lags = [getattr(each, "lag", None) for each in (await self.shop.admin.share_group_offsets(QUEUE)).values()]
        except ClientError:
            return None
        return sum(lags) if lags and None not in lags else None


def run(story, seed=1, brokers=1, *, like_kafka=False):
    async def in_office(shop):
        office = Office(shop, seed)
        async with Background() as office.nursery:
            await story(office)
        if office.twins:
            raise Violation(f"a worker has started the job {office.twins[0]} beside itself")

    settings = {
        "share.coordinator.state.topic.num.partitions": 1,
        "share.coordinator.state.topic.replication.factor": brokers,
        "share.coordinator.state.topic.min.isr": min(brokers, 2),
        "broker.session.timeout.ms": 4000,
        **({"barnabas.kafka.defaults": "true"} if like_kafka else {}),
    }
    clock = SimpleNamespace(time=shops.now, time_ns=lambda: int(shops.now() * 1e9))
    with (
        mock.patch("barnabas.client.queues.handover.time", clock),
        mock.patch("barnabas.client.queues.running.time", clock),
    ):
        shops.run(in_office, seed, brokers, settings)


# Drawn stories


async def outage_with_deaths(office):
    """The deaths are fewer than the deliveries, because each of them may cost a job one."""
    rng = office.rng

    async def later(do, *arguments):
        await trio.sleep(rng.uniform(0, 150))
        await do(*arguments)

    async def kill_a_worker():
        await until(lambda: office.workers, 60, "there is no worker")
        rng.choice(list(office.workers.values()))()

    async def restart_brokers():
        for _ in range(2):
            await office.restart(rng.choice(office.cluster.brokers))
            await trio.sleep(rng.uniform(10, 40))

    await office.create(partitions=rng.randint(1, 3), delivery_count_limit=10)
    office.hire(rng.randint(1, 3), concurrency=rng.choice([1, 4]), retry=Retry(duration=150, not_retried=ValueError))
    async with trio.open_nursery() as faults:
        faults.start_soon(office.take_database_away, rng.uniform(120, 140))
        faults.start_soon(later, restart_brokers)
        for _ in range(3):
            faults.start_soon(later, kill_a_worker)
        for _ in range(8):
            await office.send(*rng.choices([SOUND, BAD], [4, 1], k=5))
            await trio.sleep(rng.uniform(0, 40))
    for letter in await office.finish(200):
        if (cause := read_failure(letter.headers).cause) != "ValueError":
            raise Violation(f"the dead letter of {letter.key} has the cause {cause}")


async def job_that_kills_its_workers(office):
    rng, kinds = office.rng, [SOUND] * 20
    kinds[rng.randrange(12)] = KILLER
    office.seconds = rng.choice([0.01, 1.0])
    await office.create(partitions=rng.randint(1, 2))
    await office.send(*kinds)
    office.hire(rng.choice([1, 2, 6]), concurrency=rng.choice([1, 8]))
    if (count := len(await office.finish(200))) != 1:
        raise Violation(f"{count} jobs are dead letters, and not only the killer")


async def deployments_and_new_leaders(office):
    """Sound jobs wait through more stops than they have deliveries, and through more jobs than the window has."""
    rng = office.rng
    await office.create(partitions=rng.randint(1, 2), partition_max_record_locks=100)
    await office.send(ENDLESS, *[SOUND] * 10)
    office.is_database_away = True
    office.hire(rng.randint(1, 3), concurrency=rng.choice([1, 4]), retry=Retry(max_backoff=20))
    for _ in range(7):
        await trio.sleep(rng.uniform(4, 10))
        await office.deploy()
        if rng.random() < 0.5:
            await office.restart(rng.choice(office.cluster.brokers))
    office.is_database_away = False
    for _ in range(40):
        await office.send(*[SOUND] * 10)
    await all_but_one_are_done(office, 200)


async def all_but_one_are_done(office, seconds):
    limit = trio.current_time() + seconds
    await until(lambda: len(office.done) == len(office.jobs) - 1 or trio.current_time() > limit, seconds + 5, "")
    if letters := await office.letters():
        raise Violation(f"the sound job {letters[0].key} is given up")
    if left := len(office.jobs) - 1 - len(office.done):
        raise Violation(f"one job holds up {left} others")


def run_jobs_seed(seed):
    run(deployments_and_new_leaders, seed, brokers=3, like_kafka=seed % 2 == 1)
    run(outage_with_deaths, seed, brokers=3)
    run(job_that_kills_its_workers, seed)


# Scripts


async def ten_minutes_without_the_database(office):
    await office.create()
    await office.send(SOUND, SOUND, BAD)
    office.hire()
    await office.take_database_away(600)
    [letter] = await office.finish(330)
    if {record.delivery_count for tried in office.attempts.values() for _, record in tried} != {1}:
        raise Violation("a waiting job has used up a delivery")
    tried = office.attempts[letter.key]
    assert 900 <= tried[-1][0] - tried[0][0] < 901
    assert [record.attempt for _, record in tried] == list(range(1, len(tried) + 1))


async def lost_locks_during_a_pause(office):
    await office.create()
    await office.send(BAD)
    office.hire(concurrency=4, retry=Retry(attempts=6, backoff=20, max_backoff=20))
    tried = office.attempts[b"0"]
    for count in (1, 2):
        await until(lambda count=count: len(tried) >= count, 60, "the job has not come back")
        await trio.sleep(1)
        await office.restart(office.cluster.brokers[0])
    letters = await office.finish(150)
    early = sum(later - earlier < 20 for (earlier, _), (later, _) in pairwise(tried[2:]))
    if early or len(letters) != 1:
        raise Violation(f"the job has twins: {early} attempts are early, and it has {len(letters)} dead letters")
    assert [record.attempt for _, record in tried] == [1, 2, 3, 4, 5, 6]


async def deployments_during_pauses(office):
    await office.create()
    await office.send(BAD)
    office.hire(2, retry=Retry(duration=250, backoff=100, max_backoff=100))
    tried = office.attempts[b"0"]
    while len(tried) < 9 and not await office.letters():
        await trio.sleep(10)
        await office.deploy()
    times = [round(at - tried[0][0]) for at, _ in tried]
    if [record.attempt for _, record in tried] != [1, 2, 3, 4] or times[1] < 100 or not 250 <= times[-1] < 270:
        raise Violation(f"the job has lost its history: its attempts are at {times}")


async def restarts_during_a_pause(office):
    await office.create()
    await office.send(ENDLESS, SOUND)
    office.hire()
    for _ in range(7):
        await trio.sleep(10)
        for queue in office.workers:  # the broker releases the records of a connection that has closed
            for connection in list(queue._taking.tasks._connections.values()):
                connection.close("the network has failed")
    await trio.sleep(10)
    await all_but_one_are_done(office, 10)


async def restart_during_long_jobs(office, concurrency=4):
    """Without a free worker, the new deliveries arrive only after the jobs' end."""
    await office.create()
    office.seconds, office.patience = 100, 300
    await office.send(SOUND, SOUND)
    office.hire(concurrency=concurrency)
    await until(lambda: len(office.at_work) == 2, 60, "the jobs have not begun")
    await office.restart(office.cluster.brokers[0])
    await office.finish(400)
    if not office.twins and office.done.total() != 2:
        raise Violation("a job that was done has run again")


async def one_job_that_never_ends(office):
    await office.create(partition_max_record_locks=100)
    await office.send(ENDLESS)
    for _ in range(30):  # the window takes in whole batches
        await office.send(*[SOUND] * 10)
    office.hire(concurrency=4)
    await all_but_one_are_done(office, 25)


async def killer_among_waiting_jobs(office):
    await office.create()
    await office.send(SOUND, KILLER)
    await office.refuse_copies()
    office.hire(concurrency=4)
    await office.take_database_away(60)
    await office.finish(60)


async def retries_for_hours(office):
    await office.create()
    await office.create(group="others")
    await delays.enable(office.shop.admin, QUEUE)
    await office.send(BAD)
    office.hire(retry=Retry(duration=3 * 3600, backoff=3600, max_backoff=7200))
    tried, others = office.attempts[b"0"], []

    async def note(record):
        others.append(record.offset)

    async with (
        office.shop.forwarder(discovery_interval=1),
        ShareConsumer(office.shop.client, group="others", topics=QUEUE) as other,
        Background() as nursery,
    ):
        nursery.start_soon(other.run, note)
        for count, delay in enumerate((3600, 7200), 1):
            await until(lambda count=count: len(tried) >= count, 60, "the job has not come back")
            await trio.sleep(10)
            if await office._lag() != 0 or len(tried) != count:
                raise Violation("a long pause stalls the partition, or ends early")
            office.shop.ahead = delay + 1
        await until(lambda: len(tried) == 3, 60, "the job has not come back")
        [letter] = await office.finish(20)
        await until(lambda: other.statistics().records_acknowledged == 3, 60, "the other group is not finished")
    if others != [0]:
        raise Violation(f"another group has done the job {len(others)} times")
    assert [(record.attempt, record.headers) for _, record in tried] == [(1, []), (2, []), (3, [])]
    assert dict(letter.headers)["__barnabas.errors.attempts"] == b"3"


async def waiting_topic_that_refuses(office):
    await office.create()
    await delays.enable(office.shop.admin, QUEUE)
    await office.shop.admin.alter_configs("topic", {f"barnabas.delayed.{QUEUE}": {"max.message.bytes": 20}})
    await office.send(SOUND)
    office.hire(retry=Retry(duration=3600, backoff=901, max_backoff=901))
    await office.take_database_away(20)
    await office.finish(920)


async def plain_group(office):
    await office.create_plain()
    await office.send(SOUND, BAD)
    office.hire()
    await office.take_database_away(25)
    await office.finish(920)


async def plain_group_with_a_killer(office):
    await office.create_plain()
    await office.send(SOUND, KILLER)
    office.hire()
    await office.finish(200)


async def group_that_cannot_get_a_dead_letter_topic(office):
    """A supervisor restarts the worker, through an outage that outlasts the policy many times."""
    await office.create_plain()
    await office.send(SOUND, SOUND, SOUND)
    await office.refuse_copies()
    office.restarts_after = ConnectionError
    refusal = BrokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, LETTERS)
    with mock.patch("barnabas.client.queues.handover.add_dead_letter_topic", side_effect=refusal):
        office.hire(concurrency=2, retry=Retry(duration=5))
        await office.take_database_away(200)
        await office.finish(60)
    assert office.stops


async def dead_letter_topic_that_refuses(office):
    """The broker writes the dead letter as soon as it can."""
    await office.create()
    await office.shop.admin.alter_configs("topic", {LETTERS: {"max.message.bytes": 20}})
    await office.send(BAD)
    office.hire(retry=Retry(attempts=1))
    await until(lambda: any(each.statistics().records_given_up for each in office.workers), 60, "nothing is given up")
    await office.shop.admin.alter_configs("topic", {LETTERS: {"max.message.bytes": None}})
    await trio.sleep(5)
    [letter] = await office.finish(30)
    assert read_failure(letter.headers).is_of_share_group
