"""Schemas that follow from dataclasses and TypedDicts, and values of these types in Avro and JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time
from decimal import Decimal
from enum import Enum, IntEnum
from typing import Annotated, Any, Literal, NewType, NotRequired, TypedDict
from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.formats import format_of, schema_of
from barnabas.client.schemas.schema import WithReferences
from barnabas.client.schemas.typed import Digits
from tests.support.registry.memory_registry import MemoryRegistry

Id = NewType("Id", int)


class Colour(Enum):
    RED = "red"
    BLUE = "blue"


class Size(IntEnum):
    SMALL = 1
    LARGE = 2


class Note(TypedDict):
    text: str
    by: NotRequired[str]


@dataclass
class Item:
    id: Id
    price: Annotated[Decimal, Digits(9, 2)]
    colour: Colour = Colour.RED


@dataclass
class Order:
    first: Item
    at: datetime
    day: date
    hour: time
    key: UUID
    data: bytes
    others: list[Item] = field(default_factory=list)
    by_name: dict[str, Item] = field(default_factory=dict)
    note: Note | None = None
    size: Size | None = Size.SMALL
    kind: Literal["retail", "trade"] = "retail"
    weights: Sequence[float] = ()
    attributes: Mapping[str, int] = field(default_factory=dict)
    is_paid: bool = False


@dataclass
class Tree:
    name: str
    children: list[Tree] = field(default_factory=list)


@dataclass
class Shipped:
    order: int


@dataclass
class Refunded:
    order: int
    why: str


@dataclass
class Event:
    what: Shipped | Refunded
    before: Shipped | None = None


def there_and_back(type: str, value: Any, hint: Any = None) -> Any:
    hint = hint or value.__class__
    format = format_of(WithReferences(schema_of(type, hint)), hint)
    return format.decode(format.encode(value))


items = st.builds(
    Item,
    st.integers(-(2**63), 2**63 - 1).map(Id),
    st.decimals(-9999999, 9999999, places=2),
    st.sampled_from(Colour),
)
orders = st.builds(
    Order,
    first=items,
    at=st.datetimes(datetime(1970, 1, 2), datetime(9999, 1, 1), timezones=st.just(UTC)),
    day=st.dates(),
    hour=st.times(),
    key=st.uuids(),
    data=st.binary(),
    others=st.lists(items, max_size=3),
    by_name=st.dictionaries(st.text(), items, max_size=3),
    note=st.none() | st.fixed_dictionaries({"text": st.text(), "by": st.text()}),
    size=st.none() | st.sampled_from(Size),
    kind=st.sampled_from(["retail", "trade"]),
    weights=st.lists(st.floats(allow_nan=False, allow_infinity=False)),
    attributes=st.dictionaries(st.text(), st.integers(-(2**63), 2**63 - 1)),
    is_paid=st.booleans(),
)


@pytest.mark.costly
@pytest.mark.long
@pytest.mark.parametrize("type", ["AVRO", "JSON"])
@given(order=orders)
def test_everything_comes_back(type: str, order: Order) -> None:
    assert there_and_back(type, order) == order


def test_a_type_may_contain_itself_in_avro() -> None:
    tree = Tree("a", [Tree("b"), Tree("c", [Tree("d")])])
    assert there_and_back("AVRO", tree) == tree
    with pytest.raises(ConfigurationError, match="Tree contains itself"):
        schema_of("JSON", Tree)


@pytest.mark.parametrize("type", ["AVRO", "JSON"])
def test_records_in_a_union_keep_their_type(type: str) -> None:
    for event in (Event(Shipped(1)), Event(Refunded(1, "late"), Shipped(2))):
        assert there_and_back(type, event) == event


def test_a_typed_dict_is_written_as_it_is() -> None:
    assert there_and_back("AVRO", {"text": "a"}, Note) == {"text": "a"}
    assert there_and_back("AVRO", {"text": "a", "by": None}, Note) == {"text": "a"}
    assert there_and_back("JSON", {"text": "a"}, Note) == {"text": "a"}


def test_avro_schemas() -> None:
    assert json.loads(schema_of("AVRO", Item).text) == {
        "name": "Item",
        "type": "record",
        "fields": [
            {"name": "id", "type": "long"},
            {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
            {
                "name": "colour",
                "type": {"name": "Colour", "type": "enum", "symbols": ["red", "blue"]},
                "default": "red",
            },
        ],
    }
    fields = {each["name"]: each for each in json.loads(schema_of("AVRO", Order).text)["fields"]}
    assert fields["others"] == {"name": "others", "type": {"type": "array", "items": "Item"}, "default": []}
    assert fields["note"]["type"][0] == "null"
    assert fields["size"]["type"][1] == "null"
    assert fields["size"]["default"] == "SMALL"


def test_json_schemas() -> None:
    assert json.loads(schema_of("JSON", Item).text) == {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "Item",
        "type": "object",
        "properties": {
            "id": {"type": "integer"},
            "price": {"type": "string", "format": "decimal"},
            "colour": {"title": "Colour", "enum": ["red", "blue"], "default": "red"},
        },
        "required": ["id", "price"],
        "additionalProperties": False,
    }


@pytest.mark.parametrize("type", ["AVRO", "JSON"])
async def test_a_dataclass_can_get_fields_with_defaults(type: str) -> None:
    @dataclass
    class Older:
        item: str

    @dataclass
    class Newer:
        item: str
        count: int = 1
        note: str | None = None

    older, newer = (schema_of(type, each) for each in (Older, Newer))
    registry = MemoryRegistry()
    for schema in (older, newer):
        text = schema.text.replace("Older", "Order").replace("Newer", "Order")
        await registry.register("orders-value", text, schemaType=type)
    written = format_of(WithReferences(older), Older).encode(Older("tea"))
    assert format_of(WithReferences(older), Newer).decode(written) == Newer("tea")
    written = format_of(WithReferences(newer), Newer).encode(Newer("tea", 2))
    assert format_of(WithReferences(newer), Older).decode(written) == Older("tea")


@dataclass
class Wrong:
    what: Any


@pytest.mark.parametrize(
    ("hint", "reason"),
    [(set, "set"), (object, "object"), (dict[int, str], "dict"), (complex, "complex"), (Decimal, "Digits")],
)
def test_types_that_no_schema_describes(hint: Any, reason: str) -> None:
    Wrong.__annotations__["what"] = hint
    with pytest.raises(ConfigurationError, match=reason):
        schema_of("AVRO", Wrong)
