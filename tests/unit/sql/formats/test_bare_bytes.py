"""An Avro decimal that is a whole value. The bytes 02 58 are 6.00, or 0.88 behind a length."""

import json

import pytest

from barnabas.client.schemas import Schema
from barnabas.client.schemas.framing import prefix
from barnabas.sql.dialect import STANDARD
from barnabas.sql.engine.cautions import about_bare_bytes
from barnabas.sql.execution import codecs_of
from barnabas.sql.formats.printing import Printer
from barnabas.sql.language.scripts import split
from barnabas.sql.runner.records import at_once, with_schemas
from barnabas.sql.runner.script import Script
from tests.support.logs import capture_logs

PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
OPTION = "VALUE_AVRO_BARE_BYTES"
DOUBTFUL = prefix(1) + b"\2\x58"


def declared(schema, *forms):
    script = Script([])
    if schema:
        script.registry.add("t-value", Schema(json.dumps(schema)))
    for form in forms:
        script.execute(
            *split(
                "CREATE OR REPLACE STREAM s (p DECIMAL(9, 2)) WITH (kafka_topic='t', value_format='AVRO', "
                f"wrap_single_value=false{form and f', {OPTION}={form!r}'});"
            )
        )
    return script, codecs_of(script.catalog.sources["S"], script.registry, dialect=STANDARD)[1]


def test_another_programs_decimal_is_not_guessed():
    script, codec = declared(PRICE, "")
    assert OPTION in next(about_bare_bytes(script.catalog.sources["S"]))
    assert str(*with_schemas(codec.decode, prefix(1) + b"\7\xc6")) == "19.90"
    with pytest.raises(ValueError, match=OPTION):
        codec.decode(DOUBTFUL)
    assert at_once(Printer("t", False, script.registry).show(DOUBTFUL))[1] == '{"plain":6.00,"with_length":0.88}'


@pytest.mark.parametrize(("form", "price"), [("plain", "6.00"), ("WITH_LENGTH", "0.88")])
def test_the_statement_chooses(form, price):
    _, codec = declared(PRICE, "", form)
    row = with_schemas(codec.decode, DOUBTFUL)
    assert (str(*row), with_schemas(codec.encode, row)) == (price, DOUBTFUL)


@pytest.mark.parametrize("schema", [None, PRICE | {"connect.name": "org.apache.kafka.connect.data.Decimal"}])
def test_what_sql_or_connect_has_registered_stays_readable(schema):
    _, codec = declared(schema, "", "")
    with capture_logs() as logs:
        assert with_schemas(codec.decode, DOUBTFUL) == codec.decode(DOUBTFUL) == (6,)
    assert str(logs).count(OPTION) == 1
