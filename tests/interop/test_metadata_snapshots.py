"""Apache Kafka's dump tool reads Barnabas' snapshots of the metadata, and Barnabas reads the frame of Kafka's."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.local.layout import Layout
from barnabas.metadata.records import TopicRecord, encode_record
from barnabas.raft.checkpoint import checkpoint_name, decode_checkpoint, encode_checkpoint
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.voters import ReplicaKey, Voter, VoterEndpoint, VoterSet
from tests.support.kafka import apache_kafka
from tests.support.kafka.tools import Tools

pytestmark = pytest.mark.cluster

RECORDS = 450
VOTERS = VoterSet((Voter(ReplicaKey(7, bytes([7]) * 16), (VoterEndpoint("CONTROLLER", "barnabas", 9093),)),))


def test_the_dump_tool_reads_a_snapshot(tools: Tools, tmp_path: Path) -> None:
    records = [encode_record(TopicRecord(name=f"t{number}", topic_id=bytes(16))) for number in range(RECORDS)]
    file = tmp_path / checkpoint_name(EpochOffset(5, RECORDS))
    file.write_bytes(encode_checkpoint(VOTERS, records, 1_700_000_000_000, 5))
    dumped = tools.run("kafka-dump-log", "--print-data-log", "--files", str(file))
    assert "isvalid: false" not in dumped
    for record in ("SnapshotHeader", "KRaftVersion", "KRaftVoters", "SnapshotFooter"):
        assert dumped.count(f"{record} ") == 1, dumped[:3000]
    assert '"host":"barnabas"' in dumped
    assert dumped.count("| offset: ") == RECORDS + 4


def test_the_first_snapshot_of_apache_kafka_is_read(tools: Tools, tmp_path: Path) -> None:
    """Its tool that formats directories writes one, and nothing has to run."""
    layout = Layout(tmp_path, 1, 1, 25000, ())
    apache_kafka.write_files(layout)
    [controller] = layout.of("controller")
    [file] = controller.directory.rglob("*-*.checkpoint")
    voters = decode_checkpoint(file.read_bytes()).voters
    assert voters is not None
    assert [voter.id for voter in voters.voters] == [controller.id]
    assert [str(endpoint) for endpoint in voters.voters[0].endpoints] == [controller.listener]
