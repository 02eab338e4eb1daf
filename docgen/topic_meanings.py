"""What each setting of a topic means. A test checks that none is missing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

_SCHEMAS: Final = "[registered schema](../applications/run-schema-registry.md#broker-side-schema-validation)"
_THROTTLED: Final = "`barnabas reassign execute --throttle` sets it."

MEANINGS: Final[Mapping[str, Mapping[str, str]]] = {
    "Retention": {
        "cleanup.policy": "`delete` removes old segments, `compact` keeps the last record of each key. Or both.",
        "retention.ms": "A segment is deleted when its newest record is this old. -1 keeps records for ever.",
        "retention.bytes": "The oldest segments are deleted while a partition is larger than this. -1 is no limit.",
        "segment.bytes": "The size at which the broker closes a segment, and starts a new one.",
        "segment.ms": "The age at which the broker closes a segment, even if it is not full.",
        "segment.jitter.ms": "Shortens `segment.ms` by a random time up to this, so that segments close apart.",
    },
    "Compaction": {
        "min.cleanable.dirty.ratio": "Compaction starts when this fraction of the log has not been compacted yet.",
        "min.compaction.lag.ms": "Records younger than this are not compacted.",
        "max.compaction.lag.ms": "Records older than this make compaction start, whatever the dirty ratio.",
        "delete.retention.ms": "How long compaction keeps a tombstone, so that slow consumers still see the deletion.",
    },
    "Durability and replication": {
        "min.insync.replicas": "With fewer in-sync replicas than this, the leader refuses writes with `acks=all`.",
        "unclean.leader.election.enable": (
            "Lets an out-of-sync replica become the leader if no other can. The records that it lacks are lost."
        ),
        "write.caching": (
            "Lets brokers acknowledge and serve records [before they are on disk]"
            "(../operate/reliability.md#write-caching). A power cut of all replicas can then lose them."
        ),
        "flush.messages": (
            "With `write.caching`, the broker syncs the log after this many records."
            " 1 always syncs before each response, also for `acks=1`."
        ),
        "flush.ms": "With `write.caching`, the broker syncs records to disk after this time.",
        "leader.replication.throttled.replicas": f"The replicas whose sending to followers is throttled. {_THROTTLED}",
        "follower.replication.throttled.replicas": f"The replicas whose fetching is throttled. {_THROTTLED}",
    },
    "Records": {
        "max.message.bytes": "The largest batch that the broker accepts, after compression.",
        "max.decompressed.message.bytes": "The largest decompressed record that the broker holds in memory.",
        "message.timestamp.type": "Whether a record keeps the producer's timestamp, or gets the broker's time.",
        "message.timestamp.before.max.ms": "With `CreateTime`, the broker refuses records that are older than this.",
        "message.timestamp.after.max.ms": "With `CreateTime`, the broker refuses records this far in the future.",
        "errors.deadletterqueue.group.enable": (
            "Lets [share groups](../applications/queues.md) use this topic as their dead-letter queue."
        ),
    },
    "Compression": {
        "compression.type": "The codec of stored batches. `producer` keeps each batch as it was sent.",
        "compression.gzip.level": "The level, if the broker compresses with gzip.",
        "compression.lz4.level": "The level, if the broker compresses with lz4.",
        "compression.zstd.level": "The level, if the broker compresses with zstd.",
    },
    "Schema validation": {
        "confluent.key.schema.validation": f"The broker refuses a key that names no {_SCHEMAS}.",
        "confluent.value.schema.validation": f"The broker refuses a value that names no {_SCHEMAS}.",
        "confluent.key.subject.name.strategy": "How the broker finds the subject that must have a key's schema.",
        "confluent.value.subject.name.strategy": "How the broker finds the subject that must have a value's schema.",
    },
    "Tiered storage": {
        "remote.storage.enable": "The leader uploads closed segments to [the bucket](../operate/tiered-storage.md).",
        "local.retention.ms": "How long uploaded segments also stay on disk. -2 means `retention.ms`.",
        "local.retention.bytes": "How much of a partition stays on disk after its upload. -2 means `retention.bytes`.",
        "remote.copy.lag.ms": "Delays a segment's upload until it is this old. -1 means the local retention.",
        "remote.copy.lag.bytes": "Delays a segment's upload until this much follows it. -1 means the local retention.",
        "remote.log.copy.disable": "Stops uploads. The uploaded records stay readable.",
        "remote.log.delete.on.disable": "Allows `remote.storage.enable=false`, which deletes the uploaded records.",
        "barnabas.restore.source": "The original of a topic that `barnabas tier restore` is filling. Do not set it.",
        "barnabas.restore.leader.epoch": "The first leader epoch of such a topic. Do not set it.",
    },
    "Indexes": {
        "index.interval.bytes": "The bytes of records between two entries of a segment's offset index.",
        "segment.index.bytes": "The largest size of a segment's index. A full index closes the segment.",
    },
}
