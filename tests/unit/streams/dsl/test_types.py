"""Types flow through a chain of steps, so that type checkers find a wrong field."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[4]
PROGRAM = """
from dataclasses import dataclass
from typing import Any, assert_type

from barnabas.streams import App, KeyValueStore, Processor, Record, Stream, Table, Windowed, tumbling

@dataclass
class Order:
    amount: int

@dataclass
class User:
    country: str

@dataclass
class Sale:
    country: str
    amount: int

async def look_up(order: Order) -> User:
    return User("de")

class Total(Processor[str, Order, str, int]):
    totals = KeyValueStore("totals", key=str, value=int)

    def process(self, record: Record[str, Order]) -> None:
        self.forward(record.key, (self.totals.get(record.key) or 0) + record.value.amount)
        self.totals.put(record.key, record.value)  # wrong
        self.forward(record.key, "text")  # wrong

app = App("shop", "127.0.0.1:9092")
orders = app.stream("orders", key=str, value=Order)
users = app.table("users", key=str, value=User)
sales = orders.filter(lambda order: order.amount > 0).join(users, lambda order, user: Sale(user.country, order.amount))
windows = sales.group_by(lambda sale: sale.country).window(tumbling(60, grace=5))
spent = windows.sum(lambda sale: sale.amount, name="spent")

assert_type(spent.final(), Stream[Windowed[str], int])
assert_type(app.stream("plain"), Stream[str, Any])
assert_type(orders.map_async(look_up), Stream[str, User])
assert_type(orders.with_key.map_items(lambda user, order: (order.amount, user)), Stream[int, str])
assert_type(users.group_by(lambda user: user.country).count(), Table[str, int])
names = app.global_table("names", key=int, value=str)
assert_type(orders.join(names, lambda order, name: name, on=lambda order: order.amount), Stream[str, str])
assert_type(orders.left_join(sales, lambda order, sale: sale, within=5), Stream[str, Sale | None])
assert_type(users.join(users, lambda user, other: other, on=lambda user: user.country), Table[str, User])
assert_type(orders.process(Total), Stream[str, int])

orders.filter(lambda order: order.amont > 0)  # wrong
orders.with_key.filter(lambda user, order: user.amount > 0)  # wrong
orders.join(users, lambda order, user: user.county)  # wrong
orders.rekey(lambda order: order.amount).join(users, lambda order, user: 0)  # wrong
orders.left_join(users, lambda order, user: user.country)  # wrong
orders.join(sales, lambda order, sale: sale.country)  # wrong
users.outer_join(users, lambda user, other: user.country)  # wrong
sales.process(Total)  # wrong
orders.flat_map(lambda order: [order]).map(lambda order: order.country)  # wrong
orders.branch(lambda order: True)[0].map(lambda order: order.country)  # wrong
sales.group_by(lambda sale: sale.land)  # wrong
windows.sum(lambda sale: sale.country)  # wrong
spent.final().with_key.map(lambda window, total: window.key.amount)  # wrong
spent.final().map(lambda total: total.amount)  # wrong
users.map(lambda user: user.country).filter(lambda country: country.amount)  # wrong
users.to_stream().map(lambda user: user.country)  # wrong
orders.group_by_key().count().final()  # wrong
app.stream("more", value=Order, timestamp=lambda order: order.at)  # wrong
"""


@pytest.mark.costly
@pytest.mark.turns("checker")
@pytest.mark.long
@pytest.mark.parametrize("checker", ["mypy", "pyright"])
def test_a_checker_reports_each_mistake_and_nothing_else(checker, tmp_path, monkeypatch):
    monkeypatch.setenv("PYRIGHT_PYTHON_IGNORE_WARNINGS", "1")  # or it looks for a newer version
    (tmp_path / "program.py").write_text(PROGRAM)
    options = {"mypy": ["--follow-imports=silent", "--cache-dir", tmp_path / "cache"], "pyright": []}[checker]
    command = [sys.executable, "-m", checker, *options, tmp_path / "program.py"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    reported = {int(line) for line in re.findall(r"program\.py:(\d+)\S* (?:- )?error", done.stdout)}
    wrong = {number for number, line in enumerate(PROGRAM.splitlines(), 1) if line.endswith("# wrong")}
    assert reported == wrong, done.stdout + done.stderr
