"""An SQL server that runs the applications of `bench.streams` as persistent queries."""

from __future__ import annotations

import contextlib
from typing import Any, Final

import httpx

from barnabas.testing.ports import claimed
from bench.servers.cluster import HOST, Cluster
from bench.streams.libraries import Library
from bench.streams.trial import Trial
from bench.workloads import topics
from bench.workloads.clients import ClientFailure

_ORDERS: Final = (
    "CREATE STREAM orders (k VARCHAR KEY, id BIGINT, user VARCHAR, amount INT, country VARCHAR, item VARCHAR, "
    "price DOUBLE, status VARCHAR, ts BIGINT, note VARCHAR)"
)
_USERS: Final = "CREATE TABLE users (k VARCHAR PRIMARY KEY, name VARCHAR, country VARCHAR)"
QUERIES: Final = {
    "filter": (
        "STREAM",
        "SELECT k, id `id`, user `user`, amount * price `total`, UCASE(country) `country` FROM orders "
        "WHERE amount >= 500",
    ),
    "join": (
        "STREAM",
        "SELECT o.k, id `id`, name `user`, amount * price `total`, u.country `country` "
        "FROM orders o JOIN users u ON o.k = u.k",
    ),
    "per-commit": (
        "TABLE",
        "SELECT k, WINDOWSTART `start`, WINDOWEND `end`, SUM(amount) `value` FROM orders "
        "WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS) GROUP BY k",
    ),
    "totals": ("TABLE", "SELECT k, COUNT(*) orders, SUM(amount) total, MAX(amount) most FROM orders GROUP BY k"),
}
"""By the kind of application. The quoted names give the fields that the other libraries write."""
_WINDOW_BYTES: Final = 8


class SqlTrial(Trial):
    """Its query fills the stream or table `out`."""

    def __init__(self, cluster: Cluster, library: Library, kind: str, commit_ms: int) -> None:
        super().__init__(cluster, library, kind, commit_ms)
        self.settings: dict[str, object] = {}

    def start(self) -> None:
        url = f"http://{HOST}:{self._stack.enter_context(claimed(1, 0))}"
        self.settings |= {
            "bootstrap.servers": self.cluster.bootstrap,
            "listeners": url,
            "ksql.service.id": f"{self.name}-",
            "ksql.streams.state.dir": self._folder / "state",
            "ksql.streams.commit.interval.ms": self._commit_ms,
            "ksql.streams.auto.offset.reset": "earliest",
        }
        file = self._folder / "sql.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in self.settings.items()))
        self._spawn([*self.library.run, "--config", str(file)])
        self._http = self._stack.enter_context(httpx.Client(base_url=url, timeout=topics.TIMEOUT, trust_env=False))
        self._wait(self._is_healthy, "to start")
        for declaration, topic in ((_ORDERS, "orders"), (_USERS, "users")):
            self.ask("/ksql", ksql=f"{declaration} WITH (kafka_topic='{self.name}-{topic}', value_format='JSON');")
        self.add_query(self._kind, "out")

    def add_query(self, kind: str, name: str) -> None:
        """From now on, `catch_up` waits for this query."""
        result, select = self._statement(kind)
        before = self._groups()
        self.ask("/ksql", ksql=f"CREATE {result} {name} WITH (kafka_topic='{self.name}-{name}') AS {select};")
        self._wait(lambda: bool(self._groups() - before), "to start its query")
        (group,) = self._groups() - before
        self._watch(group)

    def _statement(self, kind: str) -> tuple[str, str]:
        """STREAM or TABLE, and the query."""
        return QUERIES[kind]

    def ask(self, path: str, **body: Any) -> str:
        answer = self._http.post(path, json=body) if body else self._http.get(path)
        if answer.is_error:
            raise ClientFailure(f"the SQL server has refused {path} {body}: {answer.text}")
        return answer.text

    def _is_healthy(self) -> bool:
        with contextlib.suppress(httpx.ConnectError):
            return self._http.get("/healthcheck").is_success
        return False

    def _groups(self) -> set[str]:
        listed = self._admin.list_consumer_groups().result(topics.TIMEOUT).valid
        return {each.group_id for each in listed if f"{self.name}-query_" in each.group_id}

    def _sums(self) -> tuple[dict[Any, int], dict[Any, int]]:
        """SQL appends the window's start to each key."""
        found, expected = super()._sums()
        return {(key[:-_WINDOW_BYTES], start): total for (key, start), total in found.items()}, expected
