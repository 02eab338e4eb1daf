"""Measures what one controller needs for a large image, without sockets: `python -m bench.image`.

20 brokers, three replicas a partition. The image is made from the records of a snapshot, as at a start. Then one broker
fails, and the controller decides who leads its partitions, and replays that.
"""

from __future__ import annotations

import gc
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from barnabas.controller.brokers.registration import fence
from barnabas.controller.config import ControllerConfig
from barnabas.controller.controller import Controller
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import (
    MetadataRecord,
    PartitionChangeRecord,
    PartitionRecord,
    RegisterBrokerRecord,
    TopicRecord,
    encode_record,
)
from barnabas.raft.checkpoint import decode_checkpoint, encode_checkpoint
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.voters import VoterSet
from barnabas.server.quorum.image_snapshots import read_image

BROKERS = 20
PARTITIONS_A_TOPIC = 100
SIZES = (1_000, 10_000, 50_000, 200_000)


def records(partitions: int) -> Iterator[MetadataRecord]:
    """Those of a snapshot. Each broker leads the same number of partitions."""
    directories = {broker: bytes(15) + bytes([100 + broker]) for broker in range(BROKERS)}
    for broker, directory in directories.items():
        yield RegisterBrokerRecord(
            broker_id=broker, broker_epoch=broker, incarnation_id=bytes(16), fenced=False, log_dirs=(directory,)
        )
    for number in range(partitions):
        topic_id = (1000 + number // PARTITIONS_A_TOPIC).to_bytes(16, "big")
        if number % PARTITIONS_A_TOPIC == 0:
            yield TopicRecord(name=f"topic-{number // PARTITIONS_A_TOPIC}", topic_id=topic_id)
        replicas = tuple(
            (number + step) % BROKERS for step in (0, 1 + number // BROKERS % 9, 10 + number // BROKERS % 9)
        )
        yield PartitionRecord(
            partition_id=number % PARTITIONS_A_TOPIC,
            topic_id=topic_id,
            replicas=replicas,
            isr=replicas,
            leader=replicas[0],
            leader_epoch=3,
            partition_epoch=7,
            directories=tuple(directories[replica] for replica in replicas),
        )


def memory() -> int:
    """The bytes of this process in memory."""
    with open("/proc/self/statm", encoding="ascii") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def measure(partitions: int, file: Path) -> None:
    """Print one line of the table. `file` is a snapshot with so many partitions."""
    before, began = memory(), time.process_time()
    image: MetadataImage = read_image(EpochOffset(1, 1_000_000), decode_checkpoint(file.read_bytes()).records)
    loaded = time.process_time() - began
    gc.collect()
    size = memory() - before
    controller = Controller(ControllerConfig(node_id=101, cluster_id="c"), random.Random(1), lambda: bytes(16))
    controller.restore(image)
    controller.activate(0.0)
    began = time.process_time()
    decided = [*fence(controller.state, 0)]
    written = [encode_record(record) for record in decided]
    controller.replay(decided, 1_000_000 + len(written), 1)
    failed_over = time.process_time() - began
    moved = sum(isinstance(record, PartitionChangeRecord) and record.leader >= 0 for record in decided)
    print(f"| {partitions:,} | {loaded:.2f} | {moved:,} | {failed_over:.3f} | {size / partitions:,.0f} |", flush=True)


if __name__ == "__main__":
    if len(sys.argv) > 1:
        measure(int(sys.argv[1]), Path(sys.argv[2]))
    else:
        print("| partitions | image from a snapshot, s | leaders lost | failover, s | bytes a partition |")
        print("|---:|---:|---:|---:|---:|", flush=True)
        with tempfile.TemporaryDirectory() as directory:
            for size in SIZES:
                snapshot = Path(directory, str(size))
                snapshot.write_bytes(encode_checkpoint(VoterSet(), map(encode_record, records(size)), 0))
                # In a fresh process, all memory is for the image.
                subprocess.run([sys.executable, "-m", "bench.image", str(size), str(snapshot)], check=True)
