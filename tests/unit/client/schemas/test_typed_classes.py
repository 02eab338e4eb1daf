"""What each library's classes add to plain fields, and what a refusal says."""

import json
import math
import subprocess
import sys
from dataclasses import InitVar, dataclass, field, make_dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, TypedDict, TypeVar
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.formats import format_of, schema_of
from barnabas.client.schemas.schema import Schema, WithReferences
from tests.support.client.random_classes import EAST, Colour, Size

T = TypeVar("T")
FORMATS = pytest.mark.parametrize("format", ["AVRO", "JSON"])


def again(format, value, schema=None):
    codec = format_of(WithReferences(schema or schema_of(format, type(value))), type(value))
    return codec.decode(codec.encode(value))


def holder(hint, **options):
    return make_dataclass("Holder", [("it", hint, field(**options))])


def record_of(**types):
    fields = [{"name": name, "type": each} for name, each in types.items()]
    return Schema(json.dumps({"type": "record", "name": "Any", "fields": fields}))


class Page(pydantic.BaseModel, Generic[T]):
    items: list[T]


class Account(pydantic.BaseModel, use_enum_values=True, extra="allow"):
    name: str = pydantic.Field(alias="userName", min_length=1)
    balance: Decimal | None = pydantic.Field(Decimal("1.50"), max_digits=5, decimal_places=2)
    opened: pydantic.AwareDatetime = pydantic.Field(default_factory=lambda: datetime.now(UTC))
    local: pydantic.NaiveDatetime = datetime(2020, 1, 1)
    home: pydantic.HttpUrl | None = None
    colour: Colour = pydantic.Field(Colour.RED, validate_default=True)
    page: Page[int] = Page(items=[1])
    password: str = pydantic.Field("", exclude=True)


@pydantic.dataclasses.dataclass
class Checked:
    count: pydantic.PositiveInt = pydantic.Field(1)


@pydantic.dataclasses.dataclass
class Aliased:
    count: int = pydantic.Field(1, alias="Count")
    pin: int = pydantic.Field(0, exclude=True)


class OwnInit(pydantic.BaseModel):
    counts: dict[pydantic.StrictStr, int] = pydantic.Field({}, alias="Counts")

    def __init__(self, **fields):
        super().__init__(**fields)


class Card(pydantic.BaseModel, strict=True):
    number: str = ""
    codes: list[Annotated[str, pydantic.PlainSerializer(lambda _: "*", when_used="json")]] = []
    owner: str = pydantic.Field("", alias="Owner", exclude_if=lambda owner: owner != "shop")
    until: Annotated[date, pydantic.PlainSerializer(date.isoformat)] = date.max
    chip: bytes = b"\xff"

    @pydantic.field_serializer("number")
    def last_digits(self, number):
        return number[-4:]


class Sealed(pydantic.BaseModel):
    pin: Annotated[
        str,
        pydantic.PlainSerializer(lambda pin: pin and f"#{pin[::-1]}"),
        pydantic.AfterValidator(lambda pin: pin[:0:-1] if pin.startswith("#") else pin),
    ] = ""
    at: Annotated[datetime, pydantic.PlainSerializer(datetime.isoformat)] = datetime.fromisoformat("2020-01-01T00:00Z")


class Remark(TypedDict, total=False):
    note: str


@pydantic.dataclasses.dataclass
class Hidden:
    pin: int = 0

    @pydantic.model_serializer
    def nothing(self):
        return {}


class Limited(msgspec.Struct):
    sizes: Annotated[list[Annotated[int, msgspec.Meta(gt=0)] | None], msgspec.Meta(max_length=2)]


class Click(msgspec.Struct, rename="camel", kw_only=True, frozen=True):
    seen_at: Annotated[datetime, msgspec.Meta(tz=False)]
    size: Size = Size.SMALL
    colour: Literal[Colour.RED] = Colour.RED


@dataclass
class Visit:
    at: datetime
    day: date = field(init=False)
    cache: object = field(init=False, compare=False, default_factory=object)

    def __post_init__(self):
        self.day = self.at.date()


@dataclass
class Salted:
    salt: InitVar[int]


