"""Workers that share jobs through `GroupMembership`, cooperatively, as those of Kafka Connect do.

Hosts are cut off and frozen for longer than a session. Leaders are slow, and now and then fail. `run_workers` raises
AssertionError where a promise is broken:
- when a worker gets a job, no other has it in its `assignment`, or still runs it without being frozen;
- without faults no worker loses its assignment, however long a rebalance takes;
- a worker that has failed has left the group;
- in the end each job runs, and the leader has seen each worker's last metadata.
"""

from __future__ import annotations

import json
import random

import trio

from barnabas.client import Admin, AssignorFailed, GroupMembership
from tests.simulation.client.small_cluster import HOSTS, WATCHER, play, settle, trouble
from tests.simulation.world.pauses import HOST

JOBS = range(6)
SECONDS = 60.0
SESSION = 3.0
REBALANCE = 20.0


class Worker:
    """One host, and one membership after the other on it."""

    def __init__(self, story, host):
        self.host = host
        self.jobs = set()
        self.wish = 0
        self.granted = None
        self.membership = None
        self._story = story
        self._rng = random.Random(f"{story.seed}/{host}")
        self._has_erred = False

    async def run(self, cluster):
        HOST.set(self.host)
        while True:
            self._has_erred = False
            async with (
                cluster.client(self.host, client_id=self.host, request_timeout=5.0) as client,
                GroupMembership(
                    client,
                    group="g",
                    protocol_type="jobs",
                    protocols=self._protocols,
                    assign=self._assign,
                    on_assigned=self._assigned,
                    on_lost=self._lost,
                    session_timeout=SESSION,
                    heartbeat_interval=0.5,
                    rebalance_timeout=REBALANCE,
                ) as self.membership,
            ):
                await self._live()
                assert not self.jobs, f"{self.host} has failed, and never heard that its jobs are lost"
                if self._story.is_calm:
                    assert self.host not in await self._story.members(), f"{self.host} has failed, but is a member"

    async def _live(self):
        """Until it has failed as a leader."""
        try:
            while True:
                with trio.move_on_after(self._rng.expovariate(0.15)):
                    while True:
                        await self.membership.next_assignment()
                if not self._story.is_ending:
                    self.wish += 1
                    self.membership.rejoin()
        except AssignorFailed:
            if not self._has_erred:
                raise

    async def _protocols(self):
        metadata = json.dumps({"jobs": sorted(self.jobs), "wish": self.wish}).encode()
        await trio.sleep(self._rng.random() * 0.3)
        return {"cooperative": metadata}

    async def _assign(self, protocol, members):
        is_slow = not self._story.is_ending and self._rng.random() < 0.15
        await trio.sleep(2 * SESSION if is_slow else 0.1)
        if not self._story.is_ending and self._rng.random() < 0.05:
            self._has_erred = True
            return {"nobody": b""}
        said = {member.member_id: json.loads(member.metadata) for member in members}
        held = {job for each in said.values() for job in each["jobs"]}
        return {
            member_id: json.dumps(
                {
                    "jobs": [
                        job for job in JOBS[index :: len(said)] if job not in held or job in said[member_id]["jobs"]
                    ],
                    "wish": said[member_id]["wish"],
                }
            ).encode()
            for index, member_id in enumerate(sorted(said))
        }

    def _assigned(self, assignment):
        given = json.loads(assignment.data)
        before, self.jobs, self.granted = self.jobs, set(given["jobs"]), given["wish"]
        self._story.check_alone(self)
        if before - self.jobs:
            self.membership.rejoin("jobs were given up")

    def _lost(self, assignment):
        self.jobs = set()
        if self._story.is_calm and not self._has_erred:
            self._story.violation = f"{self.host} lost its jobs without a fault"


class Workers:
    """One seed."""

    def __init__(self, seed):
        self.seed = seed
        self.is_calm = seed % 3 == 0
        self.is_ending = False
        self.violation = None
        self._workers = [Worker(self, host) for host in HOSTS]
        self._cluster = self._admin = None

    def __str__(self):
        return "calm" if self.is_calm else "with faults"

    def check_alone(self, worker):
        """A callback's own AssertionError would only end that worker."""
        for other in self._workers:
            assignment = None if other.membership is None else other.membership.assignment
            jobs = set() if assignment is None else set(json.loads(assignment.data)["jobs"])
            if not self._cluster.pauses.is_paused(other.host):
                jobs |= other.jobs
            if other is not worker and (twice := jobs & worker.jobs):
                self.violation = self.violation or f"{worker.host} was given {sorted(twice)}, which {other.host} has"

    async def members(self):
        return {member.client_id for member in (await self._admin.describe_groups(["g"]))["g"].members}

    async def run(self, cluster):
        self._cluster = cluster
        async with cluster.client(WATCHER) as client, trio.open_nursery() as nursery:
            self._admin = Admin(client)
            for worker in self._workers:
                nursery.start_soon(worker.run, cluster)
            if self.is_calm:
                await trio.sleep(SECONDS)
            else:
                await trouble(cluster, random.Random(self.seed), seconds=SECONDS, longest=3 * SESSION)
            self.is_ending = True
            await settle(self._what_is_wrong, 3 * REBALANCE)
            nursery.cancel_scope.cancel()

    async def _what_is_wrong(self):
        assert self.violation is None, self.violation
        if (jobs := sorted(job for worker in self._workers for job in worker.jobs)) != list(JOBS):
            return f"the jobs that run are {jobs}"
        if unheard := [worker.host for worker in self._workers if worker.granted != worker.wish]:
            return f"the leader never saw the last metadata of {unheard}"
        return None


def run_workers(seed: int) -> None:
    """AssertionError where a promise is broken."""
    story = Workers(seed)
    play(seed, story, story.run)
