"""What must be true of partitions and their replicas:

- a record that anybody could read, below some replica's high watermark, is there for ever, at the same offset;
- who is in sync, as the controllers have it, holds everything below every high watermark, from where some leader's
  log begins;
- a replica's high watermark is within its log, and does not go back while its broker runs; nor does a log's start;
- in each leader epoch of a partition one broker leads.

Where a leader was elected who may lack records, what it has is what was committed; see `unclean_elections.py`.

A replica whose records were damaged is left out until it has been made anew, and one whose disk failed. After a power
cut of all hosts, what the disks have stays committed (`power_cuts.py`). The high watermarks that followers find in
their checkpoints do not count until they are in sync again.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import product
from typing import Any, Final
from unittest import mock

import trio

from tests.simulation.invariants.cleaning import CleaningInvariants, CommittedKeys
from tests.simulation.invariants.logs import CommittedLog, Shadow
from tests.simulation.invariants.metadata import Key, MetadataInvariants
from tests.simulation.invariants.power_cuts import PowerCuts
from tests.simulation.invariants.unclean_elections import UncleanElections
from tests.simulation.world.anatomy import local_start_of, replicas_of, stored_batches
from tests.simulation.world.cluster import Cluster, Node, Violation
from tests.simulation.world.releases import Release

OFFSETS: Final = (
    ("broker.partitions.follower", "FollowerRole", "high_watermark"),
    ("broker.partitions.leader", "LeaderRole", "high_watermark"),
    ("storage.log.partition_log", "PartitionLog", "log_end_offset"),
    ("storage.log.partition_log", "PartitionLog", "log_start_offset"),
    ("storage.log.partition_log", "PartitionLog", "generation"),
)
"""The attributes in which a replica's offsets are kept: modules, classes, names."""

_HEARD_SECONDS: Final = 1.0
"""In which followers hear where their leader's log begins."""
_UNKNOWN: Final = 1 << 62


@contextmanager
def told_of_offsets(tell: Callable[[], None], releases: Iterable[Release]) -> Iterator[None]:
    """`tell` is called whenever any replica's offset is set meanwhile, also of one that has just been made. Brokers may
    run any of these releases.
    """
    with ExitStack() as stack:
        for release, (module, kind, name) in product(releases, OFFSETS):
            owner = getattr(release.module(module), kind)
            stack.enter_context(mock.patch.object(owner, name, _told_of(getattr(owner, name), tell)))
        yield


def _told_of(slot: Any, tell: Callable[[], None]) -> property:
    keep = slot.__set__

    def change(owner: Any, value: Any) -> None:
        keep(owner, value)
        tell()

    return property(slot.__get__, change)