@dataclass(init=False)
class Cents:
    amount: int

    def __init__(self, amount):
        self.amount = amount * 100


@FORMATS
@pytest.mark.parametrize(
    "value",
    [
        Account(userName="ada", home="https://shop.example/a", colour="blue"),
        Checked(2),
        Card(number="1111", Owner="shop"),
        Hidden(),
        Sealed(),
        Limited([1, None]),
        Aliased(Count=2),
        OwnInit(Counts={"tea": 2}),
        Click(seen_at=datetime(2020, 1, 1)),
        Visit(datetime(2020, 1, 1, 12, tzinfo=EAST)),
    ],
)
def test_these_arrive_equal(format, value):
    assert again(format, value) == value


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        (Account(userName="ada", more=1), "^more: it would arrive changed"),
        (Account(userName="ada", password="hunter2"), "^password: (?!.*hunter2)"),
        (Account.model_construct(name=""), "(?s)could not make it again.*at least 1"),
        (Visit(datetime(2020, 1, 1, tzinfo=EAST)), "^day: .*init=False"),
        (Card(number="41111111"), "^number: .*serializer"),
        (Page[Card](items=[Card(codes=["123"])]), "^items.codes.0: "),
        (Sealed(pin="1234"), "^pin: it would be sent in clear"),
        (holder(Remark)({"an_aside": "x"}), "^it.an_aside: .*no such key"),
        (Card(Owner="ada"), "^owner: "),
        (holder(Hidden)(Hidden(1)), "^it.pin: "),
        (Aliased(pin=1), "^pin: "),
        (Limited([0]), "^sizes: .*>= 1"),
        (Limited([1, 2, 3]), "^sizes: .*length <= 2"),
        (Salted(1), "could not make it again.*salt"),
        (Cents(1), "^amount: "),
        (holder(datetime)(datetime(2020, 1, 1)), "^it: .*has no time zone"),
        (holder(Cents)(Salted(1)), "^it: it is a Salted, not a Cents"),
    ],
)
def test_a_refusal_names_the_field_and_the_reason(value, reason):
    with pytest.raises(ValueError, match=reason):
        again("AVRO", value)


@pytest.mark.parametrize("value", [(1,), {1: 2}, [{"a": (1,)}]])
def test_any_takes_only_what_json_gives_back(value):
    with pytest.raises(ValueError, match="would"):
        again("JSON", holder(Any)(value))


