"""What the values of logical types mean."""

from decimal import Decimal

import pytest

from barnabas.connect import DataError, Schema
from barnabas.connect.data.logical import logical_type, meaning
from barnabas.schemas.times import DAY, Temporal
from tests.unit.schemas.parties import Parties


@pytest.mark.parametrize(
    ("base", "name", "value", "text"),
    [
        ("int32", "Date", 20101, "2025-01-13"),
        ("int32", "Date", -719_163, "0000-12-31"),
        ("int32", "Date", -2_147_472_691, "-infinity"),
        ("string", "IsoDate", "+5877611-06-21Z", "infinity"),
        ("string", "IsoDate", "+12000-02-29Z", "+12000-02-29"),
        ("int64", "MicroTime", 86_400_000_000, "24:00:00"),
        ("int64", "NanoTimestamp", -1, "1969-12-31T23:59:59.999999999"),
        ("int64", "MicroTimestamp", 2**63 - 1, "infinity"),
        ("string", "ZonedTimestamp", "2025-01-13T01:00:00.120+05:30", "2025-01-12T19:30:00.12Z"),
        ("string", "ZonedTime", "10:00-01", "10:00:00-01:00"),
        ("int64", "MicroDuration", -1, "PT-0.000001S"),
        ("string", "Interval", "P1Y2M-3DT-4H0M-0.5S", "P14M-3DT-4H-0.5S"),
    ],
)
def test_times(base, name, value, text):
    assert meaning(Schema(base, name=f"io.debezium.time.{name}"), value).text() == text


def test_bits_and_decimals():
    assert meaning(Schema("bytes", name="io.debezium.data.Bits", parameters={"length": "10"}), b"\2\1") == "0100000010"
    number = Schema("struct", name="io.debezium.data.VariableScaleDecimal")
    assert meaning(number, {"scale": 1, "value": b"\0\xc7"}) == Decimal("19.9")
    with pytest.raises(DataError):
        meaning(number, "19.9")


@pytest.mark.parametrize("value", [Temporal("instant", 1), Temporal("time", DAY), Temporal("date", -719_163 * DAY)])
def test_what_python_cannot_hold_is_refused(value):
    with pytest.raises(ValueError, match="the value is"):
        value.python()


def test_a_name_means_nothing_on_another_type_or_as_a_plain_title(url):
    assert logical_type(Schema("string", name="io.debezium.time.Date")) is None
    all = Parties(url, "JSON", {"type": "string", "title": "uuid"})
    assert logical_type(all.converter().decode(all.name, all.client()[0]("x"))[0]) is None
