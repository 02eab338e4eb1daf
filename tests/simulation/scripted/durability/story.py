"""One run: some events, each of which ends in a power cut, while the applications work.

The cut comes between two changes of a disk, and may aim at a part of the code. It takes one host, some or all.
"""

import errno
import random
from collections import Counter
from functools import partial
from traceback import walk_stack

import trio

from barnabas.operations.repairs import list_losses
from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.scripted.durability import applications
from tests.simulation.scripted.durability.applications import COMPACTED, PARTITIONS, PLAIN, TRANSACTIONAL
from tests.simulation.scripted.durability.trials import Trial
from tests.simulation.scripted.script import play, until
from tests.simulation.world import scheduler
from tests.simulation.world.anatomy import counts_of, replicas_of
from tests.simulation.world.cluster import Violation
from tests.simulation.world.disk import Loss
from tests.simulation.world.page_cache import as_thread
from tests.simulation.world.pauses import HOST

_SETTINGS = {
    "metadata.log.dir": "/metadata",
    "auto.create.topics.enable": False,
    "barnabas.unclean.recovery.timeout.ms": 3_600_000,
    "barnabas.log.dir.retry.ms": 200,
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 500,
    "replica.lag.time.max.ms": 3000,
    "replica.high.watermark.checkpoint.interval.ms": 1000,
    "log.cleaner.backoff.ms": 300,
}
_REPLAY = "journal_replay"
_AIMS = ("journal", "journal_share", "segment_swap", "future_log", "blocking_work")
"""Modules of the product, in whose changes of the disk a cut may come."""
_TRUNCATION = "_cut_files"
_TRIAL_CHANCES = {_TRUNCATION: 1.0, "sync_name": 0.5, "leave": 1.0, "segment_swap": 0.03, "write": 0.03}
"""For a change by these modules and functions."""
_TRIAL_CHANCE = 0.01
_SLOW_FLUSH_CHANCE = 0.1
"""The journal may have overtaken such a flush."""
_AIM_SECONDS = 1.5


def _callers():
    """The names of the modules and functions on the stack."""
    frames = [frame for frame, _ in walk_stack(None)]
    return {each.f_globals["__name__"].rpartition(".")[2] for each in frames} | {each.f_code.co_name for each in frames}


