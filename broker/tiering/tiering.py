"""A broker's tiered storage: its bucket, and the work for its tiered replicas."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.tiering.bucket_replica import BucketReplica
from barnabas.broker.tiering.deleted_topics import DeletedTopics
from barnabas.broker.tiering.remote_log import PageCache, RemoteLog, RemoteObjects
from barnabas.broker.tiering.resources import Resources
from barnabas.broker.tiering.statistics import TierStatus
from barnabas.broker.tiering.tiered_replica import TieredReplica
from barnabas.metadata.records import ResourceType
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.metadata.uploads import Uploaded
from barnabas.net.portions import in_portions
from barnabas.storage.remote.names import partition_folder

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.partitions.partition import Partition
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.runtime.async_bucket import AsyncBucket
    from barnabas.storage.log.partition_log import PartitionLog


class Tiering:
    def __init__(self, context: BrokerContext, bucket: AsyncBucket) -> None:
        settings = context.settings
        self.bucket: Final = bucket
        self._context = context
        self._resources = Resources(context, bucket)
        self.counters: Final = self._resources.counters
        """By topic name."""
        self._pages = PageCache()
        self._replicas: dict[Partition, TieredReplica] = {}
        self._interval = min(
            settings.seconds("remote.log.manager.task.interval.ms"), settings.seconds("log.retention.check.interval.ms")
        )
        self._is_serving = False
        deleted = DeletedTopics(self._resources, bucket, self._interval)
        context.metadata_loader.on_deleted = deleted.add
        context.replicas.before_leading = self._replica
        context.on_delta(self._apply)
        context.while_serving(deleted.run)
        context.while_serving(self._check_regularly)

    def remote_log(self, partition: Partition) -> RemoteLog:
        """The replica's view of its objects."""
        replica = self._replica(partition)
        return self._new_remote_log(partition) if replica is None else replica.remote

    def copy_of(self, log: PartitionLog) -> BucketReplica:
        """For the repair of a log that no replica uses."""
        state = self._context.image().topics.partition(log.topic_id, log.partition)
        folder = partition_folder(self._context.cluster_id, log.topic_id, log.partition)
        return BucketReplica(
            RemoteObjects(self.bucket, folder, self._pages), Uploaded(*state.uploaded).end if state else 0
        )

    def status(self, partition: Partition) -> TierStatus | None:
        """None if the replica is not tiered."""
        replica = self._replica(partition) if partition.log.config.remote_storage_enable else None
        return None if replica is None else replica.status()

    def _new_remote_log(self, partition: Partition) -> RemoteLog:
        folder = partition_folder(self._context.cluster_id, partition.topic_id, partition.index)
        return RemoteLog(self.bucket, folder, partition, self._pages)

    def _replica(self, partition: Partition) -> TieredReplica | None:
        if partition.error:
            return None
        found = self._replicas.get(partition)
        if found is None and partition.log.may_be_tiered and partition.topic not in INTERNAL_TOPICS:
            found = self._replicas[partition] = TieredReplica(self._resources, self._new_remote_log(partition))
        return found

    def _apply(self, delta: MetadataDelta, _: MetadataImage) -> None:
        replicas = self._context.replicas
        for topic_id, changed in delta.topics.changed.items():
            hosted = replicas.by_id.get(topic_id, {})
            for index in changed:
                if index in hosted:
                    self._replica(hosted[index])
        for kind, name in delta.configs.changed:
            for partition in list(replicas.by_name.get(name, {}).values()) if kind == ResourceType.TOPIC else ():
                if (replica := self._replica(partition)) is not None and self._is_serving:
                    replica.configured()

    async def _check_regularly(self) -> None:
        self._is_serving = True
        while True:
            await trio.sleep(self._interval)
            self._forget_closed()
            tiered = [replica for replica in map(self._replica, list(self._context.replicas)) if replica is not None]
            async for replica in in_portions(tiered):
                replica.check()

    def _forget_closed(self) -> None:
        replicas = self._context.replicas
        for partition in [each for each in self._replicas if each.error]:
            self._replicas.pop(partition).close()
            if partition.topic_id not in replicas.by_id:
                self._resources.descriptions.forget(partition.topic_id)
        for topic in [each for each in self.counters if each not in replicas.by_name]:
            del self.counters[topic]
