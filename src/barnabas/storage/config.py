"""The settings of a topic that its logs use, under Kafka's names in snake case.

`metadata.topic_configs` parses the settings from their text form.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

import msgspec

from barnabas.topic_settings import default_of

MAX_LONG: Final = (1 << 63) - 1
NO_RECORD_LIMIT: Final = 2_147_483_639
"""The largest legal max.decompressed.message.bytes: larger than any record can be."""
BY_TOPIC: Final = "io.confluent.kafka.serializers.subject.TopicNameStrategy"


class SchemaRule(NamedTuple):
    """Each key or value must have a schema of a subject that `strategy` names."""

    part: str
    """`key` or `value`."""
    strategy: str


class LogConfig(msgspec.Struct, frozen=True):
    """One topic's configuration; sizes in bytes, times in ms."""

    barnabas_restore_source: str = default_of("barnabas.restore.source")
    """Not empty while the topic is being restored from a bucket."""
    cleanup_policy: Sequence[str] = default_of("cleanup.policy")
    compression_type: str = default_of("compression.type")
    compression_gzip_level: int = default_of("compression.gzip.level")
    compression_lz4_level: int = default_of("compression.lz4.level")
    compression_zstd_level: int = default_of("compression.zstd.level")
    confluent_key_schema_validation: bool = default_of("confluent.key.schema.validation")
    confluent_key_subject_name_strategy: str = default_of("confluent.key.subject.name.strategy")
    confluent_value_schema_validation: bool = default_of("confluent.value.schema.validation")
    confluent_value_subject_name_strategy: str = default_of("confluent.value.subject.name.strategy")
    delete_retention_ms: int = default_of("delete.retention.ms")
    flush_messages: int = default_of("flush.messages")
    flush_ms: int = default_of("flush.ms")
    index_interval_bytes: int = default_of("index.interval.bytes")
    local_retention_bytes: int = default_of("local.retention.bytes")
    local_retention_ms: int = default_of("local.retention.ms")
    max_compaction_lag_ms: int = default_of("max.compaction.lag.ms")
    max_decompressed_message_bytes: int = default_of("max.decompressed.message.bytes")
    max_message_bytes: int = default_of("max.message.bytes")
    message_timestamp_after_max_ms: int = default_of("message.timestamp.after.max.ms")
    message_timestamp_before_max_ms: int = default_of("message.timestamp.before.max.ms")
    message_timestamp_type: str = default_of("message.timestamp.type")
    min_cleanable_dirty_ratio: float = default_of("min.cleanable.dirty.ratio")
    min_compaction_lag_ms: int = default_of("min.compaction.lag.ms")
    min_insync_replicas: int = default_of("min.insync.replicas")
    remote_copy_lag_bytes: int = default_of("remote.copy.lag.bytes")
    remote_copy_lag_ms: int = default_of("remote.copy.lag.ms")
    remote_log_copy_disable: bool = default_of("remote.log.copy.disable")
    remote_log_delete_on_disable: bool = default_of("remote.log.delete.on.disable")
    remote_storage_enable: bool = default_of("remote.storage.enable")
    retention_bytes: int = default_of("retention.bytes")
    retention_ms: int = default_of("retention.ms")
    segment_bytes: int = default_of("segment.bytes")
    segment_index_bytes: int = default_of("segment.index.bytes")
    segment_jitter_ms: int = default_of("segment.jitter.ms")
    segment_ms: int = default_of("segment.ms")
    write_caching: bool = default_of("write.caching")

    @property
    def syncs(self) -> bool:
        """Whether records count only once they are on disk."""
        return not self.write_caching or self.flush_messages == 1

    @property
    def compact(self) -> bool:
        """Whether the last value of each key is kept for ever."""
        return "compact" in self.cleanup_policy

    @property
    def delete(self) -> bool:
        """Whether old segments are deleted by age and size."""
        return "delete" in self.cleanup_policy

    @property
    def max_segment_ms(self) -> int:
        """How long a segment stays active. This is never longer than the maximum compaction lag (KIP-354)."""
        if 0 < self.max_compaction_lag_ms < self.segment_ms and self.compact:
            return self.max_compaction_lag_ms
        return self.segment_ms

    @property
    def effective_local_retention_ms(self) -> int:
        """How long a tiered topic keeps records on the brokers' disks; -1 for no limit."""
        return self.retention_ms if self.local_retention_ms == -2 else self.local_retention_ms

    @property
    def effective_local_retention_bytes(self) -> int:
        """How much a partition of a tiered topic keeps on each broker's disk; -1 for no limit."""
        return self.retention_bytes if self.local_retention_bytes == -2 else self.local_retention_bytes

    @property
    def log_append_time(self) -> bool:
        """Whether records get the broker's time."""
        return self.message_timestamp_type == "LogAppendTime"

    @property
    def schema_rules(self) -> tuple[SchemaRule, ...]:
        """Empty if the topic's records are not checked for schemas."""
        rules = (
            (self.confluent_key_schema_validation, SchemaRule("key", self.confluent_key_subject_name_strategy)),
            (self.confluent_value_schema_validation, SchemaRule("value", self.confluent_value_subject_name_strategy)),
        )
        return tuple(rule for is_on, rule in rules if is_on)
