"""A mirror link beside Java's MirrorMaker 2: CPU for a gigabyte, memory, and the rate across a distance.

Both copy from the same Barnabas node into a Barnabas node of their own. A turn stops the copier, writes a backlog, and
measures until the copy has it. The CPU is that of the source, the target and MirrorMaker, without Java's compilers.
The records are not compressed, which is MirrorMaker's best case, and its producer has large batches.
"""

from __future__ import annotations

import contextlib
import os
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

from barnabas.client.admin_types import TopicDescription
from barnabas.client.blocking import Admin
from barnabas.client.errors import ClientError
from barnabas.testing.ports import claimed
from bench.report.results import Figures, note_warm_up
from bench.report.tables import MIRROR_MAKER
from bench.servers.cluster import HOST, PAUSABLE, Cluster, started
from bench.servers.contenders import BARNABAS, KAFKA, Contender
from bench.servers.processes import compiler_cpu_of, cpu_of, peak_rss_of
from bench.servers.relay import Relay
from bench.turns import rounds
from bench.warmup import Window, measure, warm_up
from bench.workloads import topics
from bench.workloads.clients import Stream
from tests.support.connect import java_worker
from tests.support.connect.mirror_maker import write_file

RECORD_BYTES: Final = 1000
RECORDS, FEW_RECORDS = 500_000, 30_000
"""In a turn."""
PARTITIONS: Final = 6
ROUND_TRIP: Final = 0.05
LEAST_WARM_SECONDS: Final = 40.0
_LOOK_SECONDS: Final = 0.02
_NODE: Final = {**PAUSABLE, "log.retention.check.interval.ms": "2000", "offsets.topic.num.partitions": "1"}
_RELAYED, _DISTANT = "through a relay", "with 50 ms of delay"


