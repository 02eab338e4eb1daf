"""The CPU of an SQL server beside that of a warm Flink: `python -m bench.sql.flink [--small] [QUERY ...]`

Both read and write JSON on the same broker, exactly once, with one worker and a commit each second. Windows give only
their final results. The two take turns, and each result is checked. Start, warm-up and Java's compilers do not count.
"""

from __future__ import annotations

import argparse
import contextlib
import statistics
import subprocess
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any, Final

import msgspec

from barnabas.client.blocking import Consumer
from barnabas.client.columns import Columns
from bench import turns
from bench.servers.cluster import START_SECONDS, Cluster, started
from bench.servers.contenders import JVM_WARM_SECONDS, this_checkout
from bench.sql.comparison import server_of
from bench.sql.queries import QUERIES, SIZE_MS, Query, Result
from bench.sql.server import SqlTrial
from bench.streams import orders
from bench.streams.comparison import BROKER_SETTINGS, COMMIT_MS
from bench.streams.libraries import Library
from bench.streams.orders import Block
from bench.streams.trial import PARTITIONS, Trial
from bench.warmup import Window, warm_up
from bench.workloads.clients import ClientFailure
from tests.support.flink import RELEASE, flink_command

_JVM: Final = (
    *("-Xms1g", "-Xmx1g", "-XX:+UseSerialGC", "-XX:-UseDynamicNumberOfCompilerThreads"),
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
)
_BLOCKS: Final = 5
"""In a turn."""
_WARM_SECONDS: Final = 150.0
_UNDUE_MS: Final = 1000
"""A result may wait for a later order in every partition. So those of a turn's last second may come in the next."""
_TYPES: Final = {int: "BIGINT", float: "DOUBLE", str: "STRING"}
_TIME: Final = "rowtime TIMESTAMP_LTZ(3) METADATA FROM 'timestamp'"
_WATERMARK: Final = "WATERMARK FOR rowtime AS rowtime - INTERVAL '0.001' SECOND"


class _Checked(Trial):
    """A turn ends when its results are committed. They are compared after the clock has stopped."""

    def __init__(self, cluster: Cluster, library: Library, kind: str, commit_ms: int) -> None:
        super().__init__(cluster, library, kind, commit_ms)
        self.query: Final = QUERIES[kind]
        self._expected: set[Result] = set()
        self._unchecked: list[Columns[Any, Any]] = []
        self._due = 0

    def begin(self) -> None:
        self.start()
        self._results = self._stack.enter_context(Consumer(self.cluster.bootstrap, isolation_level="read_committed"))
        self._results.assign({(f"{self.name}-out", index): "earliest" for index in range(PARTITIONS)})
        if self.query.has_table:
            self.load_users(self.query.users)

    def turn(self, blocks: Sequence[Block], count: int) -> Window:
        window = super().turn(blocks, count)
        self._wait(self._are_due_results_right, "to give all results")
        return window

    def _send(self, block: Block, window: int, timestamps: list[int]) -> None:
        super()._send(block, window, timestamps)
        self._expected.update(self.query.results(self._sent))
        self._due = timestamps[-1] - _UNDUE_MS

    def catch_up(self, topic: str = "orders") -> None:
        if topic != "orders":
            return super().catch_up(topic)
        due = sum(time <= self._due for _, time, _ in self._expected)
        return self._wait(lambda: self._read() >= due, "to commit its results")

    def _read(self) -> int:
        """Returns the number of unchecked results."""
        while columns := self._results.read_columns(max_wait=0.01):
            self._unchecked.append(columns)
        return sum(len(each.values) for each in self._unchecked)

    def _are_due_results_right(self) -> bool:
        self._read()
        decode = msgspec.json.Decoder(self.query.value).decode
        while self._unchecked:
            columns = self._unchecked.pop()
            for (key, time), value in zip(self._places(columns), map(decode, columns.values), strict=True):
                if (key, time, value) not in self._expected:
                    raise ClientFailure(f"{self.library.name} has a wrong or repeated result: {key!r} {time} {value}")
                self._expected.remove((key, time, value))
        return all(time > self._due for _, time, _ in self._expected)

    def _places(self, columns: Columns[Any, Any]) -> Iterator[tuple[bytes, int]]:
        """The key and the time of each result."""
        return zip(columns.keys, columns.timestamps, strict=True)


class _Ours(_Checked, SqlTrial):
    def _statement(self, kind: str) -> tuple[str, str]:
        return "TABLE" if self.query.has_windows else "STREAM", self.query.ours

    def _places(self, columns: Columns[Any, Any]) -> Iterator[tuple[bytes, int]]:
        """SQL appends the window's start to the key."""
        if not self.query.has_windows:
            return super()._places(columns)
        return ((key[:-8], int.from_bytes(key[-8:]) + SIZE_MS - 1) for key in columns.keys)


