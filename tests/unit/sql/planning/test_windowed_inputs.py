"""A windowed topic is partitioned by its keys without their windows. That is no reason for a warning."""

from types import SimpleNamespace

import pytest

from barnabas.client.partitioner import partition_for_key
from barnabas.sql.dialect import STANDARD
from barnabas.sql.execution import build, build_push, codecs_of
from barnabas.streams import App, Windowed
from barnabas.streams.errors import MisplacedKeys
from barnabas.streams.task.copartition_check import CopartitionCheck
from tests.support.sql.session import Session

COUNT = 4


def census_of(window):
    """That of a query which groups a windowed table, and the table's keys with the partitions that SQL gives them."""
    session, writer, reader = Session(), App("writer"), App("reader")
    session.run("CREATE STREAM s (k VARCHAR KEY, n INT) WITH (kafka_topic='s', format='JSON');")
    build(session.run(f"CREATE TABLE w AS SELECT k, COUNT(*) n FROM s WINDOW {window} GROUP BY k;").query, writer)
    build_push(session.plan("SELECT n, COUNT(*) c FROM w GROUP BY n EMIT CHANGES;"), reader, print)
    (sink,) = (it.sink for it in writer.topology().nodes if it.sink and it.sink.topic == "W")
    serde = codecs_of(session.catalog.sources["W"], dialect=STANDARD)[0]
    keys = [serde.encode(Windowed((f"k{n}",), at, at + 1000)) for n in range(20) for at in range(0, 9000, 1000)]
    return CopartitionCheck(reader.topology(), {"W": COUNT}, ""), {
        key: sink.partition(key, None, COUNT) for key in keys
    }


def show(census, places):
    for key, partition in places.items():
        census.see(SimpleNamespace(topic="W", partition=partition, keys=[key]))


@pytest.mark.parametrize("window", ["TUMBLING (SIZE 1 SECOND)", "SESSION (1 SECOND)"])
def test_only_misplaced_keys_raise_an_alarm(window):
    census, places = census_of(window)
    show(census, places)
    assert (census.topics, census.warning, census.doubtful) == (["W"], "", [])
    with pytest.raises(MisplacedKeys):
        show(census, {key: (partition + 1) % COUNT for key, partition in places.items()})

    census, _ = census_of(window)
    show(census, {key: partition_for_key(key, COUNT) for key in places})
    assert not census.warning

    census, _ = census_of(window)
    show(census, dict.fromkeys(places, 0))
    assert "No one known partitioner" in census.warning
