"""Logs are created, segments expire, and a segment rolls."""

from __future__ import annotations

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from bench.events.stage import NODES, Stage, place
from bench.servers.cluster import NOTHING
from bench.servers.security import client
from bench.workloads import requests, topics

_SEGMENT_MS = 60_000
_ROLLED_BY_TIME = {"segment.ms": str(_SEGMENT_MS), "retention.ms": "-1"}
"""A batch rolls the segment if its timestamp is that much later than the segment's first."""
_SNAPSHOT_ENTRY_BYTES = 46
_FIRST_PRODUCER_ID = 1 << 40
"""Far above the ids that the controller hands out."""
_PROBES = 10
_CREATION_SECONDS = 600.0


def create_replicas(stage: Stage, partitions: int) -> None:
    """Each node gets a replica of each partition. Only a few are probed: a request for all would be an event too."""
    cluster, topic = stage.cluster, stage.new_name()
    replicas = [NODES[index % 3 :] + NODES[: index % 3] for index in range(partitions)]

    def have_folders() -> bool:
        cluster.check_alive()
        return all(len(list(cluster.data(node).glob(f"{topic}-*"))) == partitions for node in NODES)

    def take_records() -> bool:
        left, record = set(range(0, partitions, max(1, partitions // _PROBES))), [requests.batch([b"probe"])]
        for node in NODES:
            with stage.wire(node) as wire:
                left = {n for n in left if requests.produce_errors(wire, topic, [n], record, requests.ALL_REPLICAS)}
        return not left

    with stage.watched():
        place(cluster, topic, replicas, NOTHING)
        topics.wait_until(have_folders, f"the folders of {topic}", 0.5, _CREATION_SECONDS)
        topics.wait_until(take_records, f"the leaders of {topic}", 0.5, _CREATION_SECONDS)
    topics.delete(cluster, topic, _CREATION_SECONDS)


def expire_segments(stage: Stage, segments: int) -> None:
    """One partition's retention is lowered, so that all segments but the active one expire together."""
    cluster, node, now = stage.cluster, stage.bystanders()[0], requests.now_ms()
    with stage.topic(1, [node], _ROLLED_BY_TIME) as topic:
        with stage.wire(node) as wire:
            times = (now - 2 * _SEGMENT_MS * age for age in range(segments, -1, -1))
            requests.produce(wire, topic, [0], (requests.batch([bytes(1000)], at) for at in times))
        folder = cluster.data(node) / f"{topic}-0"
        topics.wait_until(lambda: len(topics.segments(cluster, node, topic)) == segments + 1, f"{topic}'s segments")
        retention = ConfigEntry("retention.bytes", "1", incremental_operation=AlterConfigOpType.SET)
        change = ConfigResource("topic", topic, incremental_configs=[retention])
        admin = AdminClient(client(cluster.bootstrap))
        with stage.watched():
            admin.incremental_alter_configs([change])[change].result(topics.TIMEOUT)
            topics.wait_until(lambda: len(list(folder.glob("*.log*"))) == 1, f"the expiry of {topic}", 0.25)


def roll_with_producers(stage: Stage, producers: int) -> None:
    """Each producer has written one batch. The roll ends when the snapshot of them all is on the disk."""
    cluster, node, earlier = stage.cluster, stage.bystanders()[0], requests.now_ms() - 2 * _SEGMENT_MS
    with stage.topic(1, [node], _ROLLED_BY_TIME) as topic, stage.wire(node) as wire:
        ids = range(_FIRST_PRODUCER_ID, _FIRST_PRODUCER_ID + producers)
        requests.produce(wire, topic, [0], (requests.batch([b"first"], earlier, each) for each in ids))
        snapshot = cluster.data(node) / f"{topic}-0" / f"{producers:020}.snapshot"

        def has_rolled() -> bool:
            is_whole = snapshot.exists() and snapshot.stat().st_size >= producers * _SNAPSHOT_ENTRY_BYTES
            return is_whole and snapshot.with_suffix(".log").exists()

        with stage.watched():
            requests.produce(wire, topic, [0], [requests.batch([b"rolls the segment"])])
            topics.wait_until(has_rolled, f"the snapshot of {topic}'s producers", 0.1)
