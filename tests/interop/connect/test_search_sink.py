"""The search sink on a real OpenSearch."""

from datetime import UTC, datetime
from decimal import Decimal

import pytest

from barnabas.connect.api import ConnectError, RetriableError, SettingError
from barnabas.connect.changes.headers import COLUMNS, SourceColumn
from barnabas.connect.connectors.search import sink as search_sink
from barnabas.connect.connectors.search.sink import SearchSink
from barnabas.connect.data import DataError, Header, Schema, SinkRecord
from barnabas.connect.driver import SinkDriver
from barnabas.testing.ports import claimed
from tests.support.connect import opensearch_server
from tests.support.connect.captured import DAY, MICROS, MILLIS, captured, refusals
from tests.support.logs import capture_logs

pytestmark = [pytest.mark.xdist_group("search sink"), pytest.mark.costly]


@pytest.fixture(scope="module")
def server():
    if lacking := opensearch_server.missing():
        pytest.skip(lacking)
    with opensearch_server.running_opensearch() as client:
        yield client


def sink(server, config=(), **options):
    return SinkDriver(SearchSink, {"connection.url": str(server.base_url), **dict(config)}, **options)


def keyed(topic, *rows, first=0, **fields):
    return [SinkRecord(topic, row[1], row[0], partition=0, offset=at, **fields) for at, row in enumerate(rows, first)]


def documents(server, index):
    server.post(f"/{index}/_refresh")
    hits = server.get(f"/{index}/_search", params={"size": 100}).json()["hits"]["hits"]
    return {hit["_id"]: hit["_source"] for hit in hits}


def test_records_that_come_again_never_undo_later_ones(server):
    records = keyed("Users", ("a", {"n": 1}), ({"id": 7}, {"n": 2}), ("a", {"n": 3}), (7, None), ("never", None))
    with sink(server, {"behavior.on.null.values": "delete", "connection.compression": True}) as driver:
        driver.validate()
        driver.put(records)
        driver.put(records[:2])
    assert documents(server, "users") == {"a": {"n": 3}}


def test_a_header_can_be_the_version(server):
    with sink(server, {"external.version.header": "v"}) as driver:
        driver.put(keyed("versions", ("a", {"n": 1}), headers=[Header("v", 9)]))
        driver.put(keyed("versions", ("a", {"n": 2}), first=1, headers=[Header("v", b"8")]))
    assert documents(server, "versions") == {"a": {"n": 1}}


def test_only_rejected_documents_are_reported(server):
    values = [{"n": 1}, {"n": "text"}, {"n": 2}, "no object", {"n": 3, "s": "x" * 100_000}, None, {"n": 4}]
    records = keyed("mixed", *enumerate(values), ("", {"n": 5}), ("k" * 600, {"n": 6}))
    with sink(server, tolerant=True) as driver:
        driver.put([*records, *keyed("*", ("a", {}), first=9), *keyed(".tasks", ("a", {}), first=10)])
        assert sorted(record.offset for record, _ in driver.reported) == [1, 3, 4, 5, 7, 8, 9, 10]
    assert documents(server, "mixed") == {"0": {"n": 1}, "2": {"n": 2}, "6": {"n": 4}}
    with sink(server) as driver, pytest.raises(DataError, match="mapper_parsing_exception"):
        driver.put(records[1:2])
    with sink(server, {"behavior.on.malformed.documents": "ignore"}) as driver:
        driver.put(keyed("mixed", (1, {"n": "text"}), (9, {"n": 9}), first=20))
    assert "9" in documents(server, "mixed")


def test_a_schema_gives_a_new_index_its_mapping(server):
    schema = Schema.struct(
        {"at": Schema.timestamp(), "price": Schema.decimal(2), "by": Schema.map(Schema("int32"), Schema("string"))}
    )
    value = {"at": datetime(1970, 1, 1, 0, 0, 1, tzinfo=UTC), "price": Decimal("1.50"), "by": {1: "a"}}
    with sink(server, {"key.ignore": True}) as driver:
        driver.send("typed", [value], value_schema=schema)
    assert documents(server, "typed") == {"typed+0+0": {"at": 1000, "price": 1.5, "by": [{"key": 1, "value": "a"}]}}
    fields = server.get("/typed/_mapping").json()["typed"]["mappings"]["properties"]
    assert (fields["at"], fields["price"]) == ({"type": "date"}, {"type": "double"})


def test_an_upsert_leaves_other_and_unavailable_fields_alone(server):
    with sink(server, {"write.method": "upsert"}) as driver:
        driver.put(keyed("merged", ("a", {"n": 1, "s": "long"}), ("a", {"m": 2, "s": "__debezium_unavailable_value"})))
    assert documents(server, "merged") == {"a": {"n": 1, "m": 2, "s": "long"}}


def test_a_blocked_index_and_a_dead_server_hold_the_sink_back(server):
    server.put("/blocked", json={"settings": {"index.blocks.write": True}})
    records = keyed("blocked", ("a", {"n": 1}), ("b", "no object"))
    with claimed(1, 0) as port:
        dead = f"http://127.0.0.1:{port}"
        with sink(server, {"connection.url": dead}) as driver, pytest.raises(SettingError, match="does not respond"):
            driver.validate()
        with sink(server, {"connection.url": f"{dead},{server.base_url}"}, tolerant=True) as driver:
            for problem in "does not respond", "cluster_block_exception", "does not respond":
                with pytest.raises(RetriableError, match=problem):
                    driver.put(records)
            server.put("/blocked/_settings", json={"index.blocks.write": False})
            driver.put(records)
            assert len(driver.reported) == 1
    assert documents(server, "blocked") == {"a": {"n": 1}}


