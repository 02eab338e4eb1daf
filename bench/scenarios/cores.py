"""One broker and `--cores 2` take turns under the same load.

The load shares the brokers' cores, so it must cost next to nothing. It sends one encoded request again and again, and
looks at its sockets only now and then. Each broker has so many requests waiting that it never runs dry meanwhile.
"""

from __future__ import annotations

import os
import socket
import struct
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from statistics import median
from typing import NamedTuple, cast

from confluent_kafka.admin import AdminClient

from barnabas.client.blocking import Producer
from barnabas.protocol.framing import encode_request
from barnabas.protocol.messages.produce import ProduceRequest
from barnabas.protocol.records.builder import build_batch
from bench.report.results import Figures
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import Contender
from bench.servers.processes import cpu_of, family_of, pss_of
from bench.servers.security import client
from bench.turns import rounds
from bench.workloads import records, topics
from bench.workloads.clients import ClientFailure
from bench.workloads.driver import SETTINGS

ROUNDS = 9
TURN_SECONDS = 2.0
MANY = 4
"""The brokers of a third host. It shows what a broker adds once the host's own processes are paid for."""
PARTITIONS = 8
RECORDS = 10
_WAITING = 256
_PAUSE_SECONDS = 0.01
_VERSION = 7
_TOPIC_LENGTH = 8
_ANSWER = struct.Struct(f">i{14 + _TOPIC_LENGTH}xihq20x")
"""A whole frame. The fields are its length, the partition, the error code and the base offset."""


class Turn(NamedTuple):
    rate: float
    server_cpu: float
    """Seconds for each request."""
    load_cpu: float


class _Writer:
    """Writes all records of a partition but the first, so it knows each answer in advance."""

    def __init__(self, connection: socket.socket, topic: str, partition: int) -> None:
        now = int(time.time() * 1000)
        batch = build_batch((now, key, value) for key, value in records.keyed(RECORDS, 100))
        data = [ProduceRequest.PartitionProduceData(index=partition, records=batch)]
        named = ProduceRequest.TopicProduceData(name=topic, partition_data=data)
        request = ProduceRequest(acks=-1, timeout_ms=60_000, topic_data=[named])
        frame = b"".join(cast("list[bytes]", encode_request(0, "bench", request, _VERSION)))
        self._size, self._frames = len(frame), memoryview(frame * (_WAITING + 1))
        self._connection, self._partition = connection, partition
        self._bytes_sent, self._received = 0, b""
        self.answered = 0
        connection.setblocking(False)

    def step(self) -> None:
        with suppress(BlockingIOError):
            if not (data := self._connection.recv(_WAITING * _ANSWER.size)):
                raise ClientFailure("a broker has closed the connection")
            self._check(self._received + data)
        if room := (self.answered + _WAITING) * self._size - self._bytes_sent:
            start = self._bytes_sent % self._size
            with suppress(BlockingIOError):
                self._bytes_sent += self._connection.send(self._frames[start : start + room])

    def _check(self, data: bytes) -> None:
        whole = len(data) - len(data) % _ANSWER.size
        for answer in _ANSWER.iter_unpack(data[:whole]):
            if answer != (_ANSWER.size - 4, self._partition, 0, 1 + self.answered * RECORDS):
                raise ClientFailure(f"answer {self.answered} has this length, partition, error and offset: {answer}")
            self.answered += 1
        self._received = data[whole:]


@contextmanager
def _writers(host: Cluster) -> Iterator[list[_Writer]]:
    topic = os.urandom(_TOPIC_LENGTH // 2).hex()
    topics.create(host, topic, PARTITIONS)
    with Producer(host.bootstrap) as producer:  # it retries until each leader is ready
        for index in range(PARTITIONS):
            producer.send(topic, b"first", partition=index)
    with ExitStack() as stack:
        found = AdminClient(client(host.bootstrap)).list_topics(topic, timeout=topics.TIMEOUT)
        leaders = {index: found.brokers[each.leader] for index, each in found.topics[topic].partitions.items()}
        yield [
            _Writer(stack.enter_context(socket.create_connection((leader.host, leader.port))), topic, index)
            for index, leader in leaders.items()
        ]
    topics.delete(host, topic)
    topics.wait_until(lambda: not any(host.data(1).glob(f"core.*/{topic}-*")), f"the deletion of {topic}")


def _turn(host: Cluster) -> Turn:
    family = family_of(host.processes[1].pid)
    with _writers(host) as writers:

        def counters_after(seconds: float) -> tuple[float, ...]:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                time.sleep(_PAUSE_SECONDS)
                for each in writers:
                    each.step()
            answered = sum(each.answered for each in writers)
            return answered, time.monotonic(), sum(map(cpu_of, family)), time.process_time()

        before, after = counters_after(TURN_SECONDS / 8), counters_after(TURN_SECONDS)
    requests, seconds, server, load = (new - old for old, new in zip(before, after, strict=True))
    if not requests:
        raise ClientFailure("no request was answered in a whole turn")
    return Turn(requests / seconds, server / requests, load / requests)


def _memory(host: Cluster) -> float:
    return sum(map(pss_of, family_of(host.processes[1].pid)))


def _add_memory(figures: Figures, when: str, used: dict[int, float]) -> None:
    figures[f"PSS {when}, one broker, MB"] = used[1]
    figures[f"PSS {when}, added by the second broker and the host's processes, MB"] = used[2] - used[1]
    figures[f"PSS {when}, added by each further broker, MB"] = (used[MANY] - used[2]) / (MANY - 2)


def cores(contender: Contender, figures: Figures) -> None:
    idle, loaded = dict[int, float](), dict[int, float]()
    for count in 1, 2, MANY:  # each alone, or they would share the pages of libraries
        with started(contender, 1, SETTINGS, cores=count) as host:
            idle[count] = _memory(host)
            _turn(host)
            loaded[count] = _memory(host)
    turns: dict[int, list[Turn]] = {1: [], 2: []}
    with started(contender, 1, SETTINGS) as one, started(contender, 1, SETTINGS, cores=2) as two:
        for host in rounds([one, two], ROUNDS):
            turns[host.cores].append(_turn(host))
    for name, own in ("one broker", turns[1]), ("two brokers", turns[2]):
        figures[f"{name}, requests/s"] = median(each.rate for each in own)
        figures[f"{name}, CPU a request, µs"] = 1e6 * median(each.server_cpu for each in own)
        figures[f"{name}, the load's CPU a request, µs"] = 1e6 * median(each.load_cpu for each in own)
        figures[f"{name}, CPU, % of a core"] = 100 * median(each.server_cpu * each.rate for each in own)
    ratios = [100 * second.rate / first.rate for first, second in zip(turns[1], turns[2], strict=True)]
    for name, ratio in ("median", median(ratios)), ("worst", min(ratios)), ("best", max(ratios)):
        figures[f"rate of two brokers, {name} round, % of one"] = ratio
    _add_memory(figures, "when idle", idle)
    _add_memory(figures, "after the load", loaded)
