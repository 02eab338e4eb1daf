"""Released metadata records keep their types and the places of their fields (docs/internals/formats.md)."""

from __future__ import annotations

from typing import Any, get_args

import msgspec
import pytest

from barnabas.metadata.features import BARNABAS_VERSION, SHARE_VERSION
from barnabas.metadata.records import (
    Endpoint,
    FeatureLevelRecord,
    FeatureRange,
    MetadataRecord,
    decode_record,
    encode_record,
)

RELEASED = {
    0: "broker_id broker_epoch incarnation_id endpoints features rack fenced in_controlled_shutdown log_dirs "
    "cordoned_log_dirs host_id full_log_dirs",
    1: "broker_id broker_epoch",
    2: "name topic_id",
    3: "partition_id topic_id replicas isr leader leader_epoch partition_epoch directories removing_replicas "
    "adding_replicas leader_recovery_state elr last_known_elr emptied removed balancer_rate cancelled blank "
    "cuts bucket uploaded emptied_epoch",
    4: "resource_type resource_name name value",
    5: "partition_id topic_id isr leader replicas removing_replicas adding_replicas leader_recovery_state "
    "directories elr last_known_elr emptied removed balancer_rate cancelled blank cuts bucket uploaded "
    "emptied_epoch",
    9: "topic_id",
    10: "token_id owner requester renewers issue_timestamp_ms max_timestamp_ms expiry_timestamp_ms",
    11: "name mechanism salt stored_key server_key iterations",
    12: "name feature_level",
    14: "entity key value",
    15: "broker_id broker_epoch next_producer_id",
    17: "broker_id broker_epoch fenced in_controlled_shutdown log_dirs cordoned_log_dirs full_log_dirs",
    18: "id resource_type resource_name pattern_type principal host operation permission_type",
    19: "id",
    20: "request_id api_key version answer restored_end restored_epoch",
    22: "name mechanism",
    26: "token_id",
    27: "controller_id incarnation_id endpoints features is_gone",
    1000: "epochs start_offsets",
    1001: "name link_id bootstrap_servers source source_cluster_id topics excluded_topics groups acls schemas paused "
    "throttle replication_factor is_closing sync_interval_ms",
    1002: "name",
    1003: "topic_id link source_topic_id state notes_gaps",
    1004: "topic_id partition_id version source_epochs stop_reason stop_offset stop_detail end_offset sealed "
    "cut_offset cut_epoch caught_up_ms sealed_epoch",
}
"""The fields of each type in the previous release. After a release, add what it has added."""

RECORDS: dict[int, Any] = {record.TYPE: record for record in get_args(MetadataRecord)}


def names(record: Any) -> list[str]:
    return [field.name for field in msgspec.structs.fields(record)]


@pytest.mark.parametrize("kind", RELEASED)
def test_new_fields_come_last_and_have_a_default(kind: int) -> None:
    released = RELEASED[kind].split()
    assert names(RECORDS[kind])[: len(released)] == released
    added = msgspec.structs.fields(RECORDS[kind])[len(released) :]
    assert [field.name for field in added if field.required] == []


def test_the_parts_of_registrations_stay() -> None:
    assert names(Endpoint) == ["name", "host", "port", "security_protocol"]
    assert names(FeatureRange) == ["name", "min_supported", "max_supported"]


@pytest.mark.parametrize(
    ("name", "level", "stored_type"), [(SHARE_VERSION, 1, 12), (BARNABAS_VERSION, 1, 1005), (BARNABAS_VERSION, 2, 1006)]
)
def test_only_the_levels_of_barnabas_have_types_that_stop_older_nodes(name: str, level: int, stored_type: int) -> None:
    record = FeatureLevelRecord(name=name, feature_level=level)
    stored = encode_record(record)
    assert (msgspec.msgpack.decode(stored)[0], decode_record(stored)) == (stored_type, record)
