"""The measured applications. Each reads NAME-orders, and writes NAME-out.

python -m bench.streams.with_barnabas filter|join|per-commit|final NAME BOOTSTRAP STATE_DIR COMMIT_MS
"""

from __future__ import annotations

import os
import sys

import msgspec

from barnabas.streams import App, tumbling


class Order(msgspec.Struct):
    id: int
    user: str
    amount: int
    country: str
    item: str
    price: float
    status: str
    ts: int
    note: str


class User(msgspec.Struct):
    name: str
    country: str


class Sale(msgspec.Struct, frozen=True):
    id: int
    user: str
    total: float
    country: str


class Sum(msgspec.Struct):
    start: int
    end: int
    value: int | None


def main(kind: str, name: str, bootstrap: str, state_dir: str, commit_ms: str) -> None:
    app = App(name, bootstrap, state_dir=state_dir, commit_interval=int(commit_ms) / 1000)
    orders, out = app.stream(f"{name}-orders", key=str, value=Order), f"{name}-out"
    if os.environ.get("MOVED"):
        orders = orders.repartition(name="moved")
    if kind == "filter":
        large = orders.filter(lambda order: order.amount >= 500)
        large.map(lambda order: Sale(order.id, order.user, order.amount * order.price, order.country.upper())).to(out)
    elif kind == "join":
        users = app.table(f"{name}-users", key=str, value=User)
        sales = orders.join(users, lambda it, user: Sale(it.id, user.name, it.amount * it.price, user.country))
        sales.to(out)
    else:
        sums = orders.group_by_key().window(tumbling(60, grace=0)).sum(lambda order: order.amount, name="sums")
        results = sums.final() if kind == "final" else sums.per_commit()
        results.with_key.map_items(lambda at, total: (at.key, Sum(at.start, at.end, total))).to(out)
    app.run()


if __name__ == "__main__":
    main(*sys.argv[1:])