class PartitionInvariants:
    """See the module. A replica is a broker's `Partition`."""

    def __init__(self, cluster: Cluster, metadata: MetadataInvariants, unclean: UncleanElections) -> None:
        self._cluster = cluster
        self._metadata = metadata
        self._unclean = unclean
        self._logs: dict[Key, CommittedLog] = {}
        self._committed: dict[Key, int] = {}
        """The highest high watermark that each partition had, which is always some leader's."""
        self._marks: dict[Any, int] = {}
        """The last high watermark of each replica."""
        self._failed: set[Any] = set()
        self._ends: dict[Any, int] = {}
        self._compared: dict[Any, int] = {}
        self._shadows: dict[Any, Shadow] = {}
        self._keys: dict[Key, CommittedKeys] = {}
        """Of the logs that are compacted, instead of `_logs`."""
        self.cleaning = CleaningInvariants(cluster, self._committed)
        self._led: set[Key] = set()
        """The partitions that a leader was seen of since records may have been lost."""
        self._epochs: dict[Key, Any] = {}
        """The leader epochs of the log that committed the most."""
        self.power_cuts = PowerCuts(cluster, unclean.losses)

    @property
    def expect_nothing(self) -> bool:
        """Whether no record need be kept."""
        return self.cleaning.expects_nothing

    def most_committed(self, key: Key) -> int:
        """As far as this partition's records may be known to be committed."""
        return _UNKNOWN if self.cleaning.forgot else self._committed.get(key, 0)

    # After each step

    def check_step(self, node: Node) -> None:
        """What one step of this broker may have changed."""
        if self.cleaning.violation is not None:
            raise self.cleaning.violation
        if self.expect_nothing:
            return
        if self._unclean.pending:
            self._settle(node)
        marks, ends = self._marks, self._ends
        for hosted in replicas_of(node).by_id.values():
            for replica in hosted.values():
                role = replica.leader or replica.follower
                end, mark = replica.log.log_end_offset, role.high_watermark
                if mark != marks.get(replica) or end < ends.get(replica, 0):
                    self._check_mark(node, replica, mark, end)
                ends[replica] = end

    def _check_mark(self, node: Node, replica: Any, mark: int, end: int) -> None:
        before, committed = self._marks.get(replica, 0), self._committed.get(replica.key, 0)
        if replica.error:
            if replica.leader is not None and replica not in self._failed and mark > committed:
                self._epochs[replica.key] = replica.log.epochs
                self._committed[replica.key] = mark  # in the step in which it failed, and it may have told others
                self._check_in_sync(replica.key)
            self._failed.add(replica)
            return
        if mark > end:
            raise Violation(f"{node}: {_name(replica)}: the high watermark {mark} is beyond the log's end {end}")
        if self._unclean.is_behind(replica.key, node.id):
            self._marks[replica] = mark
            return
        if mark < before:
            raise Violation(f"{node}: {_name(replica)}: the high watermark went back from {before} to {mark}")
        if replica.leader is not None:
            self._led.add(replica.key)
        elif self.cleaning.forgot and not (
            replica.key in self._led and self._is_in_sync(node, replica) and mark <= committed
        ):
            return
        elif mark > committed:
            raise Violation(f"{node}: {_name(replica)}: no leader committed up to {mark}, only to {committed}")
        self._marks[replica] = mark
        if mark > committed:
            self._committed[replica.key], self._epochs[replica.key] = mark, replica.log.epochs
            self._check_in_sync(replica.key)
            if replica.topic in self._unclean.losses.topics and not _is_out(node, replica):
                with node.sound_disks():
                    self._check_replica(node, replica)  # its broker may be gone soon, and be missed by none
        else:
            self._check_holds(node, replica)

    def check_state(self, before: Any, after: Any) -> None:
        """The controllers have committed a partition's new state."""
        if not self.expect_nothing and (before is None or set(after.isr) - set(before.isr)):
            self._check_in_sync((after.topic_id, after.index))

    def check_best_leads(self, state: Any) -> None:
        """The replicas have just compared their logs, and none of them has heard of the result.

        A log is as good as the committed records that it has. Any rank by the logs alone could repeat a broker's error.
        """
        if (epochs := self._epochs.get(state.key)) is None:
            return
        ends = {
            replica.broker_id: min(_agreed_end(log, epochs), self._committed.get(state.key, 0))
            for replica in self._replicas(state.key)
            if not replica.error
            and replica.leader_id < 0
            and (log := replica.log).log_end_offset > log.log_start_offset
        }
        if state.leader in ends and ends[state.leader] < max(ends.values()) and not self.expect_nothing:
            raise Violation(f"{state.leader} was elected with a worse log than another replica: {ends}, {state}")

    def _settle(self, node: Node) -> None:
        """See whether this broker leads as the first one since an unclean election."""
        for key, epoch in list(self._unclean.pending.items()):
            replica = replicas_of(node).by_id.get(key[0], {}).get(key[1])
            leads = replica is not None and replica.leader is not None and replica.leader_epoch >= epoch
            if leads and getattr(replica, "awaits_bucket", False):
                self._unclean.waits(key, node.id, {each.id for each in self._cluster.brokers})
            elif leads and not _is_out(node, replica):
                with node.sound_disks():
                    self._go_on_from(node, replica)

    def _go_on_from(self, node: Node, replica: Any) -> None:
        """What this leader has of what was committed is left of that; what it takes for committed is so."""
        key, mark = replica.key, replica.high_watermark
        shadow = self._shadow(node, replica)
        shadow.follow(replica.log, compacted=self.cleaning.is_cleaned(replica.log))
        kept = self._log(replica).cut(shadow)
        self._unclean.settled(replica, node.id, kept)
        for other in self._replicas(key):
            self._compared[other] = min(kept, self._compared.get(other, 0))
        self._led.add(key)
        self._marks[replica] = mark
        self._committed[key] = max(mark, kept)
        self._check_replica(node, replica)

    def _check_in_sync(self, key: Key) -> None:
        for node in self._cluster.brokers:
            if node.handle is not None:
                replica = replicas_of(node).by_id.get(key[0], {}).get(key[1])
                if replica is not None and not _is_out(node, replica):
                    self._check_holds(node, replica)

    def _check_holds(self, node: Node, replica: Any) -> None:
        """Whoever is in sync holds everything that is committed."""
        committed, end = self._committed.get(replica.key, 0), replica.log.log_end_offset
        if end < committed and self._is_in_sync(node, replica) and replica.key not in self._unclean.pending:
            raise Violation(f"{node} is in sync with {_name(replica)}, but ends at {end}; committed is {committed}")

    def _is_in_sync(self, node: Node, replica: Any) -> bool:
        state = self._metadata.state_of(replica.key)
        return state is not None and node.id in state.isr

    # Now and then

    def check_broker(self, node: Node) -> None:
        """Read what is new on this broker."""
        self.cleaning.note_clock(node)
        with node.sound_disks():
            for replica in replicas_of(node):
                if not _is_out(node, replica):
                    self._check_replica(node, replica)

    def _check_replica(self, node: Node, replica: Any) -> None:
        name = _name(replica)
        if replica.leader is not None:
            self._metadata.check_partition_leader(name, replica.key, replica.leader_epoch, node.id)
        shadow = self._shadow(node, replica)
        compacted, rewritten = self.cleaning.is_cleaned(replica.log), replica.log in self.cleaning.rewritten
        self.cleaning.rewritten.discard(replica.log)
        shadow.follow(replica.log, compacted=compacted, rewritten=rewritten)
        if self.expect_nothing:
            return
        self.power_cuts.check(node, replica)
        if self._unclean.is_behind(replica.key, node.id):
            self._compared[replica] = 0
            return
        self._check_start(node, replica)
        self._check_deleted(node, replica)
        start, end = self._compared.get(replica, 0), self._marks.get(replica, 0)
        if compacted:
            self._check_keys(node, replica, 0 if rewritten else start, end)
        elif end > start:
            self._log(replica).check(shadow, start, end)
        self._compared[replica] = end

    def _shadow(self, node: Node, replica: Any) -> Shadow:
        shadow = self._shadows.get(replica)
        if shadow is None:
            is_lost = partial(self._unclean.losses.is_reported, (replica.topic, replica.index))
            shadow = self._shadows[replica] = Shadow(f"{node}: {_name(replica)}", is_lost)
        return shadow

    def _log(self, replica: Any) -> CommittedLog:
        log = self._logs.get(replica.key)
        if log is None:
            log = self._logs[replica.key] = CommittedLog(_name(replica))
        return log

    def _check_keys(self, node: Node, replica: Any, start: int, end: int) -> None:
        if end > start:
            committed = self._keys.setdefault(replica.key, CommittedKeys())
            # A replica that was cut behind what it had cleaned may lack the last record of a key.
            whole = not start and not self.cleaning.forgot
            committed.check(f"{node}: {_name(replica)}", replica.log, start, end, whole=whole)

    def _check_start(self, node: Node, replica: Any) -> None:
        """Where a log begins is its leader's affair, or that of retention."""
        key, start, starts = replica.key, replica.log.log_start_offset, self.cleaning.starts
        if start > starts.get(key, 0) and self._is_in_sync(node, replica):
            led = [each.log.log_start_offset for each in self._replicas(key) if each.leader is not None]
            starts[key] = max(led, default=starts.get(key, 0))
            # A leader may have died before others heard what its retention deleted.
            if start > max(starts[key], self.cleaning.retained_from[replica.topic, replica.index]):
                raise Violation(f"{node} is in sync with {_name(replica)}, but begins at {start}")

    def _check_deleted(self, node: Node, replica: Any) -> None:
        """What was confirmed as deleted does not come back, and would not with another leader."""
        start, state = replica.log.log_start_offset, self._metadata.state_of(replica.key)
        deleted = self.cleaning.deletions.confirmed.get((replica.topic, replica.index), 0)
        may_lead = state is not None and node.id in (*state.isr, *state.elr)
        if start < deleted and may_lead and not self._cluster.has_lost_starts:
            raise Violation(
                f"{node} may lead {_name(replica)}, and begins at {start}; all before {deleted} was deleted"
            )

    def _replicas(self, key: Key) -> Iterator[Any]:
        for node in self._cluster.brokers:
            replica = None if node.handle is None else replicas_of(node).by_id.get(key[0], {}).get(key[1])
            if replica is not None:
                yield replica

    def power_returns(self) -> None:
        """After a power cut of all hosts. No broker runs yet."""
        self.cleaning.forgot = True
        kept = {} if self.expect_nothing else self.power_cuts.power_returns(self._committed, self._epochs)
        for known in (self._keys, self._committed, self._marks, self._ends, self._compared, self._shadows):
            known.clear()
        self._committed.update(kept)
        for key, log in self._logs.items():
            log.end_at(kept.get(key, 0))
        self._led.clear()
        self._unclean.forget()

    # In the end

    def lagging(self, topics: Container[str] | None = None) -> str | None:
        """Which replica, of these topics or of all, lacks something that its leader has, or does not know that all have
        it, as a leader; None if none.
        """
        brokers = [node for node in self._cluster.brokers if node.handle is not None]
        copies = [(node, replica) for node in brokers for replica in replicas_of(node)]
        ends = {each.key: each.log.log_end_offset for _, each in copies if each.leader is not None}
        for node, replica in copies:
            got = replica.log.log_end_offset if replica.leader is None else replica.high_watermark
            if got < ends.get(replica.key, 0) and (topics is None or replica.topic in topics):
                return f"{node}: {_name(replica)} came to {got}, its leader's log ends at {ends[replica.key]}"
        return None

    def check_equal(self) -> None:
        """All replicas are the same byte by byte, from where the last of them begins; or as compaction allows."""
        replicas: dict[Key, list[tuple[Node, Any]]] = {}
        for node in self._cluster.brokers:
            for replica in replicas_of(node):
                replicas.setdefault(replica.key, []).append((node, replica))
        for key, copies in replicas.items():
            self._check_starts(key, copies)
            if self.cleaning.is_cleaned(copies[0][1].log):
                self._check_compacted(key, copies)
            else:
                _check_same(copies)

    def _check_compacted(self, key: Key, copies: list[tuple[Node, Any]]) -> None:
        """Against all that was committed. Where nobody kept that, copies only must not contradict each other."""
        is_whole = not (self.expect_nothing or self.cleaning.forgot)
        known = self._keys.get(key) if is_whole else None
        committed = known or CommittedKeys()
        for node, replica in copies:
            end = replica.log.log_end_offset
            committed.check(f"{node}: {_name(replica)}", replica.log, 0, end, whole=known is not None)

    def _check_starts(self, key: Key, copies: list[tuple[Node, Any]]) -> None:
        """Nobody begins before the leader, once the others can have heard of it."""
        if trio.current_time() - self.cleaning.started_at.get(key, 0.0) < _HEARD_SECONDS:
            return
        led = max((replica.log.log_start_offset for _, replica in copies if replica.leader is not None), default=0)
        for node, replica in copies:
            if replica.log.log_start_offset < led:
                start = replica.log.log_start_offset
                raise Violation(f"{node}: {_name(replica)} begins at {start}, and its leader's log at {led}")


