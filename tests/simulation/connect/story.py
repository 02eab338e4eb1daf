"""Three workers run an exactly-once source and a sink, while users change, pause, stop, restart and delete them.

Workers stop in good order. Unless the seed is calm they also crash, freeze and are cut off for longer than a session,
and the broker restarts, at times after minutes. `run_workers` raises AssertionError where a promise is broken:

- the topic has each number of each stream once, and in order;
- the sink has stored every record;
- of several users who create the same connector at once, at most one succeeds, and that one's config is stored;
- without faults, two tasks never read the same stream at the same time;
- in the end all workers know the same configs, have equal shares of the tasks, and show every job as RUNNING on the
  worker that has it.
"""

from __future__ import annotations

import itertools
import random
from collections import defaultdict
from functools import partial
from unittest import mock

import trio

from barnabas.client import Admin, Consumer, NewTopic
from barnabas.connect.herder.config_records import Restart
from barnabas.connect.herder.refusals import Conflict, NotFound
from tests.simulation.client.small_cluster import HOSTS, WATCHER, play, settle, trouble
from tests.simulation.connect.connectors import STREAMS, TOPIC, Outside, plugins_for
from tests.simulation.connect.hosts import SESSION, Host
from tests.simulation.world.cluster import START_MS

SECONDS = 60.0
_TIMEOUT = 180.0
"""A dead worker's open transaction may hold up readers for a minute."""
_CONFIGS = {"source": {"connector.class": "Numbers"}, "sink": {"connector.class": "Store", "topics": TOPIC}}


def _wall_clock():
    """In nanoseconds. Records get their timestamps from it, and the broker compares them with its own."""
    return (START_MS + int(1000 * trio.current_time())) * 1_000_000


