"""What must be true after all hosts have lost their power, with records that were never synced.

- A record that was committed, and is on any disk when the power returns, stays.
- A transaction whose commit succeeded is whole, unless a part of it is on no disk (`history/transactions.py`).
- Each loss is reported, at least as a possible one. A range that a disk still has is never reported as lost.

The disks are read from outside, and a log counts up to its first hole. A topic that allows unclean elections promises
nothing here. No fault lasts as long as the replicas wait for each other, so `hosts/blackouts.py` checks that wait.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple
from unittest import mock

from barnabas.broker.log_dirs.journal import Journal
from barnabas.protocol.records.batch import CorruptRecords, iter_batches
from barnabas.storage.disk.checkpoint import PARTITION_METADATA, CorruptCheckpoint, parse_partition_metadata
from tests.simulation.history.losses import Report, Survivors
from tests.simulation.world.cluster import Violation


def readable(node, topic, index):
    """The sound batches at the start of this replica's files. `topic` is from the metadata."""
    folders = (platter.root.names.get(f"{topic.name}-{index}") for platter in node.platters.values())
    files = next((each.names for each in folders if each is not None and _topic_id(each.names) == topic.id), {})
    found = []
    with suppress(CorruptRecords):
        for name in sorted(name for name in files if name[20:] == ".log"):
            if found and int(name[:20]) != found[-1].next_offset:
                break
            data, size = bytes(files[name].data), 0
            for batch in iter_batches(data):
                if not batch.verify_crc() or batch.base_offset < (found[-1].next_offset if found else int(name[:20])):
                    return found
                found.append(batch)
                size += batch.size
            if size < len(data):
                break
    return found


def _topic_id(files):
    with suppress(KeyError, CorruptCheckpoint):
        return parse_partition_metadata(bytes(files[PARTITION_METADATA].data))


def survivors(batches):
    """What readers can get of a log with these batches."""
    found, open_ones = Survivors(batches[-1].next_offset if batches else 0, set(), set()), {}
    for batch in filter(lambda each: each.is_transactional, batches):
        if batch.is_control:
            found.ended.update(open_ones.pop(batch.producer_id, ()))
        else:
            values = [bytes(each.value or b"").decode(errors="replace") for each in batch.records()]
            found.transactional.update(values)
            open_ones.setdefault(batch.producer_id, []).extend(values)
    return found


class _Owed(NamedTuple):
    place: tuple[str, int]
    kept: int
    """Some disk has the committed records up to here."""
    epoch: int
    """Of the last of them."""
    committed: int


class PowerCuts:
    def __init__(self, cluster, losses):
        self._cluster, self._losses = cluster, losses
        self._awaiting_leader = {}
        self._owed = []
        self._violation = None

    @contextmanager
    def watching(self):
        original = Journal.lose

        def lose(journal, log, key, start, end, *, is_exact=True, **more):
            place = (log.topic, log.partition)
            self._losses.reported[place].append(Report(start, end, is_exact))
            left = self._losses.survivors.get(place)
            if left is not None and start < min(end, left.end):
                text = f"{place} reports {start} to {end} as lost, and a disk had the records up to {left.end}"
                self._violation = self._violation or Violation(text)
            original(journal, log, key, start, end, is_exact=is_exact, **more)

        with mock.patch.object(Journal, "lose", lose):
            yield

    def power_returns(self, committed, epochs):
        """Returns how much stays of each partition. `epochs` are those of the leaders that committed that much."""
        image, kept = self._cluster.newest_image, {}
        self._losses.survivors.clear()
        for key, end in committed.items():
            topic = image.topics.by_id.get(key[0])
            if topic is None or topic.name in self._losses.topics or key not in epochs:
                continue
            nodes = (node for node in self._cluster.brokers if node.id in topic.partitions[key[1]].replicas)
            logs = (list(_committed(readable(node, topic, key[1]), end, epochs[key])) for node in nodes)
            best = max(logs, key=lambda batches: batches[-1].next_offset if batches else 0)
            place = (topic.name, key[1])
            left = self._losses.survivors[place] = survivors(best)
            kept[key] = left.end
            earlier = self._awaiting_leader.get(key)
            most = max(end, earlier.committed if earlier else 0)
            self._awaiting_leader[key] = _Owed(place, left.end, best[-1].leader_epoch if best else -1, most)
        return kept

    def check(self, node, replica):
        if self._violation is not None:
            raise self._violation
        if replica.key not in self._awaiting_leader or replica.leader is None or replica.awaits_bucket:
            return
        owed, log = self._awaiting_leader.pop(replica.key), replica.log
        last = owed.kept - 1
        if log.log_start_offset <= last and (
            log.log_end_offset <= last or log.epochs.epoch_for_offset(last) != owed.epoch
        ):
            raise Violation(f"{node} leads {owed.place} without offset {last}, which was committed and is on a disk")
        # The leader may have more than was seen here, or have it from the bucket.
        self._owed.append(owed._replace(kept=max(owed.kept, replica.leader.epoch_start_offset)))

    def check_reported(self):
        topics = self._cluster.newest_image.topics
        for owed in self._owed:
            is_reported = self._losses.is_reported(owed.place, owed.kept, owed.committed, or_possible=True)
            if not is_reported and topics.by_name(owed.place[0]) is not None:
                raise Violation(f"{owed.place} has lost the offsets from {owed.kept} to {owed.committed} silently")


def _committed(batches, end, epochs) -> Iterator:
    for batch in batches:
        if batch.next_offset > end or epochs.epoch_for_offset(batch.base_offset) not in (-1, batch.leader_epoch):
            return
        yield batch
