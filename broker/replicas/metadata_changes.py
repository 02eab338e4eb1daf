"""Applies one delta of the cluster's image to this broker's replicas.

Removed replicas stop serving at once, because a new partition may have the same name. Each other replica that the delta
concerns takes its newest state: the first ones now, and the rest in portions (`backlog.py`). Fetching starts again if
the leader epoch is new, or if this replica has joined or left the ISR. The controller learns about a replica that is
not in the log directory that the metadata names. The work depends on the size of the delta, not on the number of
replicas.

A replica gets its configuration and its state in one step. If a leader had the new `min.insync.replicas` with the old
ISR, or the reverse, it could commit records that it must not.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import partial
from itertools import islice
from math import inf
from typing import TYPE_CHECKING, Final

from barnabas.broker.logs.disk_space import roomiest
from barnabas.broker.partitions.mirrored import due_cut
from barnabas.broker.partitions.partition import Partition
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.metadata.records import SOME_FAILED_DIRECTORY, ResourceType
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import ZERO_UUID
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.folder_names import SECOND, STRAY
from barnabas.storage.disk.markers import (
    MOVING_TO,
)
from barnabas.storage.disk.waiting import Steps, Work, WouldBlock, without_waiting

if TYPE_CHECKING:
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import PartitionImage
    from barnabas.protocol.types import TopicIdPartition, TopicPartition
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.log.partition_log import PartitionLog

log = get_logger(__name__)

_RETRY_SECONDS: Final = 1.0
_SHARE_FOR_NEW: Final = 0.5
_SHARE_FOR_COPY: Final = 0.9
_LATE_AT_ONCE: Final = 8
_WITH_THEIR_DELTA: Final = 64
"""So the replicas of an ordinary topic exist before a client can learn of them, however slow the machine is."""


class ReplicaChanges:
    def __init__(self, manager: ReplicaManager, delta: MetadataDelta, image: MetadataImage) -> None:
        self._manager: Final = manager
        self._backlog: Final = manager.backlog
        self._delta: Final = delta
        self._image: Final = image
        self._broker_id: Final = manager.config.broker_id
        self._copies: Final[Counter[LogDirectory]] = Counter()

    def apply(self) -> None:
        """Apply the whole delta."""
        local = self._delta.topics.local_changes(self._broker_id)
        for gone in local.removed:
            self._remove(gone, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        for gone in local.deleted:
            self._remove(gone, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        if self._image.mirrors is not self._delta.image.mirrors:
            self._heed_mirrors()
        keys = [state.key for state in (*local.leaders, *local.followers)]
        for key in keys:
            self._backlog.since.setdefault(key, self._delta.image)
        if self._delta.configs:
            keys += self._configure()
        self._catch_up(keys)
        if self._delta.cluster:
            self._recheck_isrs()
        self._manager.log_starts.recheck()

    def take_again(self, state: PartitionImage) -> None:
        """This replica's log is repaired, or its log directory works again."""
        self._remove(state, ErrorCode.KAFKA_STORAGE_ERROR)
        self._catch_up([state.key])

    def begin_anew(self, state: PartitionImage) -> None:
        """Give a replica that is held back an empty log. Its old one is quarantined, and never taken back."""
        self._remove(state, ErrorCode.NOT_LEADER_OR_FOLLOWER, SECOND)
        self._catch_up([state.key])

    # The backlog

    def _catch_up(self, keys: Sequence[TopicIdPartition]) -> None:
        backlog = self._backlog
        for _ in range(_WITH_THEIR_DELTA):
            if (name := backlog.removable()) is not None:
                backlog.unwanted.pop(name)()
        for number, key in enumerate(keys):
            backlog.since.setdefault(key, self._delta.image)
            is_hosted = self._hosted(key) is not None
            if number < _WITH_THEIR_DELTA and (is_hosted or not backlog.removable()):
                self._update(key)
            else:
                backlog.make_due(key, is_hosted=is_hosted)
        self._record_new_logs()
        self._drain_soon()

    def _later(self, key: TopicIdPartition, before: MetadataImage) -> None:
        self._backlog.since.setdefault(key, before)
        self._backlog.make_due(key, is_hosted=True)
        self._drain_soon()

    def _drain_soon(self) -> None:
        backlog, background = self._backlog, self._manager.background
        backlog.tell_if_caught_up()
        if backlog.has_work and not backlog.is_draining:
            backlog.is_draining = True
            background.soon(lambda: background.start(self._drain()))

    def _drain(self) -> Steps[None]:
        manager, backlog = self._manager, self._backlog
        while backlog.has_work and not manager.is_closed:
            image = manager.metadata.image
            late = MetadataDelta(image)
            for key in islice(backlog.take_due(), _LATE_AT_ONCE):
                if (state := self._update(key)) is not None:
                    late.replay(state.to_record())
            if late.topics:
                manager.on_late(late, image)
            elif (name := backlog.removable()) is not None:
                backlog.unwanted.pop(name)()
            backlog.tell_if_caught_up()
            yield None
        backlog.is_draining = False
        self._record_new_logs()

    def _update(self, key: TopicIdPartition) -> PartitionImage | None:
        """Give the replica its newest state, and return that. None if it must wait, or is not wanted here."""
        manager, backlog = self._manager, self._backlog
        topics = manager.metadata.image.topics
        state = topics.partition(*key)
        if state is None or self._broker_id not in state.replicas or manager.is_closed:
            del backlog.since[key]
            return None
        name, partition = (topics.by_id[state.topic_id].name, state.index), self._hosted(key)
        if partition is not None and partition in manager.rewinds:
            self._await_rewinds(partition)
        if name in backlog.on_disk:
            backlog.on_disk[name].append(key)
            return None
        before = backlog.since[key]
        try:
            partition = partition or self._create(name, state, before)
        except WouldBlock as blocked:
            backlog.on_disk[name] = [key]
            manager.background.start(self._prepare(name, key, blocked.work))
            return None
        del backlog.since[key]
        if partition is not None and not partition.error:
            self._take_role(partition, state, before)
        return state

    def _prepare(self, name: TopicPartition, key: TopicIdPartition, work: Work) -> Steps[None]:
        try:
            yield work
        except StorageError as error:
            if (before := self._backlog.since.pop(key, None)) is not None:
                self._not_created(name, key, before, error)
        self._disk_is_done(name)

    def _await_rewinds(self, partition: Partition) -> None:
        name = (partition.topic, partition.index)
        self._backlog.on_disk.setdefault(name, [])
        self._manager.rewinds.afterwards(partition, partial(self._disk_is_done, name))

    def _disk_is_done(self, name: TopicPartition) -> None:
        for key in self._backlog.on_disk.pop(name):
            self._backlog.make_due(key, is_hosted=self._hosted(key) is not None)
        self._drain_soon()

    def _hosted(self, key: TopicIdPartition) -> Partition | None:
        return self._manager.by_id.get(key[0], {}).get(key[1])

    def _record_new_logs(self) -> None:
        for error in self._manager.logs.record_new_logs():
            log.warning("the list of new logs is not written", reason=str(error))

    # Roles

    def _take_role(self, partition: Partition, state: PartitionImage, before: MetadataImage) -> None:
        config = partition.log.config
        if before.configs is not self._manager.metadata.image.configs:
            config = self._manager.log_config(partition.topic)
        if is_configured := config != partition.log.config:
            partition.configure(config)
        if state.leader == self._broker_id:
            self._lead(partition, state, before)
        else:
            self._follow(partition, state)
        if is_configured and not partition.error:
            self._heed_config(partition)
        self._report(state)

    def _lead(self, partition: Partition, state: PartitionImage, before: MetadataImage) -> None:
        manager = self._manager
        manager.fetchers.stop(partition)
        manager.certain_ends.heed(state)
        try:
            manager.before_leading(partition)
            if self._cuts_mirror(partition, state):
                return
            self._count_isr_change(partition, state, before)
            new_epoch = partition.become(state, manager.clock())
        except StorageError as error:
            manager.storage_failed(error)
            return
        if partition.log.syncs:
            manager.flusher.make_durable(partition)  # records that an earlier role left unsynced may count now
        # If this includes the result of an ISR change, the controller's response to it adds nothing.
        manager.recheck_expansion(partition)
        if new_epoch:
            log.info(
                "leading", topic=partition.topic, partition=partition.index, epoch=state.leader_epoch, isr=state.isr
            )
            manager.began_leading(partition)

    def _count_isr_change(self, partition: Partition, state: PartitionImage, earlier: MetadataImage) -> None:
        """Count the ISR changes that the controller made by itself, for example when a broker died. Those that this
        leader asked for were counted with their responses.
        """
        role = partition.leader
        if role is not None:
            before = role.isr.committed if state.partition_epoch > role.partition_epoch else frozenset(state.isr)
        else:
            was = earlier.topics.partition(state.topic_id, state.index)
            before = frozenset(state.isr if was is None else was.isr)
        now, statistics = frozenset(state.isr), self._manager.statistics
        statistics.isr_shrinks += not before <= now
        statistics.isr_expands += not now <= before

    def _follow(self, partition: Partition, state: PartitionImage) -> None:
        manager = self._manager
        was_in_sync = self._broker_id in partition.follower.isr
        manager.certain_ends.heed(state)
        new_epoch = partition.become(state, manager.clock())
        if new_epoch and self._cuts_back(partition, state):
            return
        if new_epoch:
            log.info(
                "following",
                topic=partition.topic,
                partition=partition.index,
                epoch=state.leader_epoch,
                leader=state.leader,
            )
        if new_epoch or was_in_sync != (self._broker_id in partition.follower.isr):
            manager.fetchers.stop(partition)
            manager.fetchers.follow(partition)

    def _cuts_back(self, partition: Partition, state: PartitionImage) -> bool:
        """Whether the part of the log that may differ from the new leader's is truncated first."""
        manager, before = self._manager, partition.log.log_end_offset
        end = manager.certain_ends.cut(state, partition.log.latest_epoch)
        if end >= before:
            if end < inf:
                manager.certain_ends.was_cut(partition.key)
            return False

        def ended(is_done: bool) -> None:
            if is_done:
                manager.certain_ends.was_cut(partition.key)
                log.warning(
                    "the end of a log is copied again: the controllers were restored, and another replica has a"
                    " better log",
                    topic=partition.topic,
                    partition=partition.index,
                    before=before,
                    end=partition.log.log_end_offset,
                )
            if not partition.error and (is_done or not self._cuts_back(partition, state)):
                manager.fetchers.follow(partition)

        manager.fetchers.stop(partition)
        manager.rewinds.add(partition, partition.truncating(int(end), manager.wall_clock_ms()), ended)
        return True

    # Mirrors

    def _heed_mirrors(self) -> None:
        before, now = self._delta.image.mirrors, self._image.mirrors
        for topic_id, topic in now.topics.items():
            is_same = topic is before.topics.get(topic_id)
            if not is_same or now.partitions.get(topic_id) is not before.partitions.get(topic_id):
                for partition in self._manager.by_id.get(topic_id, {}).values():
                    self._heed_mirror(partition)

    def _heed_mirror(self, partition: Partition) -> None:
        mirrors = self._manager.metadata.image.mirrors
        partition.mirror = mirrors.partition(*partition.key) if mirrors.is_read_only(partition.topic_id) else None

    def _cuts_mirror(self, partition: Partition, state: PartitionImage) -> bool:
        """Whether the log is truncated first. The replica leads afterwards."""
        manager, before = self._manager, partition.log.log_end_offset
        mirrors = manager.metadata.image.mirrors
        if partition.topic_id not in mirrors.topics or partition.held_back:
            return False
        mirror = mirrors.partition(*partition.key)
        offset = due_cut(partition.log, mirror)
        if offset is None or state.leader_epoch < mirror.cut_epoch:
            return False

        def ended(is_done: bool) -> None:
            if is_done:
                end = partition.log.log_end_offset
                log.warning("mirror cut back", topic=partition.topic, partition=partition.index, before=before, end=end)

        partition.resign()
        manager.rewinds.add(partition, partition.truncating(offset, manager.wall_clock_ms()), ended)
        self._later(partition.key, manager.metadata.image)
        return True

    # Replicas that are added or removed

    def _create(self, name: TopicPartition, state: PartitionImage, before: MetadataImage) -> Partition | None:
        """None if its disk fails, or during its repair. Raises WouldBlock."""
        manager, topic = self._manager, name[0]
        if (drop := self._backlog.unwanted.pop(name, None)) is not None:
            drop()
        try:
            replica_log = None if name in manager.repairing else without_waiting(self._open_log, topic, state, before)
        except StorageError as error:
            self._not_created(name, state.key, before, error)
            return None
        if replica_log is None:
            return None
        directory = manager.logs.directory_of(replica_log)
        replica_log.ages_from_append = manager.config.ages_from_append
        replica_log.retention_lag_ms = manager.retention_lag_ms
        partition = Partition(
            topic,
            state.topic_id,
            state.index,
            replica_log,
            broker_id=self._broker_id,
            brokers=manager,
            lag_max=manager.config.replica_lag_time_max,
            high_watermark=directory.high_watermarks.get((topic, state.index), 0),
            statistics=manager.statistics.of_topic(topic),
            discard=manager.removals.add,
            full_validation=manager.config.full_record_validation,
        )
        partition.held_back = state.key in manager.held_back
        self._heed_mirror(partition)
        manager.by_name.setdefault(topic, {})[state.index] = partition
        manager.by_id.setdefault(state.topic_id, {})[state.index] = partition
        return partition

    def _not_created(
        self, name: TopicPartition, key: TopicIdPartition, before: MetadataImage, error: StorageError
    ) -> None:
        log.error("cannot create a replica", topic=name[0], partition=name[1], reason=str(error))
        self._manager.storage_failed(error)
        if error.is_shortage:
            self._manager.call_later(_RETRY_SECONDS, partial(self._later, key, before))

    def _report(self, state: PartitionImage) -> None:
        """Tell the controller what the metadata lacks: the replica's directory, or that it has records."""
        manager = self._manager
        partition = manager.by_id.get(state.topic_id, {}).get(state.index)
        if partition is not None and not partition.error:
            manager.first_records.heed(partition, is_blank=state.blank)
            manager.used_buckets.heed(partition, state)
            held = manager.logs.directory_of(partition.log).directory_id
            if state.directory(self._broker_id) != held and (partition.topic, partition.index) not in manager.repairing:
                manager.directory_assignments.assign(state.key, held)

    def _open_log(self, topic: str, state: PartitionImage, before: MetadataImage) -> PartitionLog | None:
        manager = self._manager
        found = manager.logs.get(topic, state.index)
        if found is not None and found.topic_id == ZERO_UUID:
            # The log's topic id becomes durable before a checkpoint counts its records. Others may be from any topic.
            is_counted = found.recovery_point or manager.logs.directory_of(found).high_watermarks.get(
                (topic, state.index)
            )
            if is_counted or not found.size:
                manager.logs.claim(found, state.topic_id)
        if found is not None and found.topic_id != state.topic_id:
            folder = manager.logs.make_stray(found)
            log.warning("the log of another topic is quarantined", topic=topic, partition=state.index, folder=folder)
            found = None
        if found is not None:
            self._check_is_newest(found, state)
            if found.findings.flaw is not None and found.on_corruption is not None:
                found.on_corruption(found)
                return None
            manager.logs.use(found)
            found.config = manager.log_config(topic)
            return found
        directory_id = state.directory(self._broker_id) or ZERO_UUID
        is_copy = self._broker_id not in state.isr and (state.is_reassigning or self._broker_id in state.lost_replicas)
        is_new = self._is_new(state, before)
        is_added = self._broker_id in state.adding_replicas and not self._counts(state)
        online = [each.directory_id for each in manager.logs.online]
        if not (is_new or is_added) and directory_id in online and len(online) < len(manager.logs.directories):
            # The log may have moved to the failed disk before the controller heard of it.
            directory_id = SOME_FAILED_DIRECTORY
            manager.directory_assignments.assign(state.key, directory_id)
        created = manager.logs.create(
            topic,
            state.index,
            state.topic_id,
            manager.log_config(topic),
            manager.wall_clock_ms(),
            directory_id=directory_id,
            is_new=is_new,
            with_room=partial(self._with_room, is_copy=is_copy),
        )
        if not is_new and not state.blank and self._counts(state):
            log.warning("a replica that may lead has no log, and begins empty", topic=topic, partition=state.index)
        self._copies[manager.logs.directory_of(created)] += is_copy
        return created

    def _check_is_newest(self, found: PartitionLog, state: PartitionImage) -> None:
        """A replica that may be elected waits if a failed disk may have a newer log (`moved_logs.py`)."""
        logs = self._manager.logs
        offline = [each.path for each in logs.directories if each.offline is not None]
        directory_id = logs.failed_in.get((found.topic, found.partition), state.directory(self._broker_id))
        is_named = directory_id == logs.directory_of(found).directory_id
        was_copied = len(state.replicas) > 1 or bool(state.removed)
        if offline and self._counts(state) and (MOVING_TO in found.markers or (was_copied and not is_named)):
            self._manager.directory_assignments.assign(state.key, SOME_FAILED_DIRECTORY)
            text = f"a newer log may be in {offline[0]}, which is offline; repair it, or take it out of log.dirs"
            raise StorageError("log.dirs", "", OSError(0, text))

    def _counts(self, state: PartitionImage) -> bool:
        """Whether this replica may lead without catching up first."""
        return state.counts_on(self._broker_id) or state.key in self._manager.held_back

    def _with_room(self, directories: list[LogDirectory], *, is_copy: bool) -> list[LogDirectory]:
        """The best directories for a new log. A replica that is reassigned from another broker may be large, so it gets
        the most room, shared with the other such replicas that begin now.
        """
        rooms = self._manager.disk_space.offered(directories)
        if is_copy:
            return roomiest({each: room / (1 + self._copies[each]) for each, room in rooms.items()}, _SHARE_FOR_COPY)
        return roomiest(rooms, _SHARE_FOR_NEW)

    def _is_new(self, state: PartitionImage, before: MetadataImage) -> bool:
        """Whether this broker never had a replica of the partition, so that no directory has a log of it."""
        was = before.topics.partition(state.topic_id, state.index)
        return before is not EMPTY_IMAGE and (was is None or self._broker_id not in was.replicas)

    def _remove(self, state: PartitionImage, error: ErrorCode, mark: str = STRAY) -> None:
        manager = self._manager
        partition = manager.by_id.get(state.topic_id, {}).pop(state.index, None)
        if partition is None:
            return
        if not manager.by_id[state.topic_id]:
            del manager.by_id[state.topic_id]
        del manager.by_name[partition.topic][state.index]
        if not manager.by_name[partition.topic]:
            del manager.by_name[partition.topic]
            manager.statistics.topic_removed(partition.topic)
        manager.fetchers.stop(partition)
        failed = bool(partition.error)
        partition.close(error)
        if partition in manager.rewinds:
            self._await_rewinds(partition)
        if not failed:
            # A log that is held back may be better than those that replace it, because the metadata was restored.
            keeps_files = partition.held_back and error is ErrorCode.NOT_LEADER_OR_FOLLOWER
            drop = partial(self._drop, partition.log, mark, keeps_files=keeps_files)
            self._backlog.unwanted[partition.topic, partition.index] = drop

    def _drop(self, unwanted: PartitionLog, mark: str, *, keeps_files: bool) -> None:
        if self._manager.logs.get(unwanted.topic, unwanted.partition) is unwanted:  # its disk may have failed since
            log.info("replica removed", topic=unwanted.topic, partition=unwanted.partition)
            self._manager.drop(unwanted, mark, keeps_files=keeps_files)

    # Brokers and configurations

    def _recheck_isrs(self) -> None:
        """A follower may have become eligible: its broker is back or has room again, or the ISR needs it now."""
        if any(broker is not None and broker.active for broker in self._delta.cluster.brokers.values()):
            for partition, _ in self._manager.led():
                self._manager.recheck_expansion(partition)

    def _configure(self) -> list[TopicIdPartition]:
        """Configure the replicas that are not behind. Returns those that must take a role now."""
        manager = self._manager
        configs = self._image.configs
        manager.throttles.configure({**configs.of_all_brokers(), **configs.of_broker(self._broker_id)})
        topics: set[str] = set()
        for resource_type, name in self._delta.configs.changed:
            if resource_type == ResourceType.TOPIC:
                topics.add(name)
            elif resource_type == ResourceType.BROKER and name in ("", str(self._broker_id)):
                topics.update(manager.by_name)
        restored: list[TopicIdPartition] = []
        for topic in sorted(topics & manager.by_name.keys()):
            config = manager.log_config(topic)
            for partition in manager.by_name[topic].values():
                if partition.key in self._backlog.since:
                    continue
                if partition.is_being_restored and not config.barnabas_restore_source:
                    restored.append(partition.key)
                else:
                    partition.configure(config)
                    self._heed_config(partition)
        return restored

    def _heed_config(self, partition: Partition) -> None:
        partition.commit_more(self._manager.clock())
        if partition.log.syncs:
            self._manager.flusher.make_durable(partition)
