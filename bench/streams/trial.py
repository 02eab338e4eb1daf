"""One application of one library: its topics, its processes, its input, and the check of its output."""

from __future__ import annotations

import contextlib
import itertools
import os
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec
from confluent_kafka import Consumer as Watcher
from confluent_kafka import ConsumerGroupState, TopicPartition
from confluent_kafka.admin import AdminClient

from barnabas.client.blocking import Consumer, Producer
from barnabas.client.columns import Columns
from bench.servers.cluster import Cluster
from bench.servers.contenders import ROOT
from bench.servers.processes import compiler_cpu_of, cpu_of, peak_rss_of
from bench.streams.libraries import Library
from bench.streams.orders import WINDOW_MS, Block, key_of, user_of
from bench.streams.with_barnabas import Sale, Sum
from bench.warmup import Window, measure
from bench.workloads import topics
from bench.workloads.clients import ClientFailure

PARTITIONS: Final = 4
_PAST_MS: Final = 12 * 3_600_000
"""The first window begins so long ago that the last one is not in the future."""
_LOOK_SECONDS: Final = 0.03
_NUMBERS: Final = itertools.count()


class Trial:
    """Input is written in transactions, so that a running application finds a whole backlog at once."""

    def __init__(self, cluster: Cluster, library: Library, kind: str, commit_ms: int) -> None:
        self.cluster: Final = cluster
        self.library: Final = library
        self.name: Final = f"{kind}{next(_NUMBERS)}"
        self.first_window: Final = (time.time_ns() // 1_000_000 - _PAST_MS) // WINDOW_MS * WINDOW_MS
        self.processes: Final[list[subprocess.Popen[bytes]]] = []
        self._kind, self._commit_ms = kind, commit_ms
        self._sent: list[tuple[Block, int]] = []
        """With the start of each one's window."""
        self._stack = contextlib.ExitStack()

    def __enter__(self) -> Trial:
        bootstrap = self.cluster.bootstrap
        with contextlib.ExitStack() as stack:
            self._folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-streams-")))
            self._admin = AdminClient({"bootstrap.servers": bootstrap})
            for topic in ("orders", "users", "out"):
                topics.create(self.cluster, f"{self.name}-{topic}", PARTITIONS)
            stack.callback(self._delete_topics)
            self._producer: Producer[Any, Any] = stack.enter_context(
                Producer(bootstrap, transactional_id=f"feeding-{self.name}", transaction_timeout=topics.TIMEOUT)
            )
            stack.callback(self._kill_all)
            self._stack = stack.pop_all()
        self._watch(self.name)
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def _watch(self, group: str) -> None:
        settings = {"bootstrap.servers": self.cluster.bootstrap, "isolation.level": "read_uncommitted"}
        self._watcher = self._stack.enter_context(contextlib.closing(Watcher(settings | {"group.id": group})))

    def _delete_topics(self) -> None:
        own = [topic for topic in self._admin.list_topics(timeout=topics.TIMEOUT).topics if f"{self.name}-" in topic]
        for deleted in self._admin.delete_topics(own).values():
            deleted.result(topics.TIMEOUT)

    # Processes

    def start(self) -> None:
        """One more process, with an empty state folder."""
        state = tempfile.mkdtemp(dir=self._folder)
        self._spawn([*self.library.run, self._kind, self.name, self.cluster.bootstrap, state, str(self._commit_ms)])

    def _spawn(self, command: Sequence[str]) -> None:
        environment = {**os.environ, **self.library.environment}
        with (self._folder / "log").open("ab") as log:
            self.processes.append(
                subprocess.Popen(command, cwd=ROOT, env=environment, stdout=log, stderr=log, start_new_session=True)
            )

    def stop(self) -> None:
        """The newest process commits, and leaves the group."""
        self.processes[-1].terminate()
        self.processes[-1].wait(topics.TIMEOUT)
        self.processes.pop()

    def kill(self) -> None:
        """End the newest process with SIGKILL."""
        process = self.processes.pop()
        process.kill()
        process.wait()

    def _kill_all(self) -> None:
        while self.processes:
            self.kill()

    def cpu_seconds(self) -> float:
        return sum(cpu_of(process.pid) for process in self.processes)

    def compiler_seconds(self) -> float:
        return sum(compiler_cpu_of(process.pid) for process in self.processes)

    def peak_rss(self) -> float:
        return max(peak_rss_of(process.pid) for process in self.processes)

    def wait_for_tasks(self) -> None:
        """Return when each process has some."""

        def are_shared() -> bool:
            group = self._admin.describe_consumer_groups([self.name])[self.name].result(topics.TIMEOUT)
            working = [member for member in group.members if member.assignment.topic_partitions]
            return bool(group.state == ConsumerGroupState.STABLE and len(working) == len(self.processes))

        self._wait(are_shared, "to share its tasks")

    def _wait(self, is_done: Callable[[], bool], what: str, seconds: float = topics.TIMEOUT) -> None:
        deadline = time.monotonic() + seconds
        while not is_done():
            if time.monotonic() > deadline or any(process.poll() is not None for process in self.processes):
                said = (self._folder / "log").read_text(errors="replace")[-2000:]
                raise ClientFailure(f"{self.library.name} failed {what} in {self.name}\n{said}")
            time.sleep(_LOOK_SECONDS)

    # Input

    def load_users(self, count: int) -> None:
        """Fill the table, and wait until the application has it."""
        values = [msgspec.json.encode(user_of(number)) for number in range(count)]
        keys, times = map(key_of, range(count)), [self.first_window - 1] * count
        with self._producer.transaction():
            self._producer.send_columns(f"{self.name}-users", values, keys=keys, timestamps=times)
        self.catch_up("users")

    def send(self, blocks: Sequence[Block]) -> None:
        """All orders are in the first window."""
        with self._producer.transaction():
            for block in blocks:
                self._send(block, self.first_window, [self.first_window] * len(block.keys))

    def turn(self, blocks: Sequence[Block], count: int) -> Window:
        """Send the next `count` of the blocks, each in a new window, and measure until the results are committed."""
        records = 0
        with contextlib.ExitStack() as transaction:
            transaction.enter_context(self._producer.transaction())
            for number in range(len(self._sent), len(self._sent) + count):
                block, start = blocks[number % len(blocks)], self.first_window + number * WINDOW_MS
                self._send(block, start, list(range(start, start + len(block.keys))))
                records += len(block.keys)

            def work() -> tuple[float, list[float]]:
                transaction.close()
                self.catch_up()
                return records, []

            return measure(self, work)

    def _send(self, block: Block, window: int, timestamps: list[int]) -> None:
        self._producer.send_columns(f"{self.name}-orders", block.values, keys=block.keys, timestamps=timestamps)
        self._sent.append((block, window))

    def catch_up(self, topic: str = "orders") -> None:
        """Wait until the application has committed all records of an input."""
        places = [TopicPartition(f"{self.name}-{topic}", index) for index in range(PARTITIONS)]

        def is_done() -> bool:
            # A partition ends with its transaction's marker, which a library may or may not count as read.
            return all(
                each.offset >= self._watcher.get_watermark_offsets(place, topics.TIMEOUT)[1] - 1
                for place, each in zip(places, self._watcher.committed(places, topics.TIMEOUT), strict=True)
            )

        self._wait(is_done, "to commit its input")

    # Output

    def check(self) -> None:
        """Raises ClientFailure unless the committed output is exactly what the input must give."""
        found, expected = self._sales() if self._kind in ("filter", "join") else self._sums()
        if not expected or found != expected:
            wrong = [key for key in found.keys() | expected.keys() if found.get(key) != expected.get(key)]
            examples = [f"{key}: {found.get(key)} in place of {expected.get(key)}" for key in wrong[:3]]
            raise ClientFailure(f"{self.library.name} has {len(wrong)} wrong results in {self.name}: {examples}")

    def _sales(self) -> tuple[dict[Any, int], dict[Any, int]]:
        """How often each result was written, and should be."""
        decode = msgspec.json.Decoder(Sale).decode
        found: Counter[Any] = Counter()
        expected: Counter[Any] = Counter()
        for columns in self._output():
            found.update(zip(columns.keys, map(decode, columns.values), strict=True))
        for block, times in Counter(block for block, _ in self._sent).items():
            expected.update(list(block.sales(joined=self._kind == "join")) * times)
        return dict(found), dict(expected)

    def _sums(self) -> tuple[dict[Any, int], dict[Any, int]]:
        """The latest result of each key and window. Final results are added up, so that a repeated one shows."""
        decode, is_final = msgspec.json.Decoder(Sum).decode, self._kind == "final"
        found: dict[Any, int] = {}
        expected: dict[Any, int] = {}
        for columns in self._output():
            for key, result in zip(columns.keys, map(decode, columns.values), strict=True):
                before = found.get((key, result.start), 0) if is_final else 0
                found[key, result.start] = before + (result.value or 0)
        for block, start in self._sent[:-1] if is_final else self._sent:
            for key, amount in block.sums.items():
                expected[key, start] = expected.get((key, start), 0) + amount
        return found, expected

    def _output(self) -> Iterator[Columns[Any, Any]]:
        with Consumer(self.cluster.bootstrap, isolation_level="read_committed") as consumer:
            consumer.assign({(f"{self.name}-out", index): "earliest" for index in range(PARTITIONS)}, stop_at_end=True)
            yield from consumer.columns()
