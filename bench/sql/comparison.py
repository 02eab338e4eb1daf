"""An SQL server beside `barnabas.streams` and Kafka Streams. Then its pull queries, and its memory when it idles."""

from __future__ import annotations

import dataclasses
import itertools
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final

from bench import turns
from bench.report.results import UNSTEADY, Figures, Results
from bench.report.tables import BY_HAND, JAVA_STREAMS, SQL_SERVER, SQL_TABLE, STREAMS_TABLE
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import BARNABAS, KAFKA, Contender
from bench.servers.processes import rss_of
from bench.sql.server import QUERIES, SqlTrial
from bench.streams import comparison as streams
from bench.streams import libraries, orders
from bench.streams.libraries import Library
from bench.streams.trial import Trial
from bench.warmup import measure
from bench.workloads.clients import ClientFailure

_USERS: Final = range(1000)
_QUERIES: Final = 20
_IDLE_SECONDS: Final = 10.0


def compare(contenders: Sequence[Contender], column: Callable[[str], Figures], size: streams.Size) -> None:
    """The first contender is the broker and the server."""
    ours = contenders[0]
    others = [dataclasses.replace(libraries.barnabas(ours), name=BY_HAND)]
    others += [libraries.kafka_streams() for each in contenders if each.name == KAFKA]
    with started(ours, 1, streams.BROKER_SETTINGS) as cluster:
        for work in streams.WORKS:
            if queries := _queries(ours, cluster, work):
                trials = [Trial(cluster, each, work.kind, streams.COMMIT_MS) for each in others]
                streams.compare_cpu(queries + trials, work, size, column)
    column(SQL_SERVER).update(_alone(ours))


def compare_with_streams(contenders: Sequence[Contender], results: Results, size: streams.Size) -> None:
    """Fills both tables from the same turns, so that they agree."""
    streams.compare(contenders, results, size, partial(_queries, contenders[0]))
    measured = results.figures[STREAMS_TABLE]
    queries = measured.pop(SQL_SERVER)
    results.figures[SQL_TABLE] = {SQL_SERVER: queries | _alone(contenders[0])}
    for name, source in ((BY_HAND, BARNABAS), (JAVA_STREAMS, JAVA_STREAMS)):
        for title, figure in measured.get(source, {}).items():
            if title in queries or UNSTEADY in title:
                results.column(SQL_TABLE, name)[title] = figure


def _queries(ours: Contender, cluster: Cluster, work: streams.Work) -> list[Trial]:
    if work.kind not in QUERIES:
        return []
    query = SqlTrial(cluster, server_of(ours), work.kind, streams.COMMIT_MS)
    query.settings["ksql.streams.statestore.cache.max.bytes"] = 48 << 20  # as the others have
    return [query]


def _alone(ours: Contender) -> Figures:
    with started(ours, 1, streams.BROKER_SETTINGS) as cluster, _serving(cluster, server_of(ours)) as trial:
        return _pull_queries(trial) | _idling(trial)


def idle_queries(contender: Contender) -> Figures:
    with started(contender, 1, streams.BROKER_SETTINGS) as cluster, _serving(cluster, server_of(contender)) as trial:
        return _idling(trial) | {"their broker: % of a core": cluster.idle_cpu(_IDLE_SECONDS)}


def server_of(contender: Contender) -> Library:
    return Library(SQL_SERVER, (contender.run[0], "sql", "server"), contender.environment)


@contextmanager
def _serving(cluster: Cluster, server: Library) -> Iterator[SqlTrial]:
    with SqlTrial(cluster, server, "totals", streams.DEFAULT_COMMIT_MS) as trial:
        trial.start()
        trial.send(orders.one_each(_USERS))
        trial.catch_up()
        yield trial


def _pull_queries(trial: SqlTrial) -> Figures:
    def info(_: str) -> None:
        trial.ask("/info")

    def pull(key: str) -> None:
        if key not in trial.ask("/query-stream", sql=f"SELECT * FROM out WHERE k = '{key}';"):
            raise ClientFailure(f"a pull query has not found {key}")

    def for_each_user(request: Callable[[str], None]) -> tuple[float, list[float]]:
        for user in _USERS:
            request(orders.key_of(user).decode())
        return len(_USERS), []

    costs = [(each, measure(trial, partial(for_each_user, each)).cost) for each in turns.rounds([info, pull])]
    of_info, of_pull = (statistics.median(cost for whose, cost in costs if whose is each) for each in (info, pull))
    return {"a pull query by key: CPU, µs": of_pull * 1e6, "the same ÷ a request for `/info`": of_pull / of_info}


def _idling(trial: SqlTrial) -> Figures:
    for number, kind in zip(range(1, _QUERIES), itertools.cycle(QUERIES)):
        trial.add_query(kind, f"out{number}")
        trial.catch_up()
    time.sleep(_IDLE_SECONDS)
    before = trial.cpu_seconds()
    time.sleep(_IDLE_SECONDS)
    return {
        f"{_QUERIES} idle queries: memory, MB": rss_of(trial.processes[0].pid),
        f"{_QUERIES} idle queries: % of a core": (trial.cpu_seconds() - before) / _IDLE_SECONDS * 100,
    }
