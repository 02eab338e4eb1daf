"""Browsing, decoding, searching and downloading records."""

from __future__ import annotations

import csv
import html
import io
import json
import re

import pytest

from barnabas.cli.records.record_lines import parse_json
from barnabas.client import Acl, AclOperation, AclResource, NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.client.errors import BrokerError
from barnabas.console.records import browse, view
from barnabas.operations.records import reader, writer_schemas
from barnabas.protocol.errors import ErrorCode
from tests.support.console.browser import MARKUP, Browser
from tests.support.console.records import BIG, ORDER, avro_order, new_topic, patient, register, write
from tests.support.console.running import running_console
from tests.support.waiting import eventually

T0 = 1_700_000_000_000
pytestmark = pytest.mark.usefixtures(patient.__name__)


def places(page):
    return [(int(row[1]), int(row[2])) for row in page.rows()]


def keys(page):
    return [row[3] for row in page.rows()]


def link(page, title):
    found = re.search(rf'href="([^"]*)">{title}</a>', page.html)
    return found and html.unescape(found[1])


def download(console, page, which, kind):
    target, hidden = next(form for form in page.forms if form[0].endswith("/download"))
    return console.get(target, **hidden, **{"which": which, "as": kind}).response


@pytest.fixture(scope="module")
def orders(kafka):
    """The path of 120 records, a second apart, dealt to three partitions in turn."""
    topic = new_topic(kafka.bootstrap, 3)
    records = [
        {"key": f"k{n}", "value": json.dumps({"n": n}), "partition": n % 3, "timestamp": T0 + 1000 * n}
        for n in range(120)
    ]
    write(kafka.bootstrap, topic, records)
    return f"/topics/{topic}/records"


@pytest.mark.parametrize(
    ("start", "on", "back", "step"), [("newest", "Older", "Newer", -1), ("oldest", "Newer", "Older", 1)]
)
def test_pages_lead_to_each_record_and_back(console, orders, start, on, back, step):
    pages = [console.get(orders, **{"from": start})]
    assert link(pages[0], back) is None
    while following := link(pages[-1], on):
        pages.append(console.get(following))
    assert [key for page in pages for key in keys(page)] == [f"k{n}" for n in range(120)][::step]
    assert keys(console.get(link(pages[2], back))) == keys(pages[1])
    assert keys(console.get(link(pages[0], "Link to this page"))) == keys(pages[0])


@pytest.mark.parametrize(
    ("query", "first"),
    [
        ({"from": "offset", "at": "10", "partition": "1"}, ["k31", "k34"]),
        ({"from": "offset", "at": "999"}, []),
        ({"from": "time", "at": "2023-11-14T22:14:00"}, ["k40", "k41"]),
        ({"from": "time", "at": str(T0 + 118_500)}, ["k119"]),
        ({"from": "time", "at": "15m"}, []),
        ({"partition": "0-1"}, ["k118", "k117"]),
        ({"field": "n < 2"}, ["k1", "k0"]),
        ({"where": "n < 9 AND ROWPARTITION = 1", "field": "n > 1"}, ["k7", "k4"]),
        ({"key": "k7"}, ["k7"]),
        ({"text": "K11", "from": "oldest"}, ["k11", "k110"]),
    ],
)
def test_the_url_chooses_the_records(console, orders, query, first):
    assert keys(console.get(orders, **query))[:2] == first


@pytest.mark.parametrize(
    ("query", "why"),
    [
        ({"from": "offset", "at": "-1"}, "Give the offset"),
        ({"from": "time", "at": MARKUP}, "is not a time"),
        ({"partition": "3"}, "has 3 partitions"),
        ({"partition": "2-1"}, "not a list of partitions"),
        ({"after": "0-x"}, "link is invalid"),
        ({"field": "= 1"}, "not a field"),
        ({"field": "n != 1 AND n > 100"}, "Column 8: this is SQL"),
        ({"field": "city = 'Oslo'"}, "Read it as SQL"),
        ({"field": "n <> 1"}, "Read it as SQL"),
        ({"field": "n =~ 1"}, "=~ is not an operator"),
        ({"header": "trace!=1"}, "!= is not an operator"),
        ({"header": "trace~1"}, "~ is not an operator"),
        ({"where": "n = AND"}, "column 5"),
        ({"where": "note ~ urgent"}, "Read it as a simple field test"),
        ({"from": "time", "at": "5m", "until": "1h"}, "before the start"),
        ({"values": "pickle"}, "must be one of"),
        ({"text": "x" * 2000}, "longer than"),
    ],
)
def test_a_wrong_url_is_explained(console, orders, query, why):
    assert why in console.get(orders, 400, **query).text