def test_a_topic_can_have_an_index_of_another_name(server):
    with sink(server, {"topic.index.map": "ORDERS:sales", "flush.synchronously": True}) as driver:
        driver.put(keyed("ORDERS", ("a", {"n": 1}), value_schema=Schema.struct({"n": Schema("int32")})))
    assert documents(server, "sales") == {"a": {"n": 1}}
    assert server.head("/orders").status_code == 404


def test_good_documents_are_not_given_up_when_the_index_is_at_fault(server):
    for index in "old", "new":
        server.put(f"/{index}", json={"aliases": {"both": {}}})
    server.put("/piped", json={"settings": {"index.default_pipeline": "gone"}})
    server.put("/_cluster/settings", json={"transient": {"cluster.max_shards_per_node": 1}})
    try:
        for topic, problem in ("both", "no write index"), ("piped", "pipeline"), ("one-more", "shards"):
            with sink(server, tolerant=True) as driver, pytest.raises(ConnectError, match=problem):
                driver.put(keyed(topic, ("a", {"n": 1})))
    finally:
        server.put("/_cluster/settings", json={"transient": {"cluster.max_shards_per_node": None}})


def test_an_answer_is_not_read_without_end(server, monkeypatch):
    monkeypatch.setattr(search_sink, "_SPARE_BYTES", 10)
    with sink(server) as driver, pytest.raises(SettingError, match="too long"):
        driver.validate()


def test_a_template_decides_and_numbers_keep_their_unit(server):
    given = {"place": {"type": "geo_point"}, "n": {"type": "long"}, "at": {"type": "date", "format": "epoch_second"}}
    template = {"index_patterns": ["places"], "template": {"mappings": {"properties": given}}}
    server.put("/_index_template/places", json=template).raise_for_status()
    first = captured(0, topic="places", place=(Schema("string"), "59.9,10.7"), n=(MILLIS, 1), at=(DAY, 1))
    config = {"read.timeout.ms": 60_000}
    assert refusals(sink(server, config), first) == {}
    later = (captured(at, topic="places", plain=True, n=(MICROS, 1999 + at), day=(DAY, 19753)) for at in (1, 2))
    assert "column n: the value is finer" in refusals(sink(server, config, tolerant=True), *later)[2]
    assert documents(server, "places") == {"0": first.value | {"at": 86_400}, "1": {"n": 2, "day": "2024-01-31"}}
    assert server.get("/places/_mapping").json()["places"]["mappings"]["properties"] == given | {
        "day": {"type": "date"}
    }


def test_an_upsert_replaces_a_captured_map(server):
    text = Schema("string", optional=True)
    tags = Schema.map(Schema("string"), text)
    first = captured(0, topic="maps", tags=(tags, {"a": "1", "b": "2"}), s=(text, "long"))
    second = captured(1, topic="maps", tags=(tags, {"b": None}), s=(text, None), notes={"missing": ("s",)})
    second.key = first.key
    with sink(server, {"write.method": "upsert"}) as driver:
        driver.put([first, second])
    assert documents(server, "maps") == {"0": {"tags": {"b": None}, "s": "long"}}


def test_fields_that_may_be_stale_are_named_once(server):
    headers, row = [COLUMNS.header({"n": SourceColumn("int4", earlier=(7, None))})], {"n": 1, "by": {}}
    with capture_logs(every_thread=True) as logs, sink(server, {"write.method": "upsert"}) as driver:
        driver.put(keyed("stale", (1, row), (2, row), headers=headers))
    assert [each["field"] for each in logs if "field" in each] == ["n", "by"]


@pytest.mark.parametrize(
    ("objects", "inner"),
    [(None, {"own": 1, "by": {"b": 2}}), ("replace", {"by": {"b": 2}}), ("merge", {"own": 1, "by": {"a": 1, "b": 2}})],
)
def test_an_upsert_replaces_a_map_inside_a_struct(server, objects, inner):
    index = f"inner-{objects}".lower()
    records = keyed(index, (1, {"n": 1, "in": {"own": 1, "by": {"a": 1}}}), (1, {"in": {"by": {"b": 2}}}))
    if objects is None:
        records[1].value_schema = Schema.struct(
            {"in": Schema.struct({"by": Schema.map(Schema("string"), Schema("int32"))})}
        )
    with sink(
        server, {"write.method": "upsert", "read.timeout.ms": 60_000} | ({"upsert.objects": objects} if objects else {})
    ) as driver:
        driver.put(records)
    assert documents(server, index) == {"1": {"n": 1, "in": inner}}


def test_older_documents_decide_the_unit_and_a_rival_is_noticed(server):
    server.put("/counts/_doc/0?refresh=true", json={"at": 10**12}).raise_for_status()
    with sink(server, {"read.timeout.ms": 60_000}) as driver:
        driver.put([captured(1, topic="counts", at=(MICROS, 10**15))])
        assert documents(server, "counts")["1"] == {"at": 10**12}
        server.put("/counts/_mapping", json={"_meta": {"barnabas.connect.units": {"at": "microseconds"}}})
        with pytest.raises(ConnectError, match="at of counts in milliseconds"):
            driver.flush()
        server.delete("/counts")


def test_a_topic_that_was_created_anew_does_not_lose_against_old_documents(server):
    def write(topic_id, n, config=()):
        with sink(server, config) as driver:
            driver.task.context.topic_id = lambda _: topic_id
            driver.put(keyed("anew", ("a", {"n": n}), first=9 - n))

    write(b"old", 2)
    write(b"old", 1)
    with pytest.raises(ConnectError, match="created anew"):
        write(b"new", 3)
    write(b"new", 3, {"behavior.on.recreated.topic": "ignore"})
    assert documents(server, "anew") == {"a": {"n": 1}}
    server.delete("/anew")
    write(b"new", 3)
    assert documents(server, "anew") == {"a": {"n": 3}}
