"""Runs an application's tasks without a broker, in ways that `app.test()` does not.

There are batches, several partitions, restarts from the changelogs, and internal topics that are read in any order.
"""

from __future__ import annotations

from collections import defaultdict

from barnabas.client.columns import Columns
from barnabas.client.partitioner import partition_for_key
from barnabas.streams.state.timed import FOREVER
from barnabas.streams.task.task import Task
from barnabas.streams.task.watermark import Watermark


class Tasks:
    """`partitions` has the number of each input topic's partitions, where it is not 1."""

    def __init__(self, app, partitions=None, *, is_governed=False):
        self.is_governed = is_governed
        self.app, self.topology, self.now = app, app.topology(), 0.0
        inputs = dict.fromkeys(self.topology.inputs, 1) | (partitions or {})
        self.counts = defaultdict(lambda: 1, self.topology.partition_counts(inputs))
        self.logs = defaultdict(list)
        """By topic and partition: key, value, timestamp and headers."""
        self.taken = defaultdict(int)
        self.changelogs = defaultdict(dict)
        self.offsets = defaultdict(dict)
        self._start()

    def send(self, topic, value, *, key, timestamp=0):
        """Append a record to an input. No task reads it yet."""
        source = self.tasks[topic, 0].plan.sources[topic]
        (key,), (value,) = source.key.encode_all([key]), source.value.encode_all([value])
        self._append(topic, None, key, value, timestamp, ())

    def unread(self):
        """The topics and partitions that have records for a task."""
        return [place for place in self.tasks if self.taken[place] < len(self.logs[place])]

    def read(self, place, most=None):
        """Give a task one batch of this topic and partition."""
        first = self.taken[place]
        records = self.logs[place][first:][:most]
        self.taken[place] += len(records)
        keys, values, timestamps, headers = map(list, zip(*records, strict=True))
        task = self.tasks[place]
        task.add(Columns(*place, list(range(first, self.taken[place])), timestamps, keys, values, headers))
        if task.timing.gated and not task.timing.mixed:
            ends = {topic: self.taken[topic, task.partition] for topic in task.topics}
            task.governor.offer(Watermark(time=FOREVER, ends=ends, cut=ends, wanted=-1))
        while task.process(self.now):
            pass
        self._take_outputs(task)

    def settle(self, rng=None):
        """Process everything: in whole batches, or with `rng` in a random order and a few records at a time."""
        while places := self.unread():
            self.read(*((rng.choice(places), rng.randint(1, 3)) if rng else (places[0],)))

    def advance(self, seconds):
        self.now += seconds
        for task in self._all_tasks():
            task.tick(self.now)
            self._take_outputs(task)

    def restart(self):
        """Commit, and go on with new tasks whose stores know only the changelogs."""
        for task in self._all_tasks():
            assert task.flush()
            self._take_outputs(task)
            self.offsets[task.plan.name, task.partition] |= task.positions()
        for place, store in self.stores.items():
            self.changelogs[place].update(zip(*store.changes(), strict=True))
        self._start()

    def written(self, topic):
        """The key, value and timestamp of each record, partition after partition."""
        sink = next(node.sink for node in self.topology.nodes if node.sink and node.sink.topic == topic)
        records = [record for partition in range(self.counts[topic]) for record in self.logs[topic, partition]]
        keys = sink.key.decode_all([record[0] for record in records])
        values = sink.value.decode_all([record[1] for record in records])
        return list(zip(keys, values, (record[2] for record in records), strict=True))

    def _start(self):
        self.stores, self.tasks = {}, {}
        for plan in (*self.topology.global_tables, *self.topology.sub_topologies):
            for partition in range(plan.task_count(self.counts)):
                task = Task(
                    self.app.name,
                    plan,
                    partition,
                    stores={
                        name: self._store(name, partition) for name in (*plan.stores, *self.topology.global_stores)
                    },
                    partition_counts=self.counts,
                    committed=self.offsets[plan.name, partition],
                    policies=self.app.policies,
                    max_idle=None,
                    timing=plan.timing if self.is_governed else None,
                    now=self.now,
                )
                self.tasks |= {(topic, partition): task for topic in task.topics}

    def _store(self, name, partition):
        place = name, 0 if name in self.topology.global_stores else partition
        if place not in self.stores:
            rows = self.changelogs[place]
            self.stores[place] = self.topology.stores[name].open()
            self.stores[place].restore(list(rows), list(rows.values()), len(rows))
        return self.stores[place]

    def _all_tasks(self):
        return dict.fromkeys(self.tasks.values())

    def _take_outputs(self, task):
        for output in task.ready().outputs:
            for record in zip(output.keys, output.values, output.timestamps, output.headers, strict=True):
                self._append(output.topic, output.partition, *record)

    def _append(self, topic, partition, key, *rest):
        if partition is None:
            partition = 0 if key is None else partition_for_key(key, self.counts[topic])
        self.logs[topic, partition].append((key, *rest))
