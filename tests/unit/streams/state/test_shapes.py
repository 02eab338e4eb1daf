"""Which edits of a type fit stored data, and what happens to data that does not fit."""

from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from enum import Enum
from itertools import count
from typing import NamedTuple

import msgspec
import pydantic
import pytest

from barnabas.streams import App, TopologyError, tumbling
from barnabas.streams.serdes import JSON, PYTHON, PYTHON_KEY, Serde, json_of
from barnabas.streams.serdes.python import classes_named
from barnabas.streams.shapes.changes import conflicts, today
from barnabas.streams.shapes.ledger import Ledger, Shape
from barnabas.streams.shapes.outline import outline_of_class, outline_of_type
from barnabas.streams.state.backend import UnreadableState
from barnabas.streams.steps.joins.backlog import with_headers
from barnabas.streams.steps.tables import pairs_of


def data(*fields):
    return make_dataclass("Row", fields)


def struct(*fields):
    return msgspec.defstruct("Row", fields)


def model(*fields):
    return pydantic.create_model("Row", **{name: (*rest, ...)[:2] for name, *rest in fields})


def conflict(*kinds, side="value", is_declared=False):
    outline, name = (outline_of_type, "") if is_declared else (outline_of_class, "Row")
    *history, now = (Shape("store", side, outline(kind), name=name) for kind in kinds)
    return next((why for was in history for why in conflicts(was, now, history, is_followed=True)), "")


A, B, C = ("a", int), ("b", int, 0), ("c", int, 0)


@pytest.mark.parametrize("make", [data, struct, model])
@pytest.mark.parametrize(
    ("deployments", "why"),
    [
        ([[A], [A, B]], ""),
        ([[A, B], [A]], ""),
        ([[A], [("a", float | None)]], ""),
        ([[("a", list)], [("a", list[str])]], ""),
        ([[A, B], [A], [A, C]], ""),
        ([[A, B], [A, C]], "Row.b is gone and Row.c is new"),
        ([[A], [A, B], [A, ("b", int)]], "Row.b is new and has no default"),
        ([[A], [("a", Decimal)]], "Row.a is stored as int"),
        ([[A, B], [A], [A, ("b", str, "")]], "Row.b is stored as int"),
        ([[("a", list[int])], [("a", list[str])]], "Row.a[] is stored as int"),
    ],
)
def test_edits_of_a_class(make, deployments, why):
    assert conflict(*(make(*fields) for fields in deployments)).partition(",")[0] == why


def test_a_key_must_keep_its_bytes():
    assert conflict(data(A), data(A, B), side="key") == "Row.b is new"
    assert conflict(data(A, B), data(A), side="key") == "Row.b is gone"
    assert "another order" in conflict(data(B, C), data(C, B), side="key")
    assert "is now float" in conflict(NamedTuple("Row", [A]), NamedTuple("Row", [("a", float)]), side="key")


def test_an_enum_inside_declared_json_keeps_its_numbers():
    old, longer, shifted = (data(("steps", list[data(("at", Enum("At", it)))])) for it in ("A B", "A B C", "A C B"))
    assert not conflict(old, longer, is_declared=True)
    assert conflict(old, shifted, is_declared=True) == "the member B of steps.at is stored as 2, and is now 3"
    assert conflict(longer, old, is_declared=True) == "the member C of steps.at is stored as 3, and is now gone"


def test_a_table_cannot_show_what_it_has_not_kept():
    old, new = model(("home", model(A))), model(("home", model(A, B)))
    assert "without the topic's home.b" in conflict(old, new, side="part of a record", is_declared=True)
    assert "only some fields" in conflict(data(A), dict, side="part of a record", is_declared=True)
    assert "default 0" in conflict(data(B), data(("b", int, 1)), side="whole record", is_declared=True)


def test_a_renamed_class_is_named():
    was = Shape("store", "value", outline_of_class(data(A)), name="Vanished", module=__name__)
    assert "the class Vanished" in next(conflicts(was, today(was, []), [was], is_followed=False))


@dataclass(frozen=True)
class Price:
    cents: int
    currency: str = "EUR"


@pytest.mark.parametrize("serde", [PYTHON, json_of(Price)])
def test_each_migration_applies_once(serde):
    steps = [lambda old: old | {"cents": old["cents"] * 100}, lambda old: Price(old["cents"] + 1)]
    versions = [Ledger({"store": steps[:number]}).values("store", serde) for number in range(3)]
    stored = [it.encode(Price(2)) for it in versions]
    assert stored[0] == serde.encode(Price(2))
    assert versions[2].decode_all(stored) == [Price(201), Price(3), Price(2)]
    for older in versions[:2]:
        with pytest.raises(UnreadableState):
            older.decode(stored[2])


