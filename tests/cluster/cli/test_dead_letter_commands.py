"""`barnabas dead-letters` against a broker."""

from __future__ import annotations

import json
import re

import pytest

import barnabas.testing
from barnabas.client import DeadLetters, NewTopic
from barnabas.client.blocking import Admin, Consumer, Producer
from tests.support.cli.command_harness import run_here
from tests.support.client.guide import GUIDE, run_example
from tests.support.client.kinds import KINDS

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def bootstrap():
    with barnabas.testing.embedded() as address:
        yield address


@pytest.fixture
def topic(bootstrap, request):
    """A topic of two partitions. Its dead letters go to `NAME.dead`."""
    name = request.node.name[:40]
    with Admin(bootstrap) as admin:
        admin.create_topics([NewTopic(name, 2), NewTopic(f"{name}.dead", 2)])
    return name


def run(bootstrap, line):
    return run_here("dead-letters", *line.split(), "--bootstrap", bootstrap)


def facts(bootstrap, line):
    done = run(bootstrap, f"{line} --json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def counts(bootstrap, line):
    return {each["cause"]: each["count"] for each in facts(bootstrap, f"show {line}")}


def read(bootstrap, topic, start=0):
    with Consumer(bootstrap) as consumer:
        consumer.assign({(topic, 0): start, (topic, 1): start}, stop_at_end=True)
        return sorted((each.partition, each.key, each.value, each.headers) for each in consumer)


def fail(record):
    raise KeyError("\x1b[2J") if record.value == b"a" else json.JSONDecodeError("bad", "", 0)


def test_causes_are_shown_and_replayed_once(bootstrap, topic):
    with Producer(bootstrap) as producer:
        for number, value in enumerate((b"a", b"a", b"b", b"b", b"a", b"a")):
            producer.send(topic, value, key=b"%d" % number, partition=number % 2, headers=[("own", None)])
    written, dead = read(bootstrap, topic), f"{topic}.dead"
    with Consumer(bootstrap, group=topic) as consumer:
        consumer.assign({(topic, 0): 0, (topic, 1): 0}, stop_at_end=True)
        consumer.handle(fail, DeadLetters(dead, attempts=1))
    both = {"KeyError": 4, "json.decoder.JSONDecodeError": 2}
    assert counts(bootstrap, dead) == both
    assert counts(bootstrap, f"{dead} --source other") == {}
    shown = run(bootstrap, f"show {dead} --cause KeyError").stdout
    assert "in fail" in shown
    assert "\x1b" not in shown

    assert facts(bootstrap, f"replay {dead} --dry-run") == {"sent": {topic: 6}, "gone": 0, "dry_run": True}
    assert run(bootstrap, f"replay {dead} --cause JSONDecodeError").stdout == f"sent 2 records to {topic}\n"
    assert counts(bootstrap, dead) == {"KeyError": 4}
    assert facts(bootstrap, f"replay {dead}")["sent"] == {topic: 4}
    assert "no dead letters to replay" in run(bootstrap, f"replay {dead}").stdout
    assert read(bootstrap, topic, start=3) == written
    assert counts(bootstrap, f"{dead} --all") == both
    assert facts(bootstrap, f"replay {dead} --all --cause KeyError")["sent"] == {topic: 4}
    assert counts(bootstrap, dead) == {}


@pytest.mark.parametrize(
    ("source", "text"),
    [(None, "--to"), ("missing", "missing"), ("__consumer_offsets", "internal topic"), ("no topic!", "no topic!")],
)
def test_nothing_is_sent_unless_all_can_be(bootstrap, source, text):
    topic = f"refused-{len(source or '')}"
    with Producer(bootstrap) as producer, Admin(bootstrap) as admin:
        admin.create_topics([NewTopic(topic, 2), NewTopic(f"{topic}.dead", 1)])
        for origin in (topic, source):
            producer.send(f"{topic}.dead", b"v", key=b"k", headers=[("__connect.errors.topic", origin)])
    done = run(bootstrap, f"replay {topic}.dead")
    assert (done.returncode, text in done.stderr) == (1, True), done.stderr
    assert read(bootstrap, topic) == []
    assert facts(bootstrap, f"replay {topic}.dead --to {topic}")["sent"] == {topic: 2}


def test_a_connectors_dead_letters_go_back_to_a_topic_that_it_reads(bootstrap, topic):
    with Producer(bootstrap) as producer, Admin(bootstrap) as admin:
        admin.alter_group_offsets("connect-search", {(topic, 0): 0})
        headers = {"__connect.errors.topic": topic, "__connect.errors.connector.name": "search"}
        producer.send(f"{topic}.dead", b"v", headers=headers)
    assert facts(bootstrap, f"replay {topic}.dead")["sent"] == {topic: 1}


def test_a_share_groups_letters_point_to_records(bootstrap, topic):
    def point_to(offset, value=None):
        origin = {"topic": topic, "partition": "1", "offset": str(offset), "group": "workers", "message": "Rejected."}
        producer.send(f"{topic}.dead", value, headers={f"__dlq.errors.{name}": text for name, text in origin.items()})

    with Producer(bootstrap) as producer, Admin(bootstrap) as admin:
        for value in (b"deleted", b"kept"):
            producer.send(topic, value, key=b"k", partition=1, headers={"own": b"1"})
        admin.delete_records({(topic, 1): 1})
        point_to(0)
        point_to(1)
        point_to(99)
    assert counts(bootstrap, f"{topic}.dead") == {"Rejected.": 3}
    refused = run(bootstrap, f"replay {topic}.dead --dry-run")
    assert f"`barnabas dead-letters replay {topic}.dead --source {topic}`" in " ".join(refused.stderr.split())
    assert facts(bootstrap, f"replay {topic}.dead --source {topic}") == {
        "sent": {topic: 1},
        "gone": 2,
        "dry_run": False,
    }
    assert read(bootstrap, topic, start="earliest") == [(1, b"k", b"kept", [("own", b"1")])] * 2


@pytest.mark.parametrize(("option", "again"), [("--skip-newer", [b"failed"]), ("--send-newer", [b"failed", b"other"])])
def test_a_replay_stops_at_a_record_that_is_newer_than_its_letter(bootstrap, topic, option, again):
    topic += option
    with Admin(bootstrap) as admin:
        admin.create_topics([NewTopic(topic, 2)])
    with Producer(bootstrap) as producer:
        for value, earlier in ((b"failed", 0), (b"other", 5000)):
            sent = producer.send(topic, value, partition=0)
            headers = {f"__dlq.errors.{name}": str(getattr(sent, name)) for name in ("topic", "partition", "offset")}
            producer.send(f"{topic}.dead", None, headers=headers, partition=0, timestamp=sent.timestamp - earlier)
    done = run(bootstrap, f"replay {topic}.dead --source {topic}")
    assert (done.returncode, option in done.stderr) == (1, True), done.stderr
    assert run(bootstrap, f"replay {topic}.dead --source {topic} {option}").returncode == 0
    assert [each[2] for each in read(bootstrap, topic)] == sorted([b"failed", b"other", *again])


def test_the_guides_example(bootstrap, capsys):
    example, concurrent = re.findall(r"```python\n(.*?)```", GUIDE.with_name("dead-letters.md").read_text(), re.DOTALL)
    for kind in KINDS:
        run_example(example.replace('"payments', f'"payments-{kind}'), bootstrap, kind)
        assert re.findall("booked .*", capsys.readouterr().out) == ["booked 3", "booked 7"]
        assert counts(bootstrap, f"payments-{kind}.dead") == {"KeyError": 1, "json.decoder.JSONDecodeError": 1}
        start = example[: example.index("async with Consumer")]
        run_example((start + concurrent).replace('"payments', f'"many-{kind}'), bootstrap, kind)
        assert capsys.readouterr().out.count("booked") == 2
        assert counts(bootstrap, f"many-{kind}.dead") == counts(bootstrap, f"payments-{kind}.dead")