class Story(Site):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.nodes = cluster.brokers
        self.rng = random.Random(f"{cluster.seed}/durability")
        self.apps = applications.Applications(self, random.Random(f"{cluster.seed}/applications"))
        self.counts = Counter()
        self._trials_rng = random.Random(f"{cluster.seed}/trials")
        self._trials, self._triggers = [], {}
        cluster.in_no_thread = self._in_no_thread

    async def _in_no_thread(self, work):
        """The node hears of the work's end a while later. So a sync misses writes that came before its report."""
        seconds, share = self.cluster.weather.work(HOST.get()), self.rng.random()
        await scheduler.alarm().sleep(seconds * share)
        try:
            return as_thread(work)
        finally:
            await scheduler.alarm().sleep(seconds * (1 - share))

    async def run(self, events):
        for node in self.nodes:
            self._start(node)
        await until(self.cluster.is_ready, TIMEOUT, "the cluster is not ready")
        await self.create(PLAIN, PARTITIONS, segment_ms=self.rng.choice([2000, 600_000]))
        await self.create(COMPACTED, cleanup_policy="compact", segment_ms=500, min_cleanable_dirty_ratio=0)
        await self.create(TRANSACTIONAL)
        self.cluster.nursery.start_soon(self._check_trials)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.apps.run)
            for event in events:
                await trio.sleep(self.rng.uniform(0.5, 1.5))
                self.cluster.trace.note("nemesis", event.__name__)
                self.counts[event.__name__] += 1
                await event(self)
                await self.recover()
            self.apps.ending.set()
            nursery.cancel_scope.relative_deadline = TIMEOUT
        if nursery.cancel_scope.cancelled_caught:
            raise Violation("the applications do not go on")
        await self.recover()
        await self.apps.audit()
        self.counts["promised records"] = sum(map(len, self.apps.promised.values()))

    def _start(self, node):
        node.start()
        node.before_each_change(partial(self._before_change, node))

    def _before_change(self, node, platter):
        if platter is node.platters["/metadata"] and node not in self._triggers:
            return
        callers = _callers()
        if node in self._triggers:
            self._triggers[node](callers)
        chance = max(_TRIAL_CHANCES.get(each, _TRIAL_CHANCE) for each in callers)
        if "blocking_work" in callers and node.host in self.cluster.weather.slow_syncs:
            chance = max(chance, _SLOW_FLUSH_CHANCE)
        if self._trials_rng.random() < chance and self.is_sound(node):
            self._trials.append(Trial(self, node, self.apps.promised))

    def is_sound(self, node):
        """Whether it serves from all its directories."""
        logs = node.handle and node.handle.ready() and replicas_of(node).logs
        return bool(logs) and logs.online == logs.directories

    async def _check_trials(self):
        while True:
            await trio.sleep(0.05)
            while self._trials:
                self._trials.pop(0).check(self._trials_rng)
                self.counts["trials"] += 1
            if waits := [each for node in self.nodes for each in node.waits]:
                raise Violation(waits[0])

    async def recover(self):
        """Nothing but a supervisor helps, which starts a process that has ended."""

        def is_back():
            for node in self.nodes:
                if node.ended.is_set():
                    self._start(node)
            if not all(map(self.is_sound, self.nodes)):
                return False
            leaders = [self.leader(*place) for place in self.places(self.image.topics.ids)]
            return all(each and len(each.leader.isr.committed) == len(self.nodes) for each in leaders)

        await until(is_back, TIMEOUT, "the cluster still waits")
        for node in self.nodes:
            node.may_fail = False
        if losses := [each for own in (await self.admin(list_losses)).values() for each in own]:
            raise Violation(f"a loss is reported: {losses}")
        if any(counts_of(node).unclean_elections for node in self.nodes):
            raise Violation("an election counts as unclean")

    def some_hosts(self, node):
        """With this one. Mostly all."""
        return [each for each in self.nodes if each is node or self.rng.random() < 0.75]

    async def cut(self, node, hosts, aim="", seconds=_AIM_SECONDS):
        """The hosts lose their power a few changes after the node's first change by `aim`, or else in time."""
        left, is_counting, is_cut = self.rng.randrange(8), not aim, trio.Event()

        def switch_off():
            del self._triggers[node]
            for each in hosts:
                for route in self.cluster.routes([each.host], self.cluster.hosts):
                    route.cut()
                each._die()
            is_cut.set()

        def changed(callers):
            nonlocal left, is_counting
            is_counting = is_counting or aim in callers
            left -= is_counting
            if left < 0:
                self.counts[f"cuts in {aim or 'any write'}"] += 1
                switch_off()

        self._triggers[node] = changed
        with trio.move_on_after(seconds):
            await is_cut.wait()
        if not is_cut.is_set():
            switch_off()
        self.counts["cuts of all hosts" if len(hosts) == len(self.nodes) else "cuts of some hosts"] += 1
        for each in hosts:
            await each.crash_host(self.rng, self.rng.choice(list(Loss)))
        self.cluster.weather.clear_up()
        await trio.sleep(self.rng.choice([0.1, 2.5]))
        for each in hosts:
            each.recover_host()
        for each in hosts:
            self._start(each)

    def some_disk(self):
        node = self.rng.choice(self.nodes)
        node.may_fail = True
        return node, node.platters[self.rng.choice(node.settings.list("log.dirs"))]


async def power_cut(story):
    node = story.rng.choice(story.nodes)
    await story.cut(node, story.some_hosts(node), story.rng.choice(["", *_AIMS]))


async def cut_during_the_replay(story):
    node = story.rng.choice(story.nodes)
    await story.cut(node, story.some_hosts(node))
    await story.cut(node, [node], _REPLAY)


