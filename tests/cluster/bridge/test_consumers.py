"""Consumer instances: no empty first poll, and no commit of what the caller has not got."""

import pytest

from barnabas.client.blocking import Admin
from tests.support.bridge import b64, new_name, running_bridge, values
from tests.support.waiting import eventually


def committed(bridge, group, topic):
    other = bridge.consumer(group)
    found = bridge.ok("GET", f"{other}/offsets", {"partitions": [{"topic": topic, "partition": 0}]})["offsets"]
    bridge.ok("DELETE", other)
    return found[0]["offset"] if found else None


def test_the_first_poll_has_the_records_however_short_its_timeout(bridge, topic):
    bridge.write(topic, [1, 2, 3])
    consumer = bridge.consumer(new_name(), [topic])
    assert values(bridge.get(f"{consumer}/records?timeout=0")) == [1, 2, 3]
    assert bridge.get(f"{consumer}/subscription") == {"topics": [topic], "partitions": [{topic: [0, 1]}]}
    bridge.ok("POST", f"{consumer}/positions", {"offsets": [{"topic": topic, "partition": 0, "offset": 1}]})
    assert values(bridge.get(f"{consumer}/records?timeout=0")) == [2, 3]
    assert bridge.get(f"{consumer}/records?timeout=0") == []


def test_a_member_without_partitions_has_joined(bridge, monkeypatch):
    monkeypatch.setattr("barnabas.bridge.clients.instances._SETTLE_SECONDS", 1000)
    assert bridge.get(f"{bridge.consumer(new_name(), ['there-is-none'])}/records?timeout=0") == []


def test_only_delivered_records_are_committed(bridge, topic):
    bridge.write(topic, range(10))
    consumer = bridge.consumer(group := new_name(), [topic])
    assert values(bridge.get(f"{consumer}/records?max_bytes=250")) == [0, 1]
    assert committed(bridge, group, topic) == 0
    assert values(bridge.get(f"{consumer}/records?max_bytes=1")) == [2]
    assert committed(bridge, group, topic) == 2
    bridge.ok("DELETE", consumer)
    assert committed(bridge, group, topic) == 3
    assert bridge.ask("GET", f"{consumer}/records").json["error_code"] == 40403


def test_a_successor_begins_where_an_empty_poll_has_left_off(bridge, topic):
    bridge.write(topic, [0])
    first = bridge.consumer(group := new_name(), [topic], **{"auto.offset.reset": "latest"})
    assert bridge.get(f"{first}/records?timeout=0") == []
    assert committed(bridge, group, topic) == 1
    bridge.write(topic, [1, 2])
    bridge.ok("POST", f"{first}/positions", {"offsets": [{"topic": topic, "partition": 0, "offset": 2}]})
    bridge.ok("DELETE", first)
    second = bridge.consumer(group, [topic], **{"auto.offset.reset": "latest"})
    assert values(bridge.get(f"{second}/records")) == [2]


def test_a_poll_that_its_caller_gave_up_takes_no_records(bridge, topic):
    consumer = bridge.consumer(new_name(), [topic])
    assert bridge.get(f"{consumer}/records?timeout=0") == []
    with bridge.connect() as connection:
        connection.request("GET", f"{consumer}/records?timeout=60000")
        bridge.get("/brokers")
    bridge.get("/brokers")
    bridge.write(topic, [1])
    assert values(bridge.get(f"{consumer}/records?timeout=30000")) == [1]


@pytest.mark.parametrize(("option", "stored"), [("enable.auto.commit", 1), ("auto.commit.enable", 2)])
def test_an_offset_means_what_it_means_to_the_proxy_that_the_client_knows(bridge, topic, option, stored):
    bridge.write(topic, range(4))
    consumer = bridge.consumer(group := new_name(), [topic], **{option: "false"})
    bridge.get(f"{consumer}/records")
    bridge.get(f"{consumer}/records?timeout=0")
    assert committed(bridge, group, topic) is None
    bridge.ok("POST", f"{consumer}/offsets", {"offsets": [{"topic": topic, "partition": 0, "offset": 1}]})
    assert committed(bridge, group, topic) == stored
    assert bridge.ask("POST", f"{consumer}/offsets").status == (204 if stored == 1 else 200)
    assert committed(bridge, group, topic) == 4


