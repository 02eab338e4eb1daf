"""An earlier release skips the fields of a plan that it does not know. It must not run a query that depends on one."""

import pytest
from msgspec.structs import replace

from barnabas.schemas.times import MICRO, MILLI
from barnabas.sql.catalog import Change
from barnabas.sql.engine.commands.records import VERSION, Command, Launch, decode, encode
from tests.support.sql.session import Session

STREAM = "CREATE STREAM s (k STRING KEY, t BIGINT) WITH (kafka_topic='s', value_format='JSON', timestamp='t');"
COUNTS = "CREATE TABLE c AS SELECT k, COUNT(*) AS n FROM s GROUP BY k;"


def is_fenced(change, release="0.4"):
    launch = Launch("app", {"ksql.streams.commit.interval.ms": "5"})
    command = Command(version=VERSION, number=0, id="", token="", sql="", change=change, launch=launch)
    _, stored = encode(command)
    assert decode(stored) == command
    return f'"this.query.needs.barnabas.{release}"'.encode() in stored


@pytest.mark.parametrize(
    "properties", [{}, {"barnabas.sql.input.keys": "repartition"}, {"barnabas.sql.aggregate.updates": "all"}]
)
def test_a_plan_that_a_new_setting_has_shaped_is_fenced(properties):
    assert is_fenced(Session(STREAM, properties=properties).plan(COUNTS)) == bool(properties)


@pytest.mark.parametrize(
    ("select", "wanted"),
    [
        ("TABLE c AS SELECT COUNT(*) AS n FROM s WHERE k ILIKE t::STRING", False),
        ("TABLE c AS SELECT COUNT(DISTINCT t) AS n FROM s", True),
        ("TABLE c AS SELECT COUNT(*) FILTER (WHERE t > 1) AS n FROM s", True),
        ("STREAM c AS SELECT DISTINCT t FROM s", True),
        ("STREAM c AS SELECT * FROM (SELECT * FROM s)", True),
    ],
)
def test_a_plan_that_release_0_4_would_misread_is_fenced(select, wanted):
    assert is_fenced(Session(STREAM).plan(f"CREATE {select};"), "0.5") == wanted


def test_a_table_whose_structs_have_grown_is_fenced():
    script = """
        CREATE OR REPLACE TABLE u (id STRING PRIMARY KEY, home STRUCT<{}>) WITH (kafka_topic='u', value_format='JSON');
        CREATE OR REPLACE TABLE c AS SELECT * FROM u;"""
    session = Session()
    assert [is_fenced(session.run(script.format(fields))) for fields in ("a INT", "a INT, b INT")] == [False, True]


@pytest.mark.parametrize(
    ("unit", "bare_bytes", "wanted"), [(MILLI, "plain", False), (MICRO, None, True), (MILLI, "with_length", True)]
)
def test_a_query_whose_source_would_be_misread_is_fenced(unit, bare_bytes, wanted):
    session = Session(STREAM)
    source = session.catalog.sources["S"]
    format = replace(source.value_format, bare_bytes=bare_bytes)
    session.apply(Change("", source=replace(source, units=((("T",), unit),), value_format=format)))
    assert is_fenced(session.plan(COUNTS)) == wanted
