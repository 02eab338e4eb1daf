"""A quorum of cores on a plain event queue: no trio, no sockets, no files; everything follows from one seed.

The network loses, delays, reorders and duplicates; connections break; links are cut one way or both; members crash and
lose what they had not synced, or their whole disk; syncs take their time. Members write snapshots at any moment, trim
their logs, and fetch snapshots from each other (`disk.py`). After every event the invariants are checked, and a
broken one raises `Violation` with the seed. `Simulation.settle` heals everything and demands progress.
"""

from __future__ import annotations

import heapq
import random
from bisect import bisect_left
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import NoReturn

from msgspec.structs import replace

from barnabas.raft.config import Identity, RaftConfig
from barnabas.raft.events import (
    Append,
    Event,
    LeaderConnectionClosed,
    RequestFailed,
    RequestReceived,
    Resign,
    ResponseReceived,
    SnapshotInstalled,
    SnapshotWritten,
    Started,
    Synced,
    TimePassed,
)
from barnabas.raft.log_view import Batch, EpochOffset
from barnabas.raft.messages import FetchResponse, FetchSnapshotResponse, Response
from barnabas.raft.node import RaftNode
from barnabas.raft.ready import Message, Payload, Ready, Reply, Sync
from barnabas.raft.roles.fetching import CommittedDataLost
from barnabas.raft.voters import ReplicaKey, Voter, VoterEndpoint, VoterSet
from tests.support.raft.disk import Disk, Snapshot
from tests.support.raft.invariants import Invariants
from tests.support.raft.membership import Membership

CLUSTER_ID = "simulated"
LISTENER = "CONTROLLER"


class Violation(AssertionError):
    """An invariant does not hold."""


@dataclass(slots=True)
class Faults:
    """How bad the world is: probabilities for each message, and mean seconds between events (0: never)."""

    loss: float = 0.0
    duplicate: float = 0.0
    longest_delay: float = 0.005
    longest_sync: float = 0.005
    crash_every: float = 0.0
    cut_every: float = 0.0
    disconnect_every: float = 0.0
    resign_every: float = 0.0
    wipe_every: float = 0.0
    change_every: float = 0.0
    move_every: float = 0.0
    replace_every: float = 0.0
    auto_join: bool = False
    snapshot_every: float = 0.0
    longest_install: float = 0.0
    damage: float = 0.0
    power_loss: bool = True
    leader_crashes: float = 0.3
    batches_a_fetch: int = 5
    propose_every: float = 0.05

    @classmethod
    def drawn(cls, rng: random.Random) -> Faults:
        """A random subset of faults at random strength, so that each seed has its own kind of weather."""

        def sometimes(value: float) -> float:
            return value if rng.random() < 0.6 else 0.0

        return cls(
            loss=sometimes(rng.uniform(0, 0.2)),
            duplicate=sometimes(rng.uniform(0, 0.2)),
            longest_delay=rng.choice([0.001, 0.01, 0.05, 0.5]),
            longest_sync=rng.choice([0.0, 0.005, 0.05, 0.3]),
            crash_every=sometimes(rng.uniform(0.3, 3)),
            cut_every=sometimes(rng.uniform(0.3, 3)),
            disconnect_every=sometimes(rng.uniform(0.1, 2)),
            resign_every=sometimes(rng.uniform(0.5, 4)),
            wipe_every=rng.uniform(2, 8) if rng.random() < 0.15 else 0.0,
            power_loss=rng.random() < 0.8,
            leader_crashes=rng.choice([0.0, 0.3, 0.8]),
            batches_a_fetch=rng.choice([1, 2, 10]),
            snapshot_every=rng.choice([0.0, 0.1, 0.5, 2.0]),
            longest_install=rng.choice([0.0, 0.02, 1.0]),
            damage=sometimes(0.2),
            propose_every=rng.choice([0.05, 0.2, 0.5]),
        )


