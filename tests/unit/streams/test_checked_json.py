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


class Login(pydantic.BaseModel, extra="allow"):
    token: pydantic.SecretStr | None = None
    more: Any = None


class Vault(pydantic.BaseModel):
    pins: set[pydantic.SecretStr]


class Doubled(pydantic.BaseModel):
    count: Annotated[int, pydantic.AfterValidator(lambda count: count * 2)]


class Public(Login):
    card: Annotated[str, pydantic.PlainSerializer(lambda _: "*")] = ""
    pin: int = pydantic.Field(0, exclude=True)
    name: str = pydantic.Field("", validation_alias="Name")
    inner: Login | None = pydantic.Field(None, validation_alias="Inner")
    _cache: object = pydantic.PrivateAttr(default_factory=object)


class Report(Reading, Login):
    pass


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
        (dict, {"a": [2**70, nan]}, "^a.1: "),
        (list, [None, -inf], "^1: "),
        (Doubled, {"count": "many"}, "could not read"),
        (Report, Report(level=1, token="hunter2"), "^token: "),
        (Order, Order(more={1: 2}), "^more.1: "),
        (Public, Public(Inner=Login(token="hunter2")), "^inner.token: "),
        (Vault, Vault(pins={"1"}), "^pins: "),
        (int, 1.5, "could not read"),
    ],
)
def test_a_value_that_would_not_arrive_is_refused(kind, value, reason):
    with pytest.raises(ValueError, match=reason):
        json_of(kind).encode(value)


@pytest.mark.parametrize(
    ("kind", "value", "path"),
    [
        (Order, Gift(), "wish"),
        (Cents, Cents(1), "amount"),
        (Order, Order(more=date.min), "more"),
        (Order, Order(parts=[Order(more={"a": {1}})]), "parts.0.more.a"),
        (Order, Order(more=Order()), "more"),
        (Login, Login(token="hunter2"), "token"),
        (Login, Login(more=date.min), "more"),
        (Login, Login(extra=date.min), "extra"),
        (Public, Public(token="hunter2"), "token"),
        (list[Doubled], [Doubled(count=1)], "0.count"),
    ],
)
def test_what_the_class_would_change_is_refused(kind, value, path):
    keys = json_of(kind, is_key=True)
    for serde in (json_of(kind), keys, keys.for_store(is_key=True)):
        with pytest.raises(ValueError, match=f"^{path}: (it would be read back changed|a secret)"):
            serde.encode(value)


def test_a_key_of_another_type_can_be_looked_up_but_not_sent():
    keys = json_of(tuple[str, int], is_key=True)
    assert keys.for_store(is_key=True).encode(("a", None)) == b'["a",null]'
    with pytest.raises(ValueError, match="could not read"):
        keys.encode(("a", None))


def test_undeclared_json_writes_no_stars_for_a_secret():
    assert JSON.encode("*" * 10) == b'"**********"'
    with pytest.raises(ValueError, match=r"^0\.token: "):
        JSON.encode([Login(token="hunter2")])


def test_undeclared_json_refuses_nan():
    with pytest.raises(ValueError, match=r"^price: JSON cannot hold nan"):
        JSON.encode(Order(nan))


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Order, Order(3, [Order(1.5)], {"a": None})),
        (Order, Order(parts=(Order(),))),
        (Order, {"price": 1.5}),
        (Click, Click(sizes=(1,), body=msgspec.Raw(b"[2]"))),
        (Click, Click(seen_on="2020-01-01")),
        (tuple[Decimal, int], (Decimal("NaN"), 1)),
        (dict, {"a": date.min, "b": None, "c": 2**70}),
        (dict[str, list[str]], {1: {date.min}}),
    ],
)
def test_these_keep_their_bytes(kind, value):
    serde = json_of(kind)
    assert serde.encode(value) == serde.for_store(is_key=False).encode(value) == JSON.encode(value)


def test_a_model_chooses_its_own_json():
    assert json_of(Reading).encode(Reading(level=None)) == b'{"Level":null}'
    public = Public(card="4111", pin=1, Name="ada")
    assert json_of(Public).encode(public) == b'{"token":null,"more":null,"card":"*","name":"ada","inner":null}'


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


def test_a_test_cannot_send_stars_by_mistake():
    app = App("app")
    app.stream("in", value=Login).map(lambda login: login.token.get_secret_value()).to("out")
    with app.test() as t:
        with pytest.raises(ValueError, match="token: "):
            t.send("in", Login(token="hunter2"))
        t.send("in", {"token": "hunter2"})
        assert t.items("out") == [(None, "hunter2")]


def test_a_test_may_send_bad_input():
    app = App("app", on_undecodable="skip")
    app.stream("in", value=Order).to("out")
    with app.test() as t:
        t.send("in", {"price": "high"})
        assert t.items("out") == []