class _Flink(_Checked):
    """It has its default state on the heap, and reuses objects, which saves it CPU."""

    def start(self) -> None:
        (self._folder / "job.sql").write_text(";\n".join(self._statements()))
        settings = "parallelism.default=1", "pipeline.object-reuse=true", "table.local-time-zone=UTC"
        command = flink_command(self._folder, _JVM, *settings, f"execution.checkpointing.interval={self._commit_ms} ms")
        with (self._folder / "log").open("ab") as log:
            self.processes.append(
                subprocess.Popen(command, cwd=self._folder, stdout=log, stderr=log, start_new_session=True)
            )
        self._wait(lambda: any(self._folder.glob("chk-*")), "to start", 2 * START_SECONDS)

    def _statements(self) -> Iterator[str]:
        source = {"properties.isolation.level": "read_committed", "properties.group.id": self.name}
        plain = {"connector": "kafka", "key.fields": "k"}
        order = "id BIGINT, `user` STRING, amount INT, country STRING, item STRING, price DOUBLE, status STRING"
        yield self._table(
            "orders",
            f"{order}, ts BIGINT, note STRING, {_WATERMARK}",
            source | plain | {"scan.startup.mode": "earliest-offset"},
        )
        yield self._table(
            "users",
            f"name STRING, country STRING, {_WATERMARK}, PRIMARY KEY (k) NOT ENFORCED",
            source | {"connector": "upsert-kafka", "scan.watermark.idle-timeout": "1 s"},
        )
        once = {
            "sink.delivery-guarantee": "exactly-once",
            "sink.transactional-id-prefix": self.name,
            "sink.transaction-naming-strategy": "POOLING",  # otherwise each checkpoint makes a new producer
            "properties.transaction.timeout.ms": "900000",
        }
        fields = (f"`{each.name}` {_TYPES[each.type]}" for each in msgspec.structs.fields(self.query.value))
        yield self._table("out", ", ".join(fields), plain | once)
        yield f"INSERT INTO `out` {self.query.flinks}"

    def _table(self, name: str, columns: str, options: dict[str, str]) -> str:
        common = {
            "topic": f"{self.name}-{name}",
            "properties.bootstrap.servers": self.cluster.bootstrap,
            "key.format": "raw",
            "value.format": "json",
            "value.fields-include": "EXCEPT_KEY",
        }
        listed = ", ".join(f"'{option}' = '{value}'" for option, value in (common | options).items())
        return f"CREATE TABLE `{name}` (k STRING, {_TIME}, {columns}) WITH ({listed})"


def _compare(cluster: Cluster, kind: str, *, is_small: bool) -> str:
    """A row of the table. The ratio is the median of the rounds' ratios, because a machine changes its speed."""
    query: Query = QUERIES[kind]
    ours = _Ours(cluster, server_of(cluster.contender), kind, COMMIT_MS)
    flink = _Flink(cluster, Library("Flink", ()), kind, COMMIT_MS)
    blocks, count = orders.random_blocks(query.users), 1 if is_small else _BLOCKS
    with contextlib.ExitStack() as stack:
        for trial in ours, flink:
            stack.enter_context(trial)
            trial.begin()
            trial.turn(blocks, 1)
        turn = partial(flink.turn, blocks, count)
        is_warm = not is_small and warm_up(turn, JVM_WARM_SECONDS, _WARM_SECONDS, paced=True).steady
        costs: dict[Trial, list[float]] = {ours: [], flink: []}
        for trial in turns.rounds([ours, flink], 1 if is_small else turns.ROUNDS):
            costs[trial].append(trial.turn(blocks, count).cost * 1e6)
    ratio = statistics.median(mine / theirs for mine, theirs in zip(costs[ours], costs[flink], strict=True))
    mine, theirs = map(statistics.median, costs.values())
    return f"| {query.title} | {mine:.2f} | {theirs:.2f}{'' if is_warm else ' (not steady)'} | {ratio:.2f} |"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.sql.flink", description=__doc__)
    parser.add_argument("queries", nargs="*", metavar="QUERY", help=f"some of {', '.join(QUERIES)}; by default all")
    parser.add_argument("--small", action="store_true", help="only show that it works; Flink is not warm")
    arguments = parser.parse_args()
    if unknown := set(arguments.queries) - QUERIES.keys():
        parser.error(f"there is no query {', '.join(sorted(unknown))}")
    print(f"| CPU a record, µs | SQL | Flink {RELEASE} | ours ÷ Flink |\n|---|---:|---:|---:|")
    with started(this_checkout(), 1, BROKER_SETTINGS) as cluster:
        for kind in arguments.queries or QUERIES:
            print(_compare(cluster, kind, is_small=arguments.small), flush=True)


if __name__ == "__main__":
    main()