@cache
def _key(node_id: int, directory: int) -> ReplicaKey:
    return ReplicaKey(node_id, directory.to_bytes(16, "big"))


class Member:
    """One process and its disk."""

    def __init__(self, node_id: int, directory: int, is_controller: bool) -> None:
        self.node_id = node_id
        self.is_controller = is_controller
        self.directory = directory
        self.port = 9093
        self.disk = Disk()
        self.node: RaftNode | None = None
        self.life = 0
        self.applied = 0
        self.next_timer = float("inf")

    @property
    def key(self) -> ReplicaKey:
        return _key(self.node_id, self.directory)

    @property
    def endpoint(self) -> VoterEndpoint:
        return VoterEndpoint(LISTENER, f"node{self.node_id}", self.port)

    def __str__(self) -> str:
        return str(self.node) if self.node is not None else f"{self.key} down"


class Simulation:
    """`voters` controllers with a vote, `observers` brokers, and `spares`, which are controllers without a vote, under
    `faults`, all from `seed`.
    """

    def __init__(
        self,
        seed: int,
        voters: int = 3,
        observers: int = 1,
        faults: Faults | None = None,
        config: RaftConfig | None = None,
        *,
        spares: int = 0,
        forgets_votes: bool = False,
    ) -> None:
        """`forgets_votes` is a defect to be found: the election state is not written."""
        self.seed = seed
        self.rng = random.Random(seed)
        self.faults = Faults.drawn(self.rng) if faults is None else faults
        self.config = config or RaftConfig()
        self.now = 0.0
        self.trace: list[str] | None = None
        self.steps = 0
        brokers = range(voters + 1, voters + observers + 1)
        self.members = {i: Member(i, i, i not in brokers) for i in range(1, voters + observers + spares + 1)}
        first = [self.members[i] for i in range(1, voters + 1)]
        self.voter_set = VoterSet(tuple(Voter(member.key, (member.endpoint,)) for member in first))
        self.membership = Membership(self)
        self._invariants = Invariants(self.members.values(), self.fail)
        self._forgets_votes = forgets_votes
        self._queue: list[tuple[float, int, Callable[[], None]]] = []
        self._sequence = 0
        self._cut: set[tuple[int, int]] = set()
        self._proposals = 0
        self._calm = False
        self._wiped = 0

    # --- running ---

    def run(self, seconds: float) -> None:
        """Starts everybody, proposes records, lets faults happen."""
        for member in self.members.values():
            self._later(self.rng.uniform(0, 0.05), lambda member=member: self.start(member))
        self._every(self.faults.propose_every, self._propose)
        for every, action in (
            (self.faults.crash_every, self._crash_someone),
            (self.faults.cut_every, self._cut_something),
            (self.faults.disconnect_every, self._disconnect_someone),
            (self.faults.resign_every, self._resign_someone),
            (self.faults.wipe_every, self._wipe_someone),
            (self.faults.snapshot_every, self._write_snapshot),
            (self.faults.change_every, self.membership.change),
            (self.faults.move_every, self.membership.move),
            (self.faults.replace_every, self.membership.lose_disk),
        ):
            if every:
                self._every(every, lambda action=action: None if self._calm else action())
        self.run_until(seconds)

    def run_until(self, end: float, until: Callable[[], bool] | None = None) -> bool:
        """Runs events until `end`, or until the condition holds; says whether it does."""
        while self._queue and self._queue[0][0] <= end:
            if until is not None and until():
                return True
            self.now, _, action = heapq.heappop(self._queue)
            self.steps += 1
            action()
        self.now = end
        return until is not None and until()

    def stand_still(self, seconds: float) -> None:
        """Nobody does anything for so long; then all that should have happened meanwhile happens at once."""
        end = self.now + seconds
        self._queue = [(max(time, end), sequence, action) for time, sequence, action in self._queue]
        heapq.heapify(self._queue)

    @property
    def leaders(self) -> dict[int, ReplicaKey]:
        """Who has led, by epoch."""
        return self._invariants.leaders

    @property
    def committed(self) -> list[Batch]:
        """All batches that were ever committed."""
        return self._invariants.committed

    def settle(self, within: float) -> None:
        """Heals the world; demands that a leader is found, and that all agree on a record proposed after that."""
        self._calm = True
        self.faults = Faults()
        self._cut.clear()
        for member in self.members.values():
            if member.node is None:
                self.start(member)
        target = len(self.committed) + 3
        if not self.run_until(self.now + within, lambda: self._agree(target)):
            self.fail(f"no agreement {within} s after healing; {len(self.committed)} of {target} committed")

    def _agree(self, target: int) -> bool:
        return len(self.committed) >= target and all(
            member.node is not None and member.applied >= target for member in self.members.values()
        )

    def leader(self) -> Member | None:
        """The leader of the newest epoch that anyone leads."""
        leaders = [member for member in self.members.values() if member.node is not None and member.node.is_leader]
        return max(leaders, key=lambda member: member.node.role.epoch if member.node else 0, default=None)

    def fail(self, text: str) -> NoReturn:
        members = "\n  ".join(str(member) for member in self.members.values())
        raise Violation(f"seed {self.seed}, t={self.now:.3f}: {text}\n  {members}")

    def _later(self, delay: float, action: Callable[[], None]) -> None:
        self._at(self.now + delay, action)

    def _at(self, time: float, action: Callable[[], None]) -> None:
        self._sequence += 1
        heapq.heappush(self._queue, (max(time, self.now), self._sequence, action))

    def _every(self, mean: float, action: Callable[[], None]) -> None:
        def again() -> None:
            action()
            self._every(mean, action)

        self._later(self.rng.uniform(0, 2 * mean), again)

    # --- the driver of one member ---

    def start(self, member: Member) -> None:
        if member.node is not None:
            return
        disk = member.disk
        view, voters = disk.open(self.voter_set if member.key in self.voter_set or not member.is_controller else None)
        identity = Identity(
            cluster_id=CLUSTER_ID,
            key=member.key,
            listener=LISTENER,
            endpoints=(member.endpoint,) if member.is_controller else (),
            bootstrap=tuple(self.members[voter.id].endpoint for voter in self.voter_set.voters),
        )
        rng = random.Random(self.rng.random())
        config = replace(self.config, auto_join=self.faults.auto_join)
        member.node = RaftNode(config, identity, view, voters, disk.election_state, rng.random)
        member.life += 1
        member.applied = 0
        member.next_timer = float("inf")
        self.step(member, Started())

    def step(self, member: Member, event: Event) -> None:
        """Steps the core and carries out its Ready, in order."""
        node = member.node
        if node is None:
            return
        epoch, high_watermark = node.role.epoch if not isinstance(event, Started) else 0, node.high_watermark
        try:
            node.step(event, self.now)
        except CommittedDataLost as error:
            self.fail(str(error))
        ready = node.ready()
        if self.trace is not None:
            self.trace.append(f"{self.now:8.4f} {member.key}: {event} -> {node}: {ready}")
        self._invariants.check_step(member, node, ready, epoch, high_watermark)
        self._carry_out(member, ready)
        node.advance(ready)
        self._set_timer(member)

    def _carry_out(self, member: Member, ready: Ready) -> None:
        disk = member.disk
        if ready.warnings:
            self.fail(ready.warnings[0])
        if ready.election_state is not None and not self._forgets_votes:
            disk.election_state = ready.election_state
        if ready.truncate_to is not None:
            disk.cut(ready.truncate_to)
        if ready.start_at is not None:
            disk.start_at(ready.start_at)
        if ready.trim_to is not None:
            disk.trim(ready.trim_to)
        if ready.snapshot_part is not None:
            disk.write_part(ready.snapshot_part)
        if ready.install is not None:
            self._install(member, ready.install)
        for batch in ready.append:
            self._invariants.note_content(batch)
            disk.log.append(batch)
        if ready.sync is not None:
            self._sync(member, ready.sync)
        for message in ready.messages:
            self._send(member, message)
        if ready.committed is not None:
            self._invariants.apply(member, ready.committed)
        for reply in ready.replies:
            self._answer(member, reply)

    def _sync(self, member: Member, sync: Sync) -> None:
        snapshot = list(member.disk.log)
        life = member.life

        def done() -> None:
            if member.life == life and member.node is not None:
                if member.node.log.generation == sync.generation:
                    member.disk.synced = self._synced_image(member.disk, snapshot)
                self.step(member, Synced(sync))

        self._later(self.rng.uniform(0, self.faults.longest_sync), done)

    def _install(self, member: Member, end: EpochOffset) -> None:
        """Checks a fetched snapshot. Its process may crash before the log begins behind it."""
        life = member.life

        def done() -> None:
            if member.life != life or member.node is None:
                return
            snapshot = None if self.rng.random() < self.faults.damage else member.disk.install(end)
            if snapshot is not None and self.rng.random() < self.faults.damage:
                self.crash(member)
                self._later(0.3, lambda: self.start(member))
            else:
                self.step(member, SnapshotInstalled(end, None if snapshot is None else snapshot.voters))

        self._later(self.rng.uniform(0, self.faults.longest_install), done)

    def _write_snapshot(self) -> None:
        """Someone writes what it has applied, and perhaps trims its log to an older snapshot."""
        member = self.rng.choice(list(self.members.values()))
        node, committed = member.node, self.committed[: member.applied]
        if node is None or not committed or committed[-1].next_offset <= (node.log.snapshot or node.log.start).offset:
            return
        last = committed[-1]
        voters = node.voters.at(last.base_offset) or VoterSet()
        snapshot = Snapshot(EpochOffset(last.epoch, last.next_offset), voters, len(committed), self.rng.randint(1, 9))
        older = member.disk.write_snapshot(snapshot)
        trim_to = self.rng.choice(older) if older and self.rng.random() < 0.5 else None
        self.step(member, SnapshotWritten(snapshot.end, trim_to))

    @staticmethod
    def _synced_image(disk: Disk, snapshot: list[Batch]) -> list[Batch]:
        """What is on disk once `snapshot` is: syncs may end in another order than they began, and the log may have been
        trimmed meanwhile.
        """
        snapshot = snapshot[bisect_left(snapshot, disk.start.offset, key=lambda batch: batch.base_offset) :]
        newer = len(disk.synced) > len(snapshot) and disk.synced[: len(snapshot)] == snapshot
        return disk.synced if newer else snapshot

    def _set_timer(self, member: Member) -> None:
        if member.node is None:
            return
        deadline = member.node.next_deadline()
        if deadline == float("inf") or deadline >= member.next_timer:
            return
        member.next_timer = deadline
        life = member.life

        def ring() -> None:
            if member.life == life and member.node is not None and member.next_timer <= self.now:
                member.next_timer = float("inf")
                self.step(member, TimePassed())

        self._at(deadline, ring)

    # --- the network ---

    def _send(self, sender: Member, message: Message) -> None:
        # Whoever has moved is still reached at the old address, until the others have heard of the new one.
        receiver = next(member for member in self.members.values() if member.endpoint.host == message.to.host)
        life = sender.life
        answered = False

        def resolve(event: Event) -> None:
            nonlocal answered
            if not answered and sender.life == life:
                answered = True
                self.step(sender, event)

        def fail(unreachable: bool) -> None:
            resolve(RequestFailed(message.correlation, unreachable))

        def deliver() -> None:
            if receiver.node is None:
                self._later(self._delay(), lambda: fail(True))
            elif not self._is_lost(sender, receiver):
                self.step(receiver, RequestReceived(respond, message.request))

        def respond(response: Response) -> None:
            if not self._is_lost(receiver, sender):
                for _ in range(self._copies()):
                    self._later(self._delay(), lambda: resolve(ResponseReceived(message.correlation, response)))

        for _ in range(self._copies()):
            self._later(self._delay(), deliver)
        self._later(self.config.request_timeout, lambda: fail(False))

    def _answer(self, member: Member, reply: Reply) -> None:
        response = reply.response
        if reply.read_from is not None:
            assert isinstance(response, FetchResponse)
            log = member.disk.log
            first = bisect_left(log, reply.read_from, key=lambda batch: batch.base_offset)
            if first == len(log) or log[first].base_offset != reply.read_from:
                self.fail(f"{member} answers a fetch at {reply.read_from}, where no batch begins")
            end = first + self.rng.randint(1, self.faults.batches_a_fetch)
            response = replace(response, batches=tuple(log[first:end]))
        if isinstance(response, FetchSnapshotResponse):
            response = member.disk.read_part(response)
        respond = reply.token
        assert callable(respond)
        respond(response)

    def _delay(self) -> float:
        return self.rng.uniform(0.0001, self.faults.longest_delay)

    def _copies(self) -> int:
        return 2 if self.rng.random() < self.faults.duplicate else 1

    def _is_lost(self, sender: Member, receiver: Member) -> bool:
        return (sender.node_id, receiver.node_id) in self._cut or self.rng.random() < self.faults.loss

    # --- what happens to them ---

    def _propose(self) -> None:
        for member in self.members.values():
            if member.node is not None and member.node.is_leader:
                payloads = []
                for _ in range(self.rng.randint(1, 3)):
                    self._proposals += 1
                    payloads.append(Payload(self.rng.randint(1, 3), self._proposals))
                self.step(member, Append(tuple(payloads)))

    def crash(self, member: Member) -> None:
        """The process is gone; those connected to it notice, each in its time."""
        if member.node is None:
            return
        member.node = None
        member.life += 1
        if self.faults.power_loss:
            member.disk.crash(self.rng)
        for other in self.members.values():
            self._later(self._delay(), lambda other=other: self.step(other, LeaderConnectionClosed(member.node_id)))

    def _crash_someone(self) -> None:
        if self._calm:
            return
        leader = self.leader()
        aims = leader is not None and self.rng.random() < self.faults.leader_crashes
        member = leader if leader is not None and aims else self.rng.choice(list(self.members.values()))
        self.crash(member)
        self._later(self.rng.choice([0.01, 0.3, 3.0]), lambda: self.start(member))

    def _cut_something(self) -> None:
        ids = list(self.members)
        if self._calm or len(ids) < 2:
            return
        side = set(self.rng.sample(ids, self.rng.randint(1, len(ids) - 1)))
        one_way = self.rng.random() < 0.3
        cut = {(a, b) for a in ids for b in ids if (a in side) != (b in side) and (a in side or not one_way)}
        if self.rng.random() < 0.3:
            cut = {self.rng.choice(sorted(cut))}
        self._cut |= cut
        self._later(self.rng.uniform(0.05, 4), lambda: self._cut.difference_update(cut))

    def _disconnect_someone(self) -> None:
        leader = self.leader()
        if leader is not None and not self._calm:
            self.step(self.rng.choice(list(self.members.values())), LeaderConnectionClosed(leader.node_id))

    def _resign_someone(self) -> None:
        leader = self.leader()
        if leader is not None and not self._calm:
            self.step(leader, Resign())

    def note_lost_disk(self) -> None:
        """From now on, what is committed may be on fewer disks than a majority's."""
        self._invariants.has_lost_disks = True

    def _wipe_someone(self) -> None:
        """A voter comes back with an empty disk, and so as another replica. A majority is spared."""
        if self._calm or self._wiped + 1 >= self.voter_set.majority():
            return
        self._wiped += 1
        self.note_lost_disk()
        member = self.members[self.rng.randint(1, len(self.voter_set))]
        self.crash(member)
        member.disk, member.directory = Disk(), member.directory + 100
        self._later(1.0, lambda: self.start(member))