def test_an_undecodable_record_is_reported_once_between_the_others(bridge, topic):
    bridge.produce(topic, [{"value": each, "partition": 0} for each in ("1", "{", "3")], "text")
    path = f"{bridge.consumer(new_name(), [topic])}/records"
    assert values(bridge.get(path)) == [1]
    reply = bridge.ask("GET", path)
    assert (reply.status, reply.json["record"]["offset"], reply.json["record"]["raw_value"]) == (422, 1, b64(b"{"))
    assert values(bridge.get(path)) == [3]


def test_assignments_and_patterns(bridge, topic):
    bridge.write(topic, [1, 2])
    bridge.write(topic, [3], partition=1)
    consumer, places = bridge.consumer(new_name()), [{"topic": topic, "partition": each} for each in (0, 1)]
    assert bridge.ask("GET", f"{consumer}/records").status == 409
    bridge.ok("POST", f"{consumer}/assignments", {"partitions": places[:1]})
    assert values(bridge.get(f"{consumer}/records?max_bytes=1")) == [1]
    bridge.ok("POST", f"{consumer}/assignments", {"partitions": places})
    bridge.ok("POST", f"{consumer}/positions/end", {"partitions": places[1:]})
    assert values(bridge.get(f"{consumer}/records")) == [2]
    bridge.ok("POST", f"{consumer}/positions/beginning", {"partitions": places[1:]})
    assert bridge.get(f"{consumer}/assignments") == {"partitions": places}
    assert bridge.ask("POST", f"{consumer}/subscription", {"topics": [topic]}).status == 409
    assert (
        bridge.ask("GET", f"{consumer}/records", None, {"Accept": "application/vnd.kafka.text.v2+json"}).status == 406
    )
    bridge.ok("DELETE", f"{consumer}/subscription")
    for bad in ("(", "(a{60000}){60000}"):
        assert bridge.ask("POST", f"{consumer}/subscription", {"topic_pattern": bad}).status == 422
    bridge.ok("POST", f"{consumer}/subscription", {"topic_pattern": rf"\Q{topic}\E"})
    assert values(bridge.get(f"{consumer}/records")) == [3]


@pytest.mark.costly
def test_a_second_member_takes_over_without_a_loss_or_a_duplicate(bridge, topic):
    for partition in (0, 1):
        bridge.write(topic, range(partition * 100, partition * 100 + 100), partition)
    first = bridge.consumer(group := new_name(), [topic])
    got = values(bridge.get(f"{first}/records?max_bytes=500"))
    second = bridge.consumer(group, [topic])

    def poll(*consumers, most=1):
        for each in consumers:
            got.extend(values(bridge.get(f"{each}/records?max_bytes={most}&timeout=0")))
        return len(got) >= 200

    eventually(lambda: poll(first) or bridge.get(f"{second}/assignments")["partitions"], pause=0.1)
    eventually(lambda: poll(first, second, most=2000))
    assert sorted(got) == list(range(200))


def test_records_of_a_dropped_topic_that_were_read_ahead_are_not_committed(cluster, bridge, topic):
    bridge.write(topic, range(10))
    consumer = bridge.consumer(group := new_name(), [topic], **{"enable.auto.commit": False})
    assert values(bridge.get(f"{consumer}/records?max_bytes=1")) == [0]
    bridge.ok("POST", f"{consumer}/subscription", {"topics": ["there-is-none"]})
    bridge.ask("POST", f"{consumer}/offsets")
    assert committed(bridge, group, topic) in (None, 1)


def test_an_idle_instance_leaves_its_group_without_a_commit(cluster, topic):
    settings = {"http.timeoutSeconds": "2", "barnabas.bridge.max.consumers": "1"}
    with running_bridge(cluster.bootstrap, settings) as bridge, Admin(cluster.bootstrap) as admin:
        bridge.write(topic, [1])
        consumer = bridge.consumer(group := new_name(), [topic], name="mine")
        assert bridge.ask("POST", f"/consumers/{group}", {"name": "mine"}).status == 409
        assert bridge.ask("POST", f"/consumers/{group}", {}).status == 503
        assert values(bridge.get(f"{consumer}/records")) == [1]
        eventually(lambda: not admin.describe_groups([group])[group].members)
        assert bridge.ask("GET", f"{consumer}/records").status == 404
        assert committed(bridge, group, topic) == 0