def test_reading_leaves_no_trace_in_the_cluster(console, kafka, orders):
    with Admin(kafka.bootstrap) as admin:
        before = admin.list_groups()
        console.get(orders, text="k")
        console.get("/topics/never-created/records", 404)
        assert admin.list_groups() == before
        assert "never-created" not in [each.name for each in admin.list_topics()]


def test_a_topic_with_too_many_partitions_shows_the_first(console, orders, monkeypatch):
    monkeypatch.setattr(view, "MAX_PARTITIONS", 2)
    first = console.get(orders, text="n")
    assert "the first 2 of 3 partitions" in first.text
    assert "text=n" in link(first, "2-2")
    rest = console.get(link(first, "2-2"))
    assert {partition for partition, _ in places(rest)} == {2}
    assert link(rest, "0-1")
    assert "at most 2 partitions" in console.get(orders, 400, partition="0-2").text


def test_a_search_goes_on_where_its_last_step_ended(console, orders, monkeypatch):
    monkeypatch.setattr(browse, "STEP_SECONDS", 0)
    monkeypatch.setattr("barnabas.operations.records.pages._LATE_PORTION", 10)
    pages = [console.get(orders, field="n >= 100")]
    while following := link(pages[-1], "Continue"):
        pages.append(console.get(following))
    assert len(pages) >= 2
    assert [key for page in pages for key in keys(page)] == [f"k{n}" for n in range(119, 99, -1)]
    assert "Searched 120 of 120 offsets" in pages[-1].text


@pytest.fixture(scope="module")
def uneven(kafka):
    """The path of 600 records in the order of their numbers. Partition 3 has most, and every fourth is odd."""
    topic = new_topic(kafka.bootstrap, 4)
    records = [
        {"key": f"k{n}", "value": "plain" if n % 4 else "odd", "partition": min(n % 9, 3), "timestamp": T0 + n}
        for n in range(600)
    ]
    write(kafka.bootstrap, topic, records)
    return f"/topics/{topic}/records"


@pytest.mark.parametrize(("start", "on", "step"), [("newest", "Older", -1), ("oldest", "Newer", 1)])
@pytest.mark.parametrize(("text", "every"), [("", 1), ("odd", 4)])
def test_steps_that_run_out_of_time_leave_no_record_out(console, uneven, monkeypatch, start, on, step, text, every):
    monkeypatch.setattr(browse, "STEP_SECONDS", 0)
    monkeypatch.setattr(browse, "_PAGE_SECONDS", 0)
    wanted = [f"k{n}" for n in range(0, 600, every)][::step]
    page = console.get(uneven, text=text, **{"from": start})
    for expected in wanted[:50], wanted[50:100]:
        shown = keys(page)
        while following := re.search('data-next="([^"]*)"', page.html):
            assert "Still searching" in page.text
            page = console.get(html.unescape(following[1]))
            shown += keys(page)
        assert "Still searching" not in page.text
        assert shown == expected
        exported = download(console, page, "page", "csv").text
        assert sorted(row["key"] for row in csv.DictReader(io.StringIO(exported))) == sorted(expected)
        page = console.get(link(page, on))


def test_the_last_step_tells_what_all_steps_met(console, orders, monkeypatch):
    monkeypatch.setattr(browse, "STEP_SECONDS", 0)
    monkeypatch.setattr("barnabas.operations.records.pages._LATE_PORTION", 10)
    page = console.get(orders, where="n = 'x' OR m = 1")
    while following := re.search('data-next="([^"]*)"', page.html):
        page = console.get(html.unescape(following[1]))
    assert "No searched record has the field M." in page.text
    assert "a problem with 120 records" in page.text
    assert "No searched record has the field m." in console.get(orders, field="m = 1").text