class Story:
    """One seed."""

    def __init__(self, seed, seconds=SECONDS):
        self._seconds = seconds
        self.seed = seed
        self.is_calm = seed % 4 == 0
        self._rng = random.Random(f"{seed}/story")
        self._outside = Outside()
        self._hosts = []
        self._winners = {}
        """The revision with which a user has created each contested connector."""

    def __str__(self):
        return "calm" if self.is_calm else "with faults"

    async def run(self, cluster):
        with mock.patch("time.time_ns", _wall_clock):
            await self._run(cluster)

    async def _run(self, cluster):
        plugins = plugins_for(self._outside)
        self._hosts = [Host(cluster, name, plugins, is_calm=self.is_calm) for name in HOSTS]
        async with cluster.client(WATCHER) as client, trio.open_nursery() as workers:
            await Admin(client).create_topics([NewTopic(TOPIC, 1, 1)])
            for host in self._hosts:
                workers.start_soon(host.run)
            await self._make_all_run()
            await self._be_unkind(cluster)
            if self.seed % 4 == 3:
                await self._outlast_all_timeouts(cluster.brokers[0])
            self._outside.ends_at = trio.current_time()
            await self._make_all_run()
            await settle(partial(self._what_is_wrong, client), _TIMEOUT)
            workers.cancel_scope.cancel()
            for host in self._hosts:
                host.crash()

    async def _be_unkind(self, cluster):
        async with trio.open_nursery() as nursery:
            for habit in (self._change_connectors, self._contest_names, self._end_workers):
                nursery.start_soon(habit)
            if self.is_calm:
                await trio.sleep(self._seconds)
            else:
                nursery.start_soon(self._freeze_workers, cluster)
                await trouble(cluster, random.Random(self.seed), seconds=self._seconds, longest=3 * SESSION)
            nursery.cancel_scope.cancel()

    # Faults

    async def _end_workers(self):
        while True:
            await trio.sleep(self._rng.expovariate(1 / 10))
            host = self._rng.choice(self._hosts)
            (host.stop if self.is_calm or self._rng.random() < 0.3 else host.crash)()

    async def _outlast_all_timeouts(self, broker):
        await broker.kill()
        await trio.sleep(150)
        broker.start()

    async def _freeze_workers(self, cluster):
        """Meanwhile the source gets one task in place of many, so that those of the frozen worker wake up outdated."""
        while True:
            frozen, other = self._rng.sample(self._hosts, 2)
            await other.ask(partial(self._put, "source", tasks=len(STREAMS)))
            await trio.sleep(self._rng.uniform(0, 2 * SESSION))
            cluster.pauses.pause(frozen.name)
            try:
                with trio.move_on_after(self._rng.uniform(0, 4 * SESSION)):
                    await other.ask(partial(self._put, "source", tasks=1))
                    await trio.sleep_forever()
            finally:
                cluster.pauses.resume(frozen.name)
            await trio.sleep(self._rng.uniform(0, SESSION))

    # Users

    async def _put(self, name, herder, tasks=None):
        tasks = tasks or self._rng.randint(1, len(STREAMS) if name == "source" else 2)
        await herder.put(name, {**_CONFIGS[name], "name": name, "tasks.max": str(tasks)})
        return True

    async def _change(self, name, herder):
        try:
            match self._rng.choice(["put", "put", "restart", "PAUSED", "STOPPED", "delete"]):
                case "restart":
                    await herder.restart(name, Restart(include_tasks=True))
                case "delete":
                    await herder.delete(name)
                case "PAUSED" | "STOPPED" as target:
                    await herder.set_target(name, target)
            await trio.sleep(self._rng.choice([0, 1]))
            return await self._start(name, herder)
        except NotFound:
            return False

    async def _start(self, name, herder):
        await self._put(name, herder)
        await herder.set_target(name, "STARTED")
        return True

    async def _change_connectors(self):
        while True:
            await trio.sleep(self._rng.expovariate(1 / 6))
            await self._rng.choice(self._hosts).ask(partial(self._change, self._rng.choice(list(_CONFIGS))))

    async def _contest_names(self):
        async def create(name, revision, herder):
            await trio.sleep(self._rng.random() * 0.02)
            try:
                await herder.create(name, {**_CONFIGS["source"], "name": name, "revision": revision}, "STOPPED")
            except Conflict:
                return
            assert self._winners.setdefault(name, revision) == revision, f"two users have created {name}"

        for number in itertools.count():
            await trio.sleep(self._rng.expovariate(1 / 15))
            async with trio.open_nursery() as nursery:
                for revision, host in enumerate(self._hosts):
                    nursery.start_soon(host.ask, partial(create, f"contested-{number}", str(revision)))

    async def _make_all_run(self):
        with trio.move_on_after(_TIMEOUT):
            if trio.current_time() >= self._outside.ends_at:
                await trio.sleep(10)  # the last users' requests end
            for name in _CONFIGS:
                while not await self._rng.choice(self._hosts).ask(partial(self._start, name)):  # noqa: ASYNC110
                    await trio.sleep(0.5)
            return
        raise AssertionError("no worker takes a change")

    # Checks

    async def _what_is_wrong(self, client):
        assert not (self.is_calm and self._outside.overlap), self._outside.overlap
        herders = [host.herder for host in self._hosts]
        if None in herders:
            return "a worker does not start"
        return self._wrong_jobs(herders) or await self._wrong_records(client)

    def _wrong_jobs(self, herders):
        state = herders[0].known_state
        if any(herder.known_state.connectors != state.connectors for herder in herders):
            return "the workers know different configs"
        for name, revision in self._winners.items():
            assert state.connectors[name].config["revision"] == revision, f"the config of {name} is not its creator's"
        owners = [(job, host.name) for host in self._hosts for job in host.herder.own_jobs]
        if sorted(job for job, _ in owners) != sorted(state.jobs()):
            return f"the jobs are on {[(str(job), name) for job, name in owners]}"
        for herder, (job, name) in itertools.product(herders, owners):
            status, wanted = herder.status_of(job), "RUNNING" if job.connector in _CONFIGS else "STOPPED"
            if status is None or (status.state, status.worker_id) != (wanted, name):
                return f"{job} runs on {name}, and its status is {status}"
        shares = [sum(job.is_task for job in herder.own_jobs) for herder in herders]
        return f"the workers have {shares} tasks" if max(shares) - min(shares) > 1 else None

    async def _wrong_records(self, client):
        streams = defaultdict(list)
        async with Consumer(client, isolation_level="read_committed") as consumer:
            await consumer.assign({(TOPIC, 0): "earliest"}, stop_at_end=True)
            async for record in consumer:
                stream, number = map(int, record.value.split(b":"))
                expected = len(streams[stream])
                assert number == expected, f"stream {stream} has {number} where {expected} belongs"
                streams[stream].append(number)
        if behind := [stream for stream in STREAMS if len(streams[stream]) < self._outside.available()]:
            return f"the streams {behind} are not whole"
        if lost := self._outside.everything() - self._outside.stored:
            return f"the sink lacks {len(lost)} records, such as {min(lost)}"
        return None


def run_workers(seed: int, seconds: float = SECONDS) -> None:
    """AssertionError where a promise is broken."""
    story = Story(seed, seconds)
    play(seed, story, story.run)
