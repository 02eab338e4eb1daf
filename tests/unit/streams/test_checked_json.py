"""What JSON of a declared type refuses to write, and what it must go on writing."""

from dataclasses import dataclass, field
from datetime import date
from decimal import Decimal
from math import inf, nan
from typing import Annotated, Any, Literal, TypedDict

import msgspec
import pydantic
import pytest

from barnabas.streams import App, StepFailed
from barnabas.streams.serdes import JSON, json_of


@dataclass
class Order:
    price: float | None = None
    parts: "list[Order]" = field(default_factory=list)
    more: Any = None


@dataclass
class Gift(Order):
    wish: str = "joy"


@dataclass
class Cents:
    amount: int

    def __post_init__(self):
        self.amount *= 100


class Click(msgspec.Struct, tag=True, rename="camel", omit_defaults=True):
    seen_on: date | msgspec.UnsetType = msgspec.UNSET
    count: Annotated[int, msgspec.Meta(gt=0)] = 1
    sizes: list[int] = []
    body: msgspec.Raw = msgspec.Raw(b"1")


class Reading(pydantic.BaseModel):
    level: float | None = pydantic.Field(serialization_alias="Level")


class Keys(TypedDict):
    level: float | None


@pytest.mark.parametrize(
    ("kind", "value", "reason"),
    [
        (Order, Order(nan), "^price: JSON cannot hold nan"),
        (Order, Order(parts=[Order(-inf)]), "^parts.0.price: "),
        (Order, Order(more={"a": [nan]}), "^more.a.0: "),
        (Order, Order("3"), r"could not read it back.*\$.price"),
        (Click, Click(count=0), "count"),
        (Reading, Reading(level=nan), "^Level: "),
        (list[Reading], [Reading(level=nan)], "^0.Level: "),
        (Keys, {"level": nan}, "^level: "),
        (Keys, {"other": 1.0}, "level"),
        (tuple[int, float], (1, nan), "^1: "),
        (Literal[1], True, "could not read"),
        (float, inf, "cannot hold inf"),
        (int, 1.5, "could not read"),
    ],
)
def test_a_value_that_would_not_arrive_is_refused(kind, value, reason):
    with pytest.raises(ValueError, match=reason):
        json_of(kind).encode(value)


@pytest.mark.parametrize(
    ("kind", "value", "path"),
    [(Order, Gift(), "wish"), (Cents, Cents(1), "amount"), (Order, Order(more={1: 2}), "more.1")],
)
def test_a_store_also_refuses_what_its_class_would_change(kind, value, path):
    assert json_of(kind).encode(value) == JSON.encode(value)
    with pytest.raises(ValueError, match=f"^{path}: it would be read back changed"):
        json_of(kind).for_store(is_key=False).encode(value)


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Order, Order(3, [Order(1.5)], {"a": None})),
        (Order, Order(parts=(Order(),))),
        (Order, {"price": 1.5}),
        (Click, Click(sizes=(1,), body=msgspec.Raw(b"[2]"))),
        (Click, Click(seen_on="2020-01-01")),
        (tuple[Decimal, int], (Decimal("NaN"), 1)),
        (dict, {"a": nan}),
    ],
)
def test_these_keep_their_bytes(kind, value):
    serde = json_of(kind)
    assert serde.encode(value) == serde.for_store(is_key=False).encode(value) == JSON.encode(value)


def test_a_model_chooses_its_own_json():
    assert json_of(Reading).encode(Reading(level=None)) == b'{"Level":null}'


@pytest.mark.parametrize(
    "build",
    [
        lambda prices: prices.map(lambda text: Order(float(text))).to("out", value=Order),
        lambda prices: prices.group_by_key().aggregate(Order, lambda _, text: Order(float(text)), value=Order),
    ],
    ids=["topic", "state"],
)
def test_the_record_that_makes_a_nan_fails(build):
    app = App("app")
    build(app.stream("in", value=str))
    with app.test() as t:
        t.send("in", "1.5", key="tea")
        with pytest.raises(StepFailed, match="price: JSON cannot hold nan"):
            t.send("in", "nan", key="tea")


def test_a_test_may_send_bad_input():
    app = App("app", on_undecodable="skip")
    app.stream("in", value=Order).to("out")
    with app.test() as t:
        t.send("in", {"price": "high"})
        assert t.items("out") == []