def test_a_download_tells_of_records_on_which_its_condition_failed(console, orders):
    page = console.get(orders, where="n = 1 OR n = 'x'")
    lines = list(map(json.loads, download(console, page, "all", "jsonl").text.splitlines()))
    rows = list(csv.DictReader(io.StringIO(download(console, page, "all", "csv").text)))
    for found, last in (lines, rows):
        assert (found["key"], last["problem"]) == ("k1", "The condition had a problem with 119 records.")
    assert rows[0]["value->n"] == "1"


def test_times_out_of_order_and_columns_reach_the_download(console, kafka):
    topic = new_topic(kafka.bootstrap)
    value = r'{"a": {"b": [1.10, "\ud800"]}, "\ud800": 1, "url": "x\/y"}'
    write(kafka.bootstrap, topic, [{"value": value, "timestamp": T0 + n} for n in (2, 9, 0, 3, 2)])
    query = {"from": "time", "at": T0 + 1, "until": T0 + 3, "where": "ROWOFFSET < 4", "text": "x/y", "column": "a->b"}
    page = console.get(f"/topics/{topic}/records", **query)
    assert places(page) == [(0, 0), (0, 3)]
    rows = csv.DictReader(io.StringIO(download(console, page, "all", "csv").text))
    assert [(row["offset"], row["value->a->b"]) for row in rows] == [(n, r'[1.10, "\ud800"]') for n in "03"]


def test_fields_of_the_key_are_columns_too(console, kafka):
    topic = new_topic(kafka.bootstrap)
    commits = [{"key": json.dumps({"group": g, "topic": "t", "partition": 0}), "value": '{"offset": 7}'} for g in "ab"]
    write(kafka.bootstrap, topic, commits)
    click = re.search(r'href="([^"]*)" title="[^"]*">a</a>', console.get(f"/topics/{topic}/records").html)
    assert [row[4:8] for row in console.get(html.unescape(click[1])).rows()] == [["a", "t", "0", "7"]]


def test_a_broker_that_fails_is_asked_again_and_then_reported(console, kafka, orders):
    topic = orders.split("/")[2]
    try:
        kafka.fail("Fetch", close=True, topic=topic)
        kafka.fail("ListOffsets", "NOT_LEADER_OR_FOLLOWER", topic=topic)
        assert len(console.get(orders).rows()) == 50
        kafka.fail("Fetch", "KAFKA_STORAGE_ERROR", times=None, topic=topic)
        for path in (orders, f"{orders}/download"):
            assert "KAFKA_STORAGE_ERROR" in console.get(path, 503).text
    finally:
        kafka.heal()


def test_a_partition_without_a_leader_is_named_and_keeps_its_place(console, orders, monkeypatch):
    second, ask = link(console.get(orders), "Older"), reader.ask_for_offsets

    async def without_partition_1(cluster, wanted, **options):
        missing = {place: BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, "it") for place in wanted if place[1] == 1}
        return await ask(cluster, wanted, **options) | missing

    with monkeypatch.context() as patch:
        patch.setattr(reader, "ask_for_offsets", without_partition_1)
        page = console.get(second)
    assert "The records of 1 partition are missing here (1)" in page.text
    assert keys(page)[:3] == ["k69", "k68", "k66"]
    assert keys(console.get(link(page, "Link to this page")))[:3] == ["k69", "k68", "k67"]


def test_the_acls_of_the_user_decide(secure_kafka):
    access, topics = secure_kafka.access, ("readable", "describable", "foreign")
    rights = [("readable", AclOperation.READ), ("describable", AclOperation.DESCRIBE)]
    with Admin(access.bootstrap, **access.barnabas) as root:
        root.create_topics([NewTopic(topic, 1) for topic in topics])
        root.create_acls([Acl(AclResource.TOPIC, topic, "User:reader", operation) for topic, operation in rights])
        root.set_password("reader", "password", mechanism=access.barnabas["sasl_mechanism"])
    for topic in topics:
        write(access.bootstrap, topic, ["classified"], **access.barnabas)
    with running_console(access.bootstrap, security=access.barnabas, login=True) as url, Browser(url) as console:
        eventually(lambda: console.log_in("reader", "password", None).status == 200)
        assert "classified" in console.get("/topics/readable/records").text
        for topic in topics[1:]:
            for path in ("records", "records?text=c", "records/0/0", "records/0/0/value", "records/download"):
                assert "AUTHORIZATION_FAILED" in console.get(f"/topics/{topic}/{path}", 403).text
        assert "AUTHORIZATION_FAILED" in console.act("record-produce", status=403, topic="readable", value="v").text