@pytest.mark.parametrize(("wrap", "rest"), [(pairs_of, None), (with_headers, ())])
def test_a_migration_reaches_values_that_wait(wrap, rest):
    ledger = Ledger({"store": [lambda old: {Price(it["cents"], "USD") for it in old}]})
    value, _ = ledger.values("store", wrap(PYTHON)).decode(wrap(PYTHON).encode(({Price(1)}, rest)))
    assert value == {Price(1, "USD")}
    assert [shape.name for shape in ledger.shapes.values()] == ["Price"]


@pytest.mark.parametrize("step", [lambda old: old, lambda old: None, lambda old: old["euros"]])
def test_a_faulty_migration_gives_no_value(step):
    with pytest.raises(UnreadableState, match="the state in store"):
        Ledger({"store": [step]}).values("store", PYTHON).decode(PYTHON.encode(Price(1)))


def test_migrations_must_be_a_list_for_a_known_store():
    with pytest.raises(TopologyError, match="must be a list"):
        App("shop", migrations={"seen": int})
    app = App("shop", migrations={"sen": [int]})
    app.stream("in").group_by_key().count(name="seen")
    with pytest.raises(TopologyError, match="only be for: seen"):
        app.topology()


ONE_WAY = Serde("one way", lambda _: b"?", int)


@pytest.mark.parametrize(
    "steps",
    [
        lambda stream: stream.group_by_key().aggregate(int, max, value=ONE_WAY),
        lambda stream: stream.group_by_key().window(tumbling(9)).aggregate(int, max, value=ONE_WAY),
        lambda stream: stream.join(stream.map(int).to_table(value=ONE_WAY).map(str), max),
        lambda stream: stream.repartition(),
    ],
)
def test_no_policy_skips_a_record_because_of_unreadable_state(steps):
    app = App("shop", on_error="skip", on_undecodable="skip")
    steps(app.stream("in", value=ONE_WAY))

    def send_twice():
        with app.test() as t:
            for _ in range(2):
                t.send("in", b"5", key="ada")
                t.commit()

    with pytest.raises(UnreadableState):
        send_twice()


def test_a_field_that_took_its_default_is_written():
    assert JSON.encode(json_of(Price).decode(b'{"cents":3}')) == JSON.encode(Price(3))
    read = json_of(struct(("prices", dict[str, list[Price | None]]))).decode(b'{"prices":{"a":[{"cents":3},null]}}')
    assert JSON.encode(read) == b'{"prices":{"a":[{"cents":3,"currency":"EUR"},null]}}'


@pytest.mark.parametrize("declare", [lambda kind: kind, json_of])
def test_a_key_from_inside_a_value_keeps_its_bytes(declare):
    app, key = App("shop"), make_dataclass("Key", [A, B], frozen=True)
    orders = app.stream("orders", value=data(("key", key))).rekey(lambda it: it.key)
    orders.join(app.table("names", key=declare(key), value=str), lambda _, name: name).to("out")
    with app.test() as t:
        t.send("names", "Ada", key=b'{"a":1}')
        t.send("orders", b'{"key":{"a":1}}')
        assert t.items("out") == [(key(1), "Ada")]
    assert app.topology().ledger.omissible_in_keys == {"Key.b"}


@pytest.mark.parametrize("name", ["Size", "Größe", "Long" * 20])
def test_classes_are_found_in_stored_bytes(name):
    value = [Price(Enum(name, "A", module="shop").A)]
    assert classes_named(bytes(8) + PYTHON.encode(value)) == {("Price", __name__), (name, "shop")}
    assert classes_named(PYTHON_KEY.encode(value)) == {("Price", ""), (name, "")}


def test_whole_records_would_lose_the_default_that_a_factory_drew():
    with pytest.raises(TopologyError, match="whole_records of rows needs"):
        App("shop").table("rows", value=data(("id", int, field(default_factory=count().__next__))), whole_records=True)


@pytest.mark.parametrize(
    "kinds",
    [
        [NamedTuple("Mean", [(name, int) for name in order]) for order in ("ns", "sn")],
        [pydantic.create_model("Sum", total=(int, pydantic.Field(0, alias=alias))) for alias in (None, "Total")],
    ],
)
def test_a_field_that_moves_in_the_json_is_a_conflict(kinds):
    was, now = (Shape("store", "value", outline_of_type(kind)) for kind in kinds)
    assert list(conflicts(was, now, [was], is_followed=False))
