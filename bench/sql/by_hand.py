"""The CPU of a query, as a multiple of that of the same topology written by hand in `barnabas.streams`.

python -m bench.sql.by_hand [BATCHES]

Both run as bare tasks, from bytes to bytes, in turns. A real application adds the same client to each, so its ratio is
nearer to 1. Each batch's results are compared.
"""

from __future__ import annotations

import gc
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import msgspec

from barnabas.client.columns import Columns
from barnabas.sql.catalog import Catalog, Change
from barnabas.sql.execution import build
from barnabas.sql.language.parser import parse
from barnabas.sql.planning import Facts, plan
from barnabas.streams import App, tumbling
from barnabas.streams.serdes import TEXT, window_keys
from barnabas.streams.steps.batch import RawColumns
from barnabas.streams.task.task import Task
from bench.streams.orders import BLOCK, key_of, random_blocks, user_of
from bench.streams.with_barnabas import Order, Sale, User

_USERS: Final = 1000
_BATCH: Final = 1000
_SOURCES: Final = (
    "CREATE STREAM orders (k VARCHAR KEY, id BIGINT, user VARCHAR, amount INT, country VARCHAR, item VARCHAR, "
    "price DOUBLE, status VARCHAR, ts BIGINT, note VARCHAR) WITH (kafka_topic='orders', value_format='JSON');",
    "CREATE TABLE users (k VARCHAR PRIMARY KEY, name VARCHAR, country VARCHAR) "
    "WITH (kafka_topic='users', value_format='JSON');",
)


class _Total(msgspec.Struct):
    total: int


class _Summary(msgspec.Struct):
    orders: int = 0
    total: int = 0
    most: int = 0

    def add(self, order: Order) -> _Summary:
        return _Summary(self.orders + 1, self.total + order.amount, max(self.most, order.amount))


def _filter(app: App) -> None:
    large = app.stream("orders", value=Order).filter(lambda order: order.amount >= 500)
    large.map(lambda order: Sale(order.id, order.user, order.amount * order.price, order.country.upper())).to("OUT")


def _join(app: App) -> None:
    orders, users = app.stream("orders", value=Order), app.table("users", value=User)
    orders.join(users, lambda it, user: Sale(it.id, user.name, it.amount * it.price, user.country)).to("OUT")


def _windowed_sum(app: App) -> None:
    sums = (
        app.stream("orders", value=Order).group_by_key().window(tumbling(60, grace=0)).sum(lambda order: order.amount)
    )
    sums.to_stream().map(lambda total: _Total(total or 0)).to("OUT", key=window_keys(TEXT, 60_000))


def _summary(app: App) -> None:
    app.stream("orders", value=Order).group_by_key().aggregate(_Summary, _Summary.add, value=_Summary).to("OUT")


_CASES: Final[dict[str, tuple[str, Callable[[App], None]]]] = {
    "filter and map": (
        "STREAM out AS SELECT k, id, user, amount * price AS total, UCASE(country) AS country FROM orders "
        "WHERE amount >= 500",
        _filter,
    ),
    "join with a table": (
        "STREAM out AS SELECT o.k, id, name AS user, amount * price AS total, u.country AS country "
        "FROM orders o JOIN users u ON o.k = u.k",
        _join,
    ),
    "windowed sum": (
        "TABLE out AS SELECT k, SUM(amount) AS total FROM orders "
        "WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS) GROUP BY k",
        _windowed_sum,
    ),
    "three aggregates": (
        "TABLE out AS SELECT k, COUNT(*) AS orders, SUM(amount) AS total, MAX(amount) AS most FROM orders GROUP BY k",
        _summary,
    ),
}


def _from_sql(statement: str, app: App) -> None:
    catalog = Catalog()
    for text in (*_SOURCES, f"CREATE {statement};"):
        change = plan(parse(text), catalog, Facts(assumes_topics=True))
        assert isinstance(change, Change)
        catalog = catalog.apply(change)
    (query,) = catalog.queries.values()
    build(query, app)


def _task(define: Callable[[App], None]) -> Task:
    app = App("bench")
    define(app)
    topology = app.topology()
    (part,) = topology.sub_topologies
    stores = {name: spec.open() for name, spec in topology.stores.items()}
    counts: defaultdict[str, int] = defaultdict(lambda: 1)
    task = Task(
        "bench",
        part,
        0,
        stores=stores,
        partition_counts=counts,
        committed={},
        policies=app.policies,
        max_idle=None,
        now=0,
    )
    if "users" in task.topics:
        users = [msgspec.json.encode(user_of(number)) for number in range(_USERS)]
        task.add(_records("users", 0, list(map(key_of, range(_USERS))), users))
        task.process(0)
    return task


def _turn(task: Task, records: RawColumns) -> tuple[float, list[Any]]:
    """The CPU seconds for a batch, and its results."""
    began = time.process_time()
    task.add(records)
    task.process(0)
    outputs = task.ready().outputs
    seconds = time.process_time() - began
    pairs = (pair for output in outputs for pair in zip(output.keys, output.values, strict=True))
    return seconds, [(key, *msgspec.json.decode(value or b"{}").values()) for key, value in pairs]


def _records(topic: str, first: int, keys: list[Any], values: list[Any]) -> RawColumns:
    offsets = list(range(first, first + len(keys)))
    return Columns(topic, 0, offsets, offsets, keys, values, [()] * len(keys))


def main(turns: int = 300) -> None:
    block = random_blocks(_USERS)[0]
    keys, values = block.keys, block.values
    gc.freeze()  # neither side should pay for the collector's visits to the input
    for name, (statement, by_hand) in _CASES.items():
        query, topology, times = _task(partial(_from_sql, statement)), _task(by_hand), []
        for first in range(0, turns * _BATCH, _BATCH):
            part = slice(first % BLOCK, first % BLOCK + _BATCH)
            records = _records("orders", first, keys[part], values[part])
            (in_sql, results), (in_python, expected) = _turn(query, records), _turn(topology, records)
            if not results or results != expected:
                raise SystemExit(f"{name}: the query and the topology give different results")
            times.append((in_sql, in_python))
        sql, hand = (sum(column) / turns / _BATCH * 1e6 for column in zip(*times, strict=True))
        print(f"{name}: SQL {sql:.2f} µs a record, by hand {hand:.2f} µs, ratio {sql / hand:.2f}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