def test_an_empty_topic_and_a_trimmed_one_say_so(console, kafka):
    topic = new_topic(kafka.bootstrap)
    path = f"/topics/{topic}/records"
    assert "There are no records here" in console.get(path).text
    write(kafka.bootstrap, topic, ["a", "b", "c"])
    with Admin(kafka.bootstrap) as admin:
        admin.delete_records({(topic, 0): 2})
    page = console.get(path, **{"from": "offset", "at": 0})
    assert places(page) == [(0, 2)]
    assert "now begins at offset 2" in page.text
    assert "It was deleted" in console.get(f"{path}/0/1", 404).text
    assert "ends before offset 3" in console.get(f"{path}/0/3", 404).text
    assert "no partition 1" in console.get(f"{path}/1/0", 404).text


def test_gaps_and_tombstones_of_a_compacted_topic(console, kafka):
    topic = new_topic(kafka.bootstrap, cleanup_policy="compact")
    records = [("first", "1"), *[("often", "x")] * 300, ("gone", None)]
    write(kafka.bootstrap, topic, [{"key": key, "value": value} for key, value in records])
    kafka.compact(topic)
    path = f"/topics/{topic}/records"
    page = console.get(path)
    assert places(page) == [(0, 301), (0, 300), (0, 0)]
    assert page.rows()[0][4].startswith("tombstone")
    assert "Compaction removed it" in console.get(f"{path}/0/5", 404).text
    assert console.get(f"{path}/0/0", step="next").url.endswith("/0/300")
    assert console.get(f"{path}/0/300", step="previous").url.endswith("/0/0")
    assert "no record before" in console.get(f"{path}/0/0", 404, step="previous").text
    assert "has no value" in console.get(f"{path}/0/301/value", 404).text


def test_the_isolation_level_decides_about_aborted_and_open_transactions(console, kafka):
    topic = new_topic(kafka.bootstrap)
    path = f"/topics/{topic}/records"
    with Producer(kafka.bootstrap, transactional_id=topic) as producer:
        with producer.transaction():
            producer.send(topic, b"v", key=b"committed")
        with pytest.raises(KeyError), producer.transaction():  # noqa: PT012
            producer.send(topic, b"v", key=b"aborted")
            raise KeyError
        with producer.transaction():
            producer.send(topic, b"v", key=b"open")
            assert keys(console.get(path, isolation="read_uncommitted")) == ["open", "aborted", "committed"]
            assert keys(console.get(path)) == ["committed"]
            assert "open transaction" in console.get(f"{path}/0/4", 404).text
    assert "marker" in console.get(f"{path}/0/1", 404).text
    assert "transactional" in console.get(f"{path}/0/0").text


def test_any_timestamp_can_be_shown(console, kafka):
    topic = new_topic(kafka.bootstrap, message_timestamp_after_max_ms=BIG)
    write(kafka.bootstrap, topic, [{"value": "v", "timestamp": time} for time in (0, BIG, -1)])
    page = console.get(f"/topics/{topic}/records")
    assert [row[0] for row in page.rows()] == ["–", str(BIG), "1970-01-01 00:00:00.000 UTC"]
    assert "Timestamp -1" in console.get(f"/topics/{topic}/records/0/2").text
    assert len(download(console, page, "all", "csv").text.splitlines()) == 4


