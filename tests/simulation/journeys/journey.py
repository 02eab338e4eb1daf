"""The state of a run, and what all of the operator's steps need: clusters, commands, faults and audits."""

from __future__ import annotations

import random
from collections import Counter
from contextlib import asynccontextmanager, suppress

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.config_kinds import GROUP, TOPIC
from barnabas.client.errors import ClientError
from barnabas.operations.errors import OperationError
from barnabas.operations.offset_resets import Target
from barnabas.operations.trim import execute_trim, plan_trim
from barnabas.protocol.types import uuid_text
from tests.simulation.faults import schedule
from tests.simulation.faults.buckets import trouble_bucket
from tests.simulation.journeys.applications import QUEUE, Applications
from tests.simulation.journeys.ledger import JOBS, KEYED, LETTERS, Entry, Ledger
from tests.simulation.journeys.plan import LEVELS
from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.world.anatomy import local_start_of
from tests.simulation.world.bucket import MOODS, URL
from tests.simulation.world.cluster import CACHING, Cluster, Violation
from tests.simulation.world.disk import Loss
from tests.simulation.world.releases import PreviousRelease, Release

_CACHING_CHANCE = 0.5
_SETTINGS = {
    "http.listener": "none",
    "auto.create.topics.enable": False,
    "replica.lag.time.max.ms": 3000,
    "replica.fetch.wait.max.ms": 1500,
    "broker.session.timeout.ms": 2500,
    "broker.heartbeat.interval.ms": 800,
    "barnabas.log.dir.retry.ms": 100,
    "log.cleaner.backoff.ms": 1000,
    "log.retention.check.interval.ms": 500,
    "log.initial.task.delay.ms": 500,
    "remote.log.manager.task.interval.ms": 500,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1000,
    "group.share.min.record.lock.duration.ms": 1000,
    **{
        f"group.{kind}.{least}{name}.ms": value
        for kind in ("consumer", "share")
        for least in ("", "min.")
        for name, value in (("session.timeout", 3000), ("heartbeat.interval", 500))
    },
}
_TOPICS = {
    JOBS: {"segment.ms": "300", "retention.ms": "-1"},
    KEYED: {"segment.ms": "700", "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"},
    LETTERS: {"errors.deadletterqueue.group.enable": "true", "retention.ms": "-1"},
}
_QUEUE = {
    "share.auto.offset.reset": "latest",
    "share.isolation.level": "read_committed",
    "share.record.lock.duration.ms": "2000",
    "share.delivery.count.limit": "10",
    "errors.deadletterqueue.topic.name": LETTERS,
    "errors.deadletterqueue.copy.record.enable": "true",
}


class NotFinalised(Violation):
    """A command advises `barnabas features upgrade`."""


async def until(condition, what):
    with trio.move_on_after(TIMEOUT):
        while not condition():  # noqa: ASYNC110 - nodes have no event for this
            await trio.sleep(0.1)
        return
    raise Violation(f"{what} after {TIMEOUT:g} s")