def test_values_that_python_never_finds_equal_are_sent():
    kind = make_dataclass("Reading", [("at", datetime), ("it", Decimal)], eq=False)
    repeated = datetime(2025, 10, 26, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
    read = again("JSON", kind(repeated, Decimal("NaN")))
    assert (read.at.timestamp(), read.it.is_nan()) == (repeated.timestamp(), True)
    assert math.isnan(again("AVRO", Page[float](items=[math.nan])).items[0])


def test_the_schema_uses_aliases_and_lacks_excluded_fields():
    names = {name for kind in (Account, Click) for name in json.loads(schema_of("JSON", kind).text)["properties"]}
    assert names & {"userName", "seenAt", "password"} == {"userName", "seenAt"}


@FORMATS
@pytest.mark.parametrize(("hint", "factory"), [(UUID, uuid4), (str, lambda: uuid4().hex), (date, date.today)])
def test_a_default_that_varies_is_not_in_the_schema(format, hint, factory):
    assert "default" not in schema_of(format, holder(hint, default_factory=factory)).text


@pytest.mark.parametrize(
    ("value", "schema"),
    [
        (holder(int)(5), record_of(it={"type": "long", "logicalType": "timestamp-millis"})),
        (holder(str)(str(UUID(int=1))), record_of(it=["null", {"type": "string", "logicalType": "uuid"}])),
        (holder(str)(None), record_of(it=["null", "string"])),
        (holder(int, default=3)(), record_of()),
    ],
)
def test_a_schema_of_the_users_takes_what_it_can_give_back(value, schema):
    assert again("AVRO", value, schema) == value


@pytest.mark.parametrize("make", [make_dataclass, lambda name, fields: pydantic.create_model(name, **dict(fields))])
def test_a_schema_of_the_users_sets_the_precision(make, caplog):
    kind, at = make("Reading", [("at", datetime), ("it", float)]), datetime(2020, 1, 1, tzinfo=UTC)
    schema = record_of(at={"type": "long", "logicalType": "timestamp-millis"}, it="float")
    assert again("AVRO", kind(at=at.replace(microsecond=7), it=1 + 1e-12), schema) == kind(at=at, it=1.0)
    assert caplog.text.count("rounds") == 1


def test_the_precision_also_holds_where_the_bytes_are_read_back():
    class Opened(TypedDict):
        at: datetime
        load: float

    kind, at = holder(Opened | Checked), datetime(2020, 1, 1, tzinfo=UTC)
    schema = Schema(schema_of("AVRO", kind).text.replace("micros", "millis").replace("double", "float"))
    assert again("AVRO", kind({"at": at.replace(microsecond=7), "load": 1 + 1e-12}), schema).it == {"at": at, "load": 1}


def test_a_typed_dict_of_another_version_can_be_sent_on():
    class Sale(TypedDict):
        item: str
        note: str | None

    theirs = WithReferences(record_of(item="string", added="long"))
    read = format_of(theirs, Sale).decode(format_of(theirs).encode({"item": "tea", "added": 1}))
    assert again("AVRO", holder(Sale)(read)).it == {"item": "tea", "note": None}
    assert again("AVRO", holder(Sale | dict[str, str])({"item": "a", "b": "c"})).it == {"item": "a", "b": "c"}


def test_a_misspelt_key_is_refused_unless_a_writer_has_it():
    class Sale(TypedDict, total=False):
        coupon: str

    with pytest.raises(ValueError, match=r"^it.cuopon: .*'coupon'"):
        again("AVRO", holder(Sale)({"cuopon": "tea"}))
    theirs = WithReferences(record_of(coupons="long"))
    read = format_of(theirs, Sale).decode(format_of(theirs).encode({"coupons": 1}))
    assert again("AVRO", holder(Sale)(read)).it == {}


def test_a_generic_model_has_a_valid_name():
    assert json.loads(schema_of("AVRO", Page[Literal["a.b"]]).text)["name"].isidentifier()


@pytest.mark.parametrize(
    "hint",
    [
        pydantic.SecretStr,
        pydantic.RootModel[int],
        int | msgspec.UnsetType,
        pydantic.create_model("Twice", a=(int, pydantic.Field(serialization_alias="b")), b=int),
    ],
)
def test_types_without_a_schema_are_refused_at_once(hint):
    with pytest.raises(ConfigurationError):
        schema_of("JSON", holder(hint))


def test_text_for_a_uuid_must_be_one():
    with pytest.raises(ValueError, match="not a valid uuid"):
        again("AVRO", holder(str)("tea"), record_of(it={"type": "string", "logicalType": "uuid"}))


def test_a_record_is_read_after_its_field_has_become_a_union():
    old, new = holder(Checked), holder(Click | Checked)
    written = WithReferences(schema_of("AVRO", old))
    assert format_of(written, new).decode(format_of(written, old).encode(old(Checked(2)))) == new(Checked(2))


def test_protobuf_takes_only_messages():
    with pytest.raises(ConfigurationError, match="use Avro or JSON"):
        schema_of("PROTOBUF", Account)


FROZEN = """
from __future__ import annotations
import dataclasses, freezegun, sys
from datetime import UTC, date, datetime

@dataclasses.dataclass
class Visit:
    at: datetime
    day: date

def check():
    from barnabas.client.schemas.formats import WithReferences, format_of, schema_of
    from barnabas.streams.serdes import PYTHON, json_of

    value = Visit(datetime.now(UTC), date.today())
    formats = [format_of(WithReferences(schema_of(name, Visit)), Visit) for name in ("AVRO", "JSON")]
    for each in (*formats, PYTHON, json_of(Visit)):
        assert each.decode(each.encode(value)) == value

for _ in range(2):
    with freezegun.freeze_time("2020-01-01 12:00"):
        check()
    check()
assert "pydantic" not in sys.modules
"""


@pytest.mark.long
def test_dataclasses_work_under_freezegun_and_import_no_pydantic():
    subprocess.run([sys.executable, "-c", FROZEN], check=True)
