"""Which edits of a table's functions are noticed."""

import os
import re
from dataclasses import dataclass, field
from decimal import Decimal
from functools import cache, partial
from itertools import count
from types import SimpleNamespace

import pytest

from barnabas.streams import App
from barnabas.streams.topology.filters import filters_by_result


@dataclass(slots=True)
class Rules:
    least: int
    host: int = field(default_factory=count().__next__)

    def __call__(self, row):
        return row > self.least


def enclosing(data):
    return lambda row: row in data or row > data.least


def circular(number):
    data = [number]
    data.append(data)
    return enclosing(data)


CONDITIONS = {
    "set": lambda n: enclosing({n}),
    "nested": lambda n: enclosing({"a": [Decimal(n)]}),
    "circle": circular,
    "attribute": lambda n: enclosing(SimpleNamespace(least=n)),
    "object": Rules,
    "method": lambda n: Rules(n).__call__,
    "pattern": lambda n: re.compile(str(n)).match,
    "partial": lambda n: partial(max, n),
    "cached": lambda n: cache(enclosing([n])),
    "global": lambda n: eval("lambda row: any(it in KINDS for it in row)", {"KINDS": [n]}),
    "environ": lambda _: lambda row: row > os.environ["LEAST"],
    "getenv": lambda _: lambda row: row > os.getenv("LEAST"),
}


def checksums(build):
    app = App("shop")
    build(app.table("in")).to("out")
    return filters_by_result(app.topology().nodes)


@pytest.mark.parametrize("kind", CONDITIONS)
def test_only_the_data_that_a_filter_reads_counts(kind, monkeypatch):
    def started(number, host):
        monkeypatch.setenv("LEAST", str(number))
        monkeypatch.setenv("HOST", host)
        return checksums(lambda table: table.filter(CONDITIONS[kind](number)))

    assert started(1, "a") == started(1, "b") != started(2, "b")


@pytest.mark.parametrize(
    ("build", "matters"),
    [
        (lambda function, table: table.map(function), False),
        (lambda function, table: table.map(function).filter(bool), True),
        (lambda function, table: table.map(function).group_by(str).count(), True),
        (lambda function, table: table.group_by(function).count(), True),
    ],
)
def test_other_functions_count_if_a_step_relies_on_their_earlier_answers(build, matters):
    assert (checksums(partial(build, Rules(1))) != checksums(partial(build, Rules(2)))) == matters
