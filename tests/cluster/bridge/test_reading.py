"""Pages and event streams. Any bridge continues from a cursor, and says what it had to skip."""

import os
import socket
from itertools import islice

import pytest

from barnabas.client.blocking import Admin, Producer
from tests.support.bridge import b64, new_name, running_bridge, values
from tests.support.waiting import eventually


def metric(bridge, name):
    lines = bridge.get("/metrics").decode().splitlines()
    return sum(float(each.split()[-1]) for each in lines if each.startswith(f"barnabas_bridge_{name}"))


def test_pages_of_two_bridges_have_each_record_once(cluster, bridge, topic):
    for partition in (0, 1):
        bridge.write(topic, [[partition, each, "x" * 1000] for each in range(150)], partition)
    got, page = [], {"cursor": "", "at_end": False}
    with running_bridge(cluster.bootstrap) as other:
        while not page["at_end"]:
            page = (bridge, other)[len(got) % 2].get(f"/topics/{topic}/records?limit=47&cursor={page['cursor']}")
            assert len(page["records"]) == min(47, 300 - len(got))
            got += values(page["records"])
    for partition in (0, 1):
        assert [each[1] for each in got if each[0] == partition] == list(range(150))


def test_where_a_page_begins(bridge, topic):
    bridge.produce(topic, [{"value": each, "timestamp": 1000 * each, "partition": each % 2} for each in (1, 2, 3)])
    assert values(bridge.get(f"/topics/{topic}/records?from=2000")["records"]) == [2, 3]
    assert values(bridge.get(f"/topics/{topic}/records?partition=1")["records"]) == [1, 3]
    page = bridge.get(f"/topics/{topic}/records?from=latest&timeout=10")
    assert (page["records"], page["at_end"]) == ([], True)
    with bridge.connect() as connection:
        connection.request("GET", f"/topics/{topic}/records?cursor={page['cursor']}&timeout=60000")
        bridge.write(topic, [4])
        assert b'"value":4' in connection.getresponse().read()
    for query in ("cursor=nonsense", "form=latest", "limit=0"):
        assert bridge.ask("GET", f"/topics/{topic}/records?{query}").status == 422
    assert bridge.ask("GET", f"/topics/{topic}/records?partition=2").status == 404
    assert bridge.ask("GET", "/topics/there-is-none/events").status == 404


def test_a_cursor_reports_what_it_skips(cluster, bridge, topic):
    def next_page():
        nonlocal cursor
        page = bridge.get(f"/topics/{topic}/records?cursor={cursor}")
        cursor = page["cursor"]
        return [tuple(each.values()) for each in page["gaps"]], values(page["records"])

    bridge.write(topic, range(5))
    cursor = bridge.get(f"/topics/{topic}/records?limit=1")["cursor"]
    with Admin(cluster.bootstrap) as admin:
        admin.delete_records({(topic, 0): 3})
        assert next_page() == ([("deleted", 0, 1, 3)], [3, 4])
        admin.create_partitions({topic: 3})
        bridge.write(topic, [5], partition=2)
        assert next_page() == ([], [5])
        admin.delete_topics([topic])
    cluster.create_topic(topic)
    with Producer(cluster.bootstrap) as producer:
        producer.send(topic, b"6")
    assert next_page() == ([("topic_recreated", None, None, None)], [6])


def test_an_undecodable_record_keeps_its_place(bridge, topic):
    records = [{"key": "k", "value": each, "partition": 0} for each in ("1", "{", '{\n"a": "\\n"}')]
    bridge.produce(topic, records, "text")
    with bridge.events(f"/topics/{topic}/events?from=earliest") as events:
        _, first, bad, last = (each.json for each in islice(events, 4))
    assert (first["value"], last["value"]) == (1, {"a": "\n"})
    assert (bad["key"], bad["raw_value"], "value" in bad, "json" in bad["error"]) == ("k", b64(b"{"), False, True)


def test_a_stream_resumes_on_another_bridge_even_before_its_first_record(cluster, bridge, topic):
    bridge.write(topic, [0])
    with bridge.events(path := f"/topics/{topic}/events") as events:
        position = next(events)
    bridge.write(topic, [1, 2])
    with running_bridge(cluster.bootstrap) as other, other.events(path, position.id) as events:
        first = list(islice(events, 2))[1]
    with bridge.events(path, first.id) as events:
        got = [first, list(islice(events, 2))[1]]
        for value in (3, 4):
            bridge.write(topic, [value], value % 2)
            got.append(next(events))
    assert [each.json["value"] for each in got] == [1, 2, 3, 4]


@pytest.mark.costly
def test_an_open_stream_gets_new_partitions_and_ends_with_its_topic(cluster, bridge, topic):
    with bridge.events(f"/topics/{topic}/events") as events, Admin(cluster.bootstrap) as admin:
        next(events)
        admin.create_partitions({topic: 3})
        bridge.write(topic, [1], partition=2)
        assert next(events).json["value"] == 1
        admin.delete_topics([topic])
        assert [(each.name, each.json["error_code"]) for each in events] == [("failure", 40401)]


def test_aborted_records_and_markers_are_passed(cluster, topic):
    with Producer(cluster.bootstrap, transactional_id=new_name()) as producer:
        with pytest.raises(KeyError), producer.transaction():  # noqa: PT012
            producer.send(topic, b"1", partition=0)
            raise KeyError
        with producer.transaction():
            producer.send(topic, b"2", partition=0)
    with running_bridge(cluster.bootstrap, {}) as bridge:
        page = bridge.get(f"/topics/{topic}/records?timeout=60000")
        assert (values(page["records"]), page["at_end"]) == ([2], True)
        assert values(bridge.get(f"{bridge.consumer(new_name(), [topic])}/records?timeout=60000")) == [2]
    with running_bridge(cluster.bootstrap, {"kafka.consumer.isolation.level": "read_uncommitted"}) as bridge:
        assert values(bridge.get(f"/topics/{topic}/records?timeout=60000")["records"]) == [1, 2]


def test_a_reader_that_does_not_read_is_sent_little_and_holds_nobody_up(cluster, topic):
    with Producer(cluster.bootstrap) as producer:
        producer.send_columns(topic, [os.urandom(10_000)] * 3000)
    with running_bridge(cluster.bootstrap, {"barnabas.bridge.max.streams": "1"}) as bridge, bridge.connect() as slow:
        slow.connect()
        slow.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        slow.request("GET", path := f"/topics/{topic}/events?from=earliest&format=binary")
        eventually(lambda: metric(bridge, "records"))
        with bridge.events(path) as events:
            assert [each.name for each in events] == ["failure"]
        page, read = {"cursor": "", "at_end": False}, 0
        while not page["at_end"]:
            page = bridge.get(f"/topics/{topic}/records?format=binary&limit=3000&cursor={page['cursor']}")
            assert len(page["records"]) < 500
            read += len(page["records"])
        assert (read, metric(bridge, "records") - read < 1500) == (3000, True)
        slow.close()
        eventually(lambda: metric(bridge, "streams") == 0)
