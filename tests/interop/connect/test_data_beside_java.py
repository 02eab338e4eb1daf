"""Java's converters and transforms, in one JVM, make the same bytes of the same records as ours."""

import json
import random
import subprocess
from base64 import b64decode
from decimal import Decimal
from pathlib import Path

import msgspec
import pytest

from barnabas.connect import DataError, Schema
from barnabas.connect.data.text import nearest_float32
from tests.support.connect import java_worker
from tests.support.connect.samples import ADDRESS, ENVELOPE, EVERY_TYPE, INT32, ORDER, STRING, entry_of, event, plugin
from tests.support.connect.transform_cases import ADA, CASES, FILL_NULL, NOON

pytestmark = pytest.mark.costly

EXACT = plugin("JsonConverter", {"replace.null.with.default": False})
HEADERS = plugin("SimpleHeaderConverter")
_draws = random.Random(1)
# Before Java 19, some floats above 2**24 and doubles above 2**53 get a digit more than they need.
DOUBLES = [0.0, 1.0, 1e7, 9999999.0, 0.001, 0.00099, 1e-300, *(_draws.uniform(-1, 1) * 10**n for n in range(-20, 15))]
FLOATS = [nearest_float32(_draws.uniform(-1, 1) * 10**n) for n in range(-20, 8)]
DECIMALS = [Decimal(text) for text in ("0.00", "1.27", "1.28", "-1.28", "-1.29", "123456789012345678901234567890.12")]
WITH_DEFAULTS = Schema.struct(
    {
        "price": Schema.decimal(1, optional=True, default=Decimal("1.5"), doc="In €"),
        "at": Schema.timestamp(optional=True, default=NOON),
        "tags": Schema.array(STRING, optional=True, default=["a"]),
    }
)
VALUES = [
    (EVERY_TYPE, ORDER),
    (ENVELOPE, event("u", ADA, ADA)),
    (WITH_DEFAULTS, {}),
    (Schema.array(Schema("float64")), DOUBLES),
    (Schema.array(Schema("float32")), FLOATS),
    (Schema.array(Schema.decimal(2)), DECIMALS),
    (Schema.map(INT32, ADDRESS), {1: ORDER["home"]}),
    (STRING, "".join(map(chr, [*range(0x100), 0x2028, 0xFFFF, 0x10000, 0x10FFFF]))),
    (Schema("string", optional=True), None),
    (None, {"a": [1, 2.5, 1e21, None, "x", {"b": True}]}),
]
CONVERSIONS = [
    *(
        ("JsonConverter", config | FILL_NULL, *typed)
        for config in ({}, {"schemas.enable": "false", "decimal.format": "numeric"})
        for typed in VALUES
    ),
    ("StringConverter", {}, ENVELOPE, event("c", after=ADA)),
    ("StringConverter", {}, None, {"a": [1, 1e21, True, None]}),
    ("StringConverter", {"converter.encoding": "ISO-8859-1"}, STRING, "Zoë"),
    ("SimpleHeaderConverter", {}, EVERY_TYPE, ORDER | {"day": NOON.date()}),
    ("ShortConverter", {}, Schema("int16"), -2),
    ("IntegerConverter", {}, INT32, -2),
    ("LongConverter", {}, Schema("int64"), -2),
    ("FloatConverter", {}, Schema("float32"), 0.1),
    ("DoubleConverter", {}, Schema("float64"), 0.1),
    ("BooleanConverter", {}, Schema("boolean"), True),
]
HEADER_TEXTS = [
    *(
        "",
        "word",
        "two words",
        "true",
        "-128",
        "128",
        "40000",
        "3000000000",
        "99999999999999999999",
        "1.0",
        "1.5",
        "1e3",
    ),
    *(
        "2026-01-31",
        "12:30:15.250Z",
        "2026-01-31T12:30:15.250Z",
        "[1, 300]",
        '["a","b"]',
        '{"a":1}',
        "[1,",
        "{a}",
        "1x",
    ),
]


def written(schema, value):
    return EXACT.encode("t", schema, value)


def question_of(case):
    given = case.given
    return {
        "transform": entry_of(case.transform).name,
        "config": case.config,
        **{name: getattr(given, name) for name in ("topic", "partition", "offset", "timestamp")},
        "key": written(given.key_schema, given.key),
        "value": written(given.value_schema, given.value),
        "headers": [(key, written(schema, value)) for key, value, schema in given.headers],
    }


@pytest.fixture(scope="module")
def answers():
    """Java's answers for the conversions, the headers and the transforms."""
    if (lacking := java_worker.missing()) is not None:
        pytest.skip(lacking)
    conversions = [
        {"converter": entry_of(name).name, "config": config, "value": written(schema, value)}
        for name, config, schema, value in CONVERSIONS
    ]
    groups = conversions, [{"header": text.encode()} for text in HEADER_TEXTS], list(map(question_of, CASES))
    options = (*java_worker.TEST_JVM, "-Duser.timezone=UTC", "-Duser.language=en", "-Duser.country=US")
    program = Path(__file__).with_name("DataOracle.java")
    ran = subprocess.run(
        ["java", *options, "-cp", java_worker.class_path("debezium"), program],
        input=msgspec.json.encode([question for group in groups for question in group]),
        capture_output=True,
        timeout=600,
    )
    assert ran.returncode == 0, ran.stderr.decode()
    found = iter(json.loads(ran.stdout))
    return [[next(found) for _ in group] for group in groups]


def bytes_in(answer, name="bytes"):
    assert "error" not in answer
    return None if answer[name] is None else b64decode(answer[name])


@pytest.mark.parametrize("number", range(len(CONVERSIONS)))
def test_a_converter_writes_the_same_bytes(answers, number):
    name, config, schema, value = CONVERSIONS[number]
    assert plugin(name, config).encode("t", schema, value) == bytes_in(answers[0][number])


@pytest.mark.parametrize("text", HEADER_TEXTS)
def test_a_header_gets_the_same_type(answers, text):
    assert written(*HEADERS.decode("t", text.encode())) == bytes_in(answers[1][HEADER_TEXTS.index(text)])


@pytest.mark.parametrize("number", range(len(CASES)), ids=lambda number: str(CASES[number]))
def test_a_transform_makes_the_same_record(answers, number):
    case, java = CASES[number], answers[2][number]
    transform = plugin(case.transform, case.config)
    if hasattr(transform.settings, "replace_null_with_default"):
        transform = plugin(case.transform, FILL_NULL | case.config)  # Java's default
    if "error" in java:
        with pytest.raises(DataError):
            transform.apply(case.given)
        return
    ours = transform.apply(case.given)
    if ours is None:
        assert java == {}
        return
    assert ours.topic == java["topic"]
    headers = [(key, HEADERS.encode("t", schema, value)) for key, value, schema in ours.headers]
    assert headers == [(key, b64decode(value)) for key, value in java["headers"]]
    for part, schema, value in (("key", ours.key_schema, ours.key), ("value", ours.value_schema, ours.value)):
        if schema is None and value is not None:  # Java keeps such fields in the order of their hashes
            assert json.loads(written(schema, value)) == json.loads(bytes_in(java, part))
        else:
            assert written(schema, value) == bytes_in(java, part)