def test_schemas_of_all_types_are_decoded_and_failures_say_why(console, kafka):
    topic, registry = new_topic(kafka.bootstrap), kafka.schema_registry
    avro = register(registry, f"{topic}-a", ORDER)
    proto = register(registry, f"{topic}-p", 'syntax = "proto3"; message M { string note = 1; }', "PROTOBUF")
    checked = register(registry, f"{topic}-j", {"type": "object"}, "JSON")
    nulls = register(registry, f"{topic}-n", {"type": "array", "items": "null"})
    cases = {
        avro + avro_order(MARKUP): f'"id": {BIG}, "note": {json.dumps(MARKUP)}',
        proto + b"\0\n\3tea": '"note": "tea"',
        checked + b'{"n":123456789012345678901234567890}': '"n": 123456789012345678901234567890',
        avro + b"\2": "it ends too early",
        nulls + b"\xfe" + b"\xff" * 7 + b"\x7f\0": "too many values",
        b"\0\0\1\0\0data": "schema 65536, but the registry has no such schema",
        b"\7\xffdata": "07 ff 64 61 74 61",
    }
    write(kafka.bootstrap, topic, [*cases, {"value": avro_order("x"), "headers": [("__value_schema_id", avro)]}])
    path = f"/topics/{topic}/records"
    for row, text in zip(console.get(path, **{"from": "oldest"}).rows(), [*cases.values(), '"note": "x"'], strict=True):
        assert text in row[-1]
    assert places(console.get(path, field=f"id = {BIG}")) == [(0, 7), (0, 0)]
    assert "3 values could not be decoded" in console.get(path, text="tea").text
    assert "magic byte" in console.get(f"{path}/0/6", values="schema").text
    assert "000000 00 00 00" in console.get(f"{path}/0/0", values="hex").text
    schema_page = next(each for each in console.get(f"{path}/0/0").links if "schema-ids" in each)
    assert f"{topic}-a, version 1" in console.get(schema_page).text


def test_records_stay_readable_while_the_registry_is_down(kafka, monkeypatch):
    monkeypatch.setattr(writer_schemas, "_TIMEOUT", 0.05)
    topic = new_topic(kafka.bootstrap)
    write(kafka.bootstrap, topic, [b"\0\0\0\0\1tea"])
    with running_console(kafka.bootstrap, registry="http://127.0.0.1:1") as url, Browser(url) as console:
        text = console.get(f"/topics/{topic}/records/0/0").text
    assert "the schema registry does not answer" in text
    assert ".....tea" in text


def test_a_huge_record_is_cut_and_a_bomb_is_refused(console, kafka):
    topic, huge = new_topic(kafka.bootstrap, max_message_bytes=20_000_000), b'["' + b"<" * 10_000_000 + b'"]'
    write(kafka.bootstrap, topic, [huge])
    write(
        kafka.bootstrap,
        topic,
        [bytes(34_000_000)],
        compression="zstd",
        buffer_memory=2**27,
    )
    write(kafka.bootstrap, topic, ["small"])
    path = f"/topics/{topic}/records"
    page, alone = console.get(path), console.get(f"{path}/0/0")
    assert places(page) == [(0, 2), (0, 1), (0, 0)]
    assert "too large to show" in page.rows()[1][3]
    assert len(page.html) < 50_000
    assert len(alone.html) < 500_000
    assert "The download has all 10 MB" in alone.text
    whole = console.get(f"{path}/0/0/value").response
    assert whole.content == huge
    assert whole.headers["content-disposition"].startswith("attachment")
    assert "too large to edit" in console.get("/do/record-produce", 413, topic=topic, copy="0-0").text


def test_a_download_has_the_page_or_all_matches(console, orders):
    second = console.get(link(console.get(orders, field="n >= 30"), "Older"))
    for which, numbers in (("page", range(30, 70)), ("all", range(30, 120))):
        lines = download(console, second, which, "decoded").text.splitlines()
        assert sorted(json.loads(line)["value"]["n"] for line in lines) == list(numbers)


def test_downloads_are_exact_or_stay_text_in_a_spreadsheet(console, kafka):
    topic = new_topic(kafka.bootstrap)
    values = [b"=1+1", b" @SUM(A1)", b"007", b'a;"=1\n-2', b"\xff", b'{"n":1.10}', b"tea", None]
    write(kafka.bootstrap, topic, [{"key": b"+k", "value": each, "headers": [("=h", b"\xfe")]} for each in values])
    page = console.get(f"/topics/{topic}/records")
    records = [parse_json(line) for line in download(console, page, "all", "jsonl").content.splitlines()]
    assert [(each.key, each.value, each.headers) for each in records] == [(b"+k", v, [("=h", b"\xfe")]) for v in values]
    assert '"value": {"n": 1.10}' in download(console, page, "all", "decoded").text
    rows = list(csv.DictReader(io.StringIO(download(console, page, "page", "csv").content.decode("utf-8-sig"))))
    cells = ["'=1+1", "' @SUM(A1)", "'007", "a;'\"=1\n'-2", "'0xff", '{"n": 1.10}', "tea", ""]
    assert [row["value"] for row in rows] == cells
    assert (rows[0]["key"], rows[0]["headers"]) == ("'+k", '[["=h", "0xfe"]]')