def _agreed_end(log: Any, epochs: Any) -> int:
    """Up to where the log has the records of the log with these leader epochs."""
    starts = sorted(start for each in (log.epochs, epochs) for _, start in each.entries() if start < log.log_end_offset)

    def differs(at: int) -> bool:
        return len({log.epochs.epoch_for_offset(at), epochs.epoch_for_offset(at)} - {-1}) > 1

    def next_held(at: int) -> int:
        """A follower never sees an epoch's first records if the leader has compacted them away."""
        batches = stored_batches(log, at) if at >= local_start_of(log) else ()
        return next((max(at, each.base_offset) for each in batches), at)

    return next((at for at in starts if differs(at) and differs(next_held(at))), log.log_end_offset)


def _check_same(copies: list[tuple[Node, Any]]) -> None:
    start = max(local_start_of(replica.log) for _, replica in copies)
    contents: dict[int, Node] = {}
    for node, replica in copies:
        content = replica.log.log_end_offset
        for batch in stored_batches(replica.log, start):
            content = zlib.crc32(batch.view, content)
        contents.setdefault(content, node)
    if len(contents) > 1:
        first, other, *_ = contents.values()
        raise Violation(f"{_name(copies[0][1])} is not the same on {first} and {other}")


def _name(replica: Any) -> str:
    return f"{replica.topic}-{replica.index}"


def _is_out(node: Node, replica: Any) -> bool:
    return bool(replica.error) or replica.log.directory in node.damaged