class _Copy:
    """A topic of the source, and the processes that copy it."""

    def __init__(self, topic: str, source: Cluster, target: Cluster, records: int, stack: contextlib.ExitStack) -> None:
        self.topic, self.source, self.target = topic, source, target
        self.pids = [process.pid for process in target.processes.values()]
        self.idle_rss = target.broker_rss()
        self._records = records
        self._written = 0
        self._exists = False
        self._producer = Stream(source.bootstrap, RECORD_BYTES, 20_000, {"linger.ms": 20, "batch.size": 1 << 17})
        self._judge = stack.enter_context(Admin(target.bootstrap))
        kept = {"retention.bytes": str(RECORDS * RECORD_BYTES * 3 // 2 // PARTITIONS), "file.delete.delay.ms": "0"}
        topics.create(source, topic, PARTITIONS, kept | {"segment.bytes": str(64 << 20)})

    def cpu_seconds(self) -> float:
        return self.source.cpu_seconds() + sum(map(cpu_of, self.pids))

    def compiler_seconds(self) -> float:
        return sum(map(compiler_cpu_of, self.pids))

    def wait_until_it_copies(self) -> None:
        self._written += self._producer.run(self.topic, 0).count
        topics.wait_until(self._has_all, f"the first copies of {self.topic}")

    def turn(self) -> Window:
        """Its unit is a gigabyte of values."""
        before = self._written
        self._signal(signal.SIGSTOP)
        while self._written < before + self._records:
            self._written += self._producer.run(self.topic, 0.05).count
        os.sync()

        def catch_up() -> tuple[float, list[float]]:
            self._signal(signal.SIGCONT)
            topics.wait_until(self._has_all, f"the copy of {self.topic}")
            return (self._written - before) * RECORD_BYTES / 1e9, []

        return measure(self, catch_up)

    def _signal(self, number: int) -> None:
        for pid in self.pids:
            os.kill(pid, number)

    def _has_all(self) -> bool:
        time.sleep(_LOOK_SECONDS / 2)  # `wait_until` adds the other half
        places = [(self.topic, number) for number in range(PARTITIONS)]
        if not self._exists and not isinstance(self._judge.describe_topics([self.topic])[self.topic], TopicDescription):
            return False
        self._exists = True
        ends = self._judge.list_offsets(dict.fromkeys(places, "latest")).values()
        return sum(end.offset for end in ends if not isinstance(end, ClientError)) >= self._written


def compare(contenders: list[Contender], column: Callable[[str], Figures], *, small: bool) -> None:
    """The first contender runs all nodes. A `small` run has few records and a cold JVM."""
    ours = contenders[0]
    with contextlib.ExitStack() as stack:
        port = stack.enter_context(claimed(1, 0))
        relay = stack.enter_context(contextlib.closing(Relay(port)))
        source = stack.enter_context(started(ours, 1, _NODE | _also_behind(relay, port)))

        def new_copy(topic: str) -> _Copy:
            target = stack.enter_context(started(ours, 1, _NODE))
            return _Copy(topic, source, target, FEW_RECORDS if small else RECORDS, stack)

        def relayed_turn(round_trip: float) -> Window:
            relay.round_trip = round_trip
            return far.turn()

        near, far = _linked(new_copy("near"), source.bootstrap), _linked(new_copy("far"), relay.address)
        turns = {BARNABAS: near.turn, _RELAYED: partial(relayed_turn, 0), _DISTANT: partial(relayed_turn, ROUND_TRIP)}
        java = None
        if any(each.name == KAFKA for each in contenders):
            java = stack.enter_context(_with_mirror_maker(new_copy("java")))
            turns[MIRROR_MAKER] = java.turn
            if not small:
                note_warm_up(column(MIRROR_MAKER), warm_up(java.turn, LEAST_WARM_SECONDS, paced=True), "a gigabyte")
        near.turn()
        far.turn()
        windows = [(name, turns[name]()) for name in rounds(list(turns))]
        rates = {name: statistics.median(w.rate for whose, w in windows if whose == name) for name in turns}
        for name in filter(turns.__contains__, (BARNABAS, MIRROR_MAKER)):
            cost = statistics.median(window.cost for whose, window in windows if whose == name)
            column(name)["CPU of all processes for a gigabyte, s"] = cost
            column(name)["time for a gigabyte, s"] = 1 / rates[name]
        memory = "the most memory that copying adds, MB"
        column(BARNABAS)[memory] = max(peak_rss_of(each.pids[0]) - each.idle_rss for each in (near, far))
        if java is not None:
            column(MIRROR_MAKER)[memory] = sum(map(peak_rss_of, java.pids)) - java.idle_rss
        column(BARNABAS)[f"rate {_DISTANT} ÷ without, both {_RELAYED}"] = rates[_DISTANT] / rates[_RELAYED]
        column(BARNABAS)[f"rate {_DISTANT} ÷ without the relay"] = rates[_DISTANT] / rates[BARNABAS]


def _also_behind(relay: Relay, port: int) -> dict[str, str]:
    """A second listener, whose clients are told to come through the relay."""
    return {
        "listeners": f"{{listeners}},FAR://{HOST}:{port}",
        "advertised.listeners": f"{{listeners}},FAR://{relay.address}",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT",
    }


def _linked(copy: _Copy, address: str) -> _Copy:
    command = [copy.target.contender.run[0], "mirror", "create", "bench", "--source-bootstrap", address]
    command += ["--topics", copy.topic, "--bootstrap", copy.target.bootstrap]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    copy.wait_until_it_copies()
    return copy


@contextlib.contextmanager
def _with_mirror_maker(copy: _Copy) -> Iterator[_Copy]:
    own_topics = ["checkpoints.topic", "heartbeats.topic", "offset-syncs.topic"]
    own_topics += ["offset.storage", "status.storage", "config.storage"]
    settings = {
        "clusters": "a, b",
        "a.bootstrap.servers": copy.source.bootstrap,
        "b.bootstrap.servers": copy.target.bootstrap,
        "a->b.enabled": "true",
        "topics": copy.topic,
        "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
        "emit.heartbeats.enabled": "false",
        "replication.factor": "1",
        **{f"{topic}.replication.factor": "1" for topic in own_topics},
        "b.offset.storage.partitions": "1",
        "b.session.timeout.ms": "600000",  # it is stopped while the backlog is written
        "b.plugin.discovery": "service_load",
        "b.producer.batch.size": str(256 << 10),
        "a.consumer.max.poll.records": "2000",
        "a.consumer.receive.buffer.bytes": "-1",
        "b.producer.send.buffer.bytes": "-1",
    }
    file = write_file(copy.target.directory / "mm2.properties", settings)
    command = ["java", *java_worker.JVM, "-XX:-UseDynamicNumberOfCompilerThreads"]
    command += ["-cp", java_worker.mirror_maker_class_path(), "org.apache.kafka.connect.mirror.MirrorMaker", str(file)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, start_new_session=True) as process:
        try:
            copy.pids.append(process.pid)
            copy.wait_until_it_copies()
            yield copy
        finally:
            process.kill()