class Journey:
    def __init__(self, seed, plan, nursery, trace):
        self.plan, self.rng, self.counts = plan, random.Random(f"{seed}/operator"), Counter()
        self.ledger = Ledger()
        self.apps = Applications(plan, self.ledger, random.Random(f"{seed}/applications"))
        self.sites = []
        self.homes = []
        """The sites at which the applications have run, the present one last."""
        self.copy = None
        """The site whose link copies from `home`."""
        self.true_stops = set()
        """The reasons that the link has had to stop."""
        self._wiped = {}
        """The controller of each site that has lost its vote. A quorum survives only one."""
        self._seed, self._nursery, self._trace = seed, nursery, trace

    def note(self, what):
        self._trace.note("operator", str(what))

    def move_to(self, site):
        self.homes.append(site)
        self.copy = None

    @property
    def home(self):
        return self.homes[-1]

    @property
    def has_queue(self):
        return QUEUE in self.apps.groups

    @property
    def places(self):
        return self.apps.places + [(LETTERS, 0)] * self.has_queue

    @property
    def topics(self):
        return list(dict.fromkeys(topic for topic, _ in self.places))

    def new_site(self, release=""):
        """All sites share one bucket, in which each has its folder."""
        plan, number = self.plan, len(self.sites)
        settings = _SETTINGS | {"min.insync.replicas": plan.min_isr, "default.replication.factor": plan.replicas}
        for prefix in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic"):
            settings |= {f"{prefix}.num.partitions": 1, f"{prefix}.replication.factor": plan.brokers}
        settings |= {
            f"{each}.min.isr": plan.min_isr for each in ("transaction.state.log", "share.coordinator.state.topic")
        }
        settings |= {"barnabas.remote.storage.url": URL} if plan.has("tiers") else {}
        if plan.has("synced"):
            settings |= {"log.flush.interval.messages": 1} if release else {}  # the previous release needs that
        else:
            settings |= CACHING if random.Random(f"{self._seed}/caching").random() < _CACHING_CHANCE else {}
        first = self.sites[0].cluster if self.sites else None
        cluster = Cluster(
            self._seed + number * 1_000_000,
            self._nursery,
            self._trace,
            controllers=plan.controllers,
            brokers=plan.brokers,
            clients=2,
            settings=settings,
            releases=[PreviousRelease(LEVELS[release]), Release()] if release else [Release()],
            cluster_id=uuid_text(b"the cluster no %d" % number),
            beside=first,
            prefix=f"site{number}-",
        )
        cluster.store = (first or cluster).store
        self.sites.append(Site(cluster))
        cluster.start()
        return self.sites[-1]

    async def command(self, site, what, call):
        """Run `call(admin)` until it succeeds for each of its subjects, as an operator repeats a command."""
        why = "it does not end"
        self.note(f"{what} at {site}")
        with trio.move_on_after(2 * TIMEOUT):
            while True:
                try:
                    async with site.client() as client:
                        return _unless_failed(await call(Admin(client)))
                except (ClientError, OperationError) as error:
                    why = str(error)
                self.note(f"{what}: {why}")
                if "barnabas features upgrade" in why:
                    raise NotFinalised(why)
                await trio.sleep(0.5)
        raise Violation(f"{what} fails at {site}: {why}")

    async def configure(self, site, name, values, kind=TOPIC):
        await self.command(site, f"config {name} {values}", lambda admin: admin.alter_configs(kind, {name: values}))

    async def create_topics(self, names):
        def missing():
            partitions = {name: self.plan.partitions if name == JOBS else 1 for name in names}
            new = [NewTopic(name, partitions[name], self.plan.replicas, _TOPICS[name]) for name in names]
            return [each for each in new if not self.home.topic(each.name)]

        await self.command(self.home, "topic create", lambda admin: admin.create_topics(missing()))
        await until(lambda: not missing(), "the topics are not there")

    async def use_features(self):
        """Tiers and the queue begin as soon as the cluster lets them, which may be before an upgrade is finalised."""
        if self.plan.has("tiers"):
            with suppress(NotFinalised):
                await self.tier(self.home)
        if self.plan.has("queue") and not self.has_queue and self.home.image.features.level("share.version") >= 2:
            await self.create_topics([LETTERS])
            self.apps.groups.append(QUEUE)
            await self.start_queue()
            if self.copy:
                await self.configure_queue(self.copy)

    async def tier(self, site):
        local = self.rng.choice(["1", "1", "2000"])
        await self.configure(site, JOBS, {"remote.storage.enable": "true", "local.retention.ms": local})

    async def configure_queue(self, site):
        await self.configure(site, QUEUE, _QUEUE, GROUP)

    async def start_queue(self):
        """The queue has `share.auto.offset.reset=latest`, so a forgotten position skips its backlog."""
        await self.configure_queue(self.home)
        starts = dict.fromkeys(self.apps.jobs, 0)
        await self.command(
            self.home, "share reset-offsets", lambda admin: admin.alter_share_group_offsets(QUEUE, starts)
        )

    async def trim(self):
        place = self.rng.choice(self.apps.jobs)
        promised = self.ledger.promised(place)
        if self.plan.has("trims") and promised:
            target = Target(self.rng.choice(promised).offset + self.rng.randint(0, 1))
            with suppress(ClientError, OperationError):
                async with self.home.client() as client:
                    (trim,) = await plan_trim(Admin(client), {JOBS: [place[1]]}, target)
                    self.note(trim)
                    if trim.offsets:
                        self.ledger.trim(place, trim.after)
                        self.true_stops.add("outrun")
                        await execute_trim(Admin(client), [trim])

    @asynccontextmanager
    async def troubled(self, site, pause=1.5):
        """Faults that may cost no acknowledged record. Yields their nemesis."""
        plan, loss = self.plan, self.rng.choice(list(Loss))
        faults = schedule.Plan(plan.faults, pause, 1.0, synced=plan.has("synced"), lonely=plan.min_isr == 1, loss=loss)
        site.cluster.seed += 1 << 32  # or each stretch would get the same faults
        nemesis = schedule.Nemesis(site.cluster, faults)
        nemesis.wiped = self._wiped.get(site)
        self._nursery.start_soon(nemesis.run)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(trouble_bucket, site.cluster, MOODS if plan.has("tiers") else (), pause, 1.0)
            yield nemesis
            nursery.cancel_scope.cancel()
        await nemesis.heal()
        await nemesis.repair()
        self._wiped[site] = nemesis.wiped
        self.counts["single faults"] += nemesis.faults

    @asynccontextmanager
    async def perhaps_shaken(self, site):
        """In some runs, a burst of faults hits the beginning of the block."""

        async def shake():
            async with self.troubled(site, pause=0.3):
                await trio.sleep(1.2)

        async with trio.open_nursery() as nursery:
            if self.rng.random() < 0.35:
                nursery.start_soon(shake)
            yield

    async def settle(self, site):
        await until(site.cluster.is_ready, f"{site} is not ready")
        for place in site.places(sorted(topic.name for topic in site.image.topics)):
            await until(lambda place=place: site.is_settled(*place), f"{place} is not in sync at {site}")

    async def entries(self, site, place):
        """What a read_committed consumer gets from the log's start on."""
        try:
            batches = await site.read(*place)
        except trio.TooSlowError:
            raise Violation(f"{place} cannot be read at {site}") from None
        await until(lambda: site.leader(*place), f"{place} has no leader at {site}")
        start = site.leader(*place).log.log_start_offset
        kept = (batch for batch, is_aborted in batches if not is_aborted and not batch.is_control)
        return [Entry.of(record) for batch in kept for record in batch.records() if record.offset >= start]

    async def audit(self):
        """`home` has all that was promised. Whatever else it shows as committed is promised from now on."""
        site = self.home
        await self.settle(site)
        for place in self.places:
            await until(lambda place=place: is_stable(site, place), f"{place} has an open transaction at {site}")
            _check_replicas(site, place)
            found = await self.entries(site, place)
            self.ledger.check(site, place, found)
            for entry in found:
                self.ledger.acknowledge(place, entry)


def is_stable(site, place):
    return site.is_settled(*place) and site.leader(*place).last_stable_offset == site.leader(*place).log.log_end_offset


def _unless_failed(outcomes):
    for outcome in outcomes.values() if isinstance(outcomes, dict) else ():
        if isinstance(outcome, Exception):
            raise outcome
    return outcomes


def _check_replicas(site, place):
    if place[0] != KEYED:
        replicas = site.replicas(*place)
        start = max(max(local_start_of(each.log), each.log.log_start_offset) for each in replicas)
        logs = [[bytes(batch.view) for batch in each.log.read_batches(start)] for each in replicas]
        if any(log != logs[0] for log in logs):
            raise Violation(f"the replicas of {place} differ at {site}")
