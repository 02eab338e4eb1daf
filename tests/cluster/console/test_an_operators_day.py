"""What an operator needs to find a lag's cause, to read odd records, and to change retention without a loss."""

from __future__ import annotations

import re

import pytest

from barnabas.client.blocking import Producer
from barnabas.operations.losses import setting_loss
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatResponse
from tests.support.client.suite import unique
from tests.support.clusters.wire import Wire
from tests.support.console.browser import Browser
from tests.support.console.records import new_topic, patient, register, write
from tests.support.console.running import running_console
from tests.support.console.scenes import Scenes
from tests.support.coordinators.streams_threads import StreamThread, part, topology
from tests.support.waiting import eventually

pytestmark = pytest.mark.usefixtures(patient.__name__)
DELETES = "This deletes the records"


@pytest.fixture(scope="module")
def scenes(kafka):
    with Scenes(kafka.bootstrap) as opened:
        yield opened


def test_only_a_shorter_retention_warns_and_asks_for_the_name(console, kafka):
    topic = new_topic(kafka.bootstrap, retention_ms=86_400_000)
    fields = {"kind": "topic", "name": topic, "setting": "retention.ms"}
    longer = console.preview("setting-change", value="30d", **fields)
    assert "from 86400000 = 1 d (topic) to 2592000000 = 30 d" in longer.text
    assert "retention.ms=2592000000 " in longer.commands[0]
    assert DELETES not in longer.text
    console.agree(longer)
    shorter = console.preview("setting-change", value="60000", **fields)
    assert DELETES in shorter.text
    console.agree(shorter, status=400)
    assert console.agree(shorter, topic).rows()[0][:2] == ["retention.ms", "60000 (1 min)"]


@pytest.mark.parametrize(
    ("setting", "before", "after", "deletes"),
    [
        ("retention.bytes", "-1", "5", True),
        ("retention.ms", "5", "-1", False),
        ("retention.ms", "5", None, True),
        ("log.retention.ms", None, "5", True),
        ("cleanup.policy", "compact", "compact, delete", True),
        ("cleanup.policy", "compact,delete", "compact", False),
        ("remote.storage.enable", "true", "false", True),
        ("remote.storage.enable", "false", "true", False),
        ("local.retention.ms", "5", "1", False),
    ],
)
def test_which_changes_may_delete_records(setting, before, after, deletes):
    assert bool(setting_loss(setting, before, after)) is deletes


def test_a_group_names_what_its_lag_leaves_out_and_links_to_its_next_record(console, scenes):
    topic, group = scenes.topic("orders"), unique("slow")
    scenes.commit(group, topic, 4)
    with scenes.member(group, topic):
        page = console.until(f"/groups/{group}", "no offset in 1 partition with records")
    [onwards] = [each for each in page.links if "/records" in each]
    assert console.get(onwards).rows()[0][1:3] == ["0", "4"]


def test_a_streams_group_has_its_pages(kafka, scenes):
    topic, group = scenes.topic("words"), unique("counter")
    scenes.commit(unique("first"), topic, 0)  # now the coordinator is loaded
    thread = StreamThread(group, "thread-1", topology(part("0", topic)))
    with Wire(kafka.bootstrap) as wire, running_console(kafka.bootstrap) as url, Browser(url) as console:

        def beat(**fields):
            thread.hear(wire.ask(thread.request(**fields), 0, StreamsGroupHeartbeatResponse))
            thread.catch_up()
            return thread.running.active

        eventually(beat, "tasks", 0.1)
        assert console.until("/groups", group, type="streams").rows()[0][:2] == [group, "streams"]
        assert topic in console.get(f"/groups/{group}/members").rows()[0][2]
        assert [row[:2] for row in console.get(f"/groups/{group}").rows(-1)] == [[topic, "0"], [topic, "1"]]
        console.get(f"/groups/{group}/settings")
        assert "has 1 member" in console.preview("group-reset", 409, group=group, target="to-latest").text
        wire.ask(thread.request(member_epoch=-1), 0, StreamsGroupHeartbeatResponse)
        console.act("group-reset", group, group=group, target="to-latest", topics=topic)
        assert scenes.offsets(group) == [10, 10]
        console.act("group-delete", group, group=group)


def test_a_page_says_that_records_may_be_aborted(console, kafka):
    topic = new_topic(kafka.bootstrap)
    write(kafka.bootstrap, topic, ["plain"])
    path = f"/topics/{topic}/records"
    assert "may be aborted" not in console.get(path).text
    with Producer(kafka.bootstrap, transactional_id=topic) as producer:
        producer.begin_transaction()
        producer.send(topic, b"never")
        producer.abort_transaction()
    assert len(console.get(path).rows()) == 1
    page = console.get(path, isolation="read_uncommitted")
    assert (len(page.rows()), "may be aborted" in page.text) == (2, True)
    assert len(console.get(re.search(r'href="([^"]*)">Show only committed', page.html)[1]).rows()) == 1


def test_a_list_shows_line_ends_and_the_text_of_a_windowed_key(console, kafka):
    topic = new_topic(kafka.bootstrap)
    write(kafka.bootstrap, topic, [{"key": b"alice" + (2**40).to_bytes(8), "value": "a\nb\n"}])
    [row] = console.get(f"/topics/{topic}/records").rows()
    assert row[3] == '"alice" 00 00 01 00 00 00 00 00'
    assert row[4].startswith("a↵b↵ ")


def test_an_any_of_an_unknown_type_does_not_hide_its_record(console, kafka):
    topic = new_topic(kafka.bootstrap)
    text = """syntax = "proto3"; import "google/protobuf/any.proto";
        message Event { string who = 1; map<string, google.protobuf.Any> extras = 2; }"""
    head = register(kafka.schema_registry, f"{topic}-value", text, "PROTOBUF")

    def field(number, data):
        return bytes([number << 3 | 2, len(data)]) + data

    def event(type, content):
        return field(1, b"ann") + field(2, field(1, b"k") + field(2, field(1, type) + field(2, content)))

    write(kafka.bootstrap, topic, [head + b"\0" + event(b"x/Event", event(b"x/un.Known", b"\x08\x01"))])
    shown = console.get(f"/topics/{topic}/records/0/0").text
    assert '"@type": "x/Event", "who": "ann"' in shown
    assert '"@type": "x/un.Known", "value": "CAE="' in shown


def test_the_counts_of_kafka_streams_show_as_numbers(console, kafka):
    topic = new_topic(kafka.bootstrap)
    write(kafka.bootstrap, topic, [{"key": (7).to_bytes(8), "value": (42).to_bytes(8)}])
    for key in ("7", "0000000000000007"):
        [row] = console.get(f"/topics/{topic}/records", key=key).rows()
        assert (row[3], row[4][:10]) == ("7", "42 integer")


def test_an_endless_number_is_no_broker(console):
    assert "is not the id of a broker" in console.get("/do/setting-change", 400, kind="broker", name="1" * 5000).text


def test_a_decoded_download_is_standard_json(console, kafka):
    topic = new_topic(kafka.bootstrap)
    write(kafka.bootstrap, topic, ['[NaN, -Infinity, "NaN", 1.10]'])
    target, hidden = next(form for form in console.get(f"/topics/{topic}/records").forms if "download" in form[0])
    assert '["NaN", "-Infinity", "NaN", 1.10]' in console.get(target, **hidden, which="page", **{"as": "decoded"}).html