async def kill_and_cut(story):
    """The second process finds records that the first one has written, and not synced."""
    node = story.rng.choice(story.nodes)
    story.cluster.weather.slow_syncs[node.host] = 0.2
    await trio.sleep(0.5)
    await node.kill()
    story.cluster.weather.clear_up()
    await story.recover()
    await story.cut(node, story.some_hosts(node))


async def truncation(story):
    """A leader is cut off from the other nodes, and takes records that it must give up when it is back."""
    node = story.nodes[story.topic(PLAIN).partitions[0].leader - 1]
    routes = story.cluster.routes([node.host], [each.host for each in story.nodes])
    for route in routes:
        route.cut()
    if routes:
        await until(lambda: story.topic(PLAIN).partitions[0].leader != node.id, TIMEOUT, "no other replica leads")
    for route in routes:
        route.heal()
    if story.rng.random() < 0.5:
        await story.cut(node, story.some_hosts(node), _TRUNCATION)
    else:
        await story.recover()
        await story.cut(node, story.some_hosts(node))


async def slow_disk(story):
    """The journal runs out of room, and its parts wait for the syncs of their segments."""
    node = story.rng.choice(story.nodes)
    story.cluster.weather.slow_syncs[node.host] = story.rng.choice([0.05, 0.5])
    await trio.sleep(2)
    await story.cut(node, story.some_hosts(node))


async def moves(story):
    """Records arrive during the last step of each move, because it is slow."""
    node = story.rng.choice(story.nodes)
    story.cluster.weather.slow_syncs[node.host] = 0.1
    for path in node.settings.list("log.dirs") * 2:
        places = dict.fromkeys(story.places([PLAIN]), path)
        await story.admin(lambda admin, places=places: admin.move_replicas(node.id, places))
        await trio.sleep(1)
    await story.cut(node, story.some_hosts(node), "future_log")


async def failed_sync(story):
    """One sync of the journal or of a segment fails, and the disk drops its writes. A second one would succeed."""
    node, platter = story.some_disk()
    platter.fails_to_sync = story.rng.choice(["journal", "journal", ".log"])
    with trio.move_on_after(_AIM_SECONDS):
        await until(lambda: not platter.fails_to_sync, TIMEOUT, "no sync")
    platter.fails_to_sync = ""
    await trio.sleep(story.rng.choice([0.05, 1]))
    await story.cut(node, story.some_hosts(node))


async def full_disk(story):
    node, platter = story.some_disk()
    platter.failing = errno.ENOSPC
    await trio.sleep(story.rng.uniform(0.1, 1))
    platter.failing = None
    await story.cut(node, story.some_hosts(node))


EVENTS = (power_cut, cut_during_the_replay, kill_and_cut, truncation, slow_disk, moves, failed_sync, full_disk)


def run_seed(seed, events=None, *, nodes=None, directories=None, journal_bytes=None, trace=None):
    """An odd seed has one node, and an even one has three. Raises Violation, or returns counts of what happened."""
    rng, counts = random.Random(f"{seed}/shape"), Counter()
    nodes, directories = nodes or (1 if seed % 2 else 3), directories or rng.choice([1, 2])
    events = events or rng.choices([power_cut, power_cut, *EVENTS], k=6 if nodes == 1 else 3)
    settings = _SETTINGS | dict.fromkeys(["min.insync.replicas", "transaction.state.log.min.isr"], min(nodes, 2))
    for prefix in ("offsets.topic", "transaction.state.log"):
        settings |= {f"{prefix}.num.partitions": 1, f"{prefix}.replication.factor": nodes}

    async def script(cluster):
        cluster.journal_bytes = journal_bytes or cluster.journal_bytes
        story = Story(cluster)
        await story.run(events)
        counts.update(story.counts)

    shape = {"controllers": nodes, "brokers": nodes, "directories": directories, "both_roles": True}
    play(seed, script, settings=settings, trace=trace, **shape)
    return counts
