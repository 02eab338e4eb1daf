"""Commands as earlier releases stored them."""

import pytest
from msgspec.structs import replace

from barnabas.sql.engine.commands.records import VERSION, Command, Launch, decode, encode
from tests.support.sql.session import Session

STREAM = "CREATE STREAM s (k STRING KEY, t BIGINT) WITH (kafka_topic='s', value_format='JSON');"
PROPERTIES = {"ksql.streams.commit.interval.ms": "5"}


@pytest.mark.parametrize("mark", ["this.query.needs.barnabas.0.4", "this.query.needs.barnabas.0.5"])
def test_a_mark_is_no_setting_of_the_query_and_is_not_written_again(mark):
    change = Session(STREAM).plan("CREATE STREAM c AS SELECT DISTINCT t FROM s;")
    command = Command(version=VERSION, number=0, id="", token="", sql="", change=change, launch=Launch("a", PROPERTIES))
    _, stored = encode(replace(command, launch=Launch("a", PROPERTIES | {mark: ""})))
    assert decode(stored) == command
    assert b"this.query.needs" not in encode(command)[1]
