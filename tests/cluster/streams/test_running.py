"""An application runs in each kind of program, commits exactly, and says why when it cannot run."""

import ast
import asyncio
import json
import re
import threading
import urllib.request
from dataclasses import dataclass
from pathlib import Path

import msgspec
import pytest
import trio

from barnabas.client import ConfigurationError, NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.client.cluster import Cluster
from barnabas.client.config_kinds import TOPIC
from barnabas.client.security import SecuritySettings
from barnabas.streams import App, DeadLetterTopic, StepFailed, StreamsError, TopologyError, tumbling
from barnabas.streams.runtime.settings import Options, Settings
from barnabas.streams.status import read_status
from tests.support.waiting import eventually

DOCS = Path(__file__).parents[3] / "docs"


@dataclass
class Order:
    amount: int


@dataclass
class User:
    country: str


@dataclass
class Sale:
    country: str
    amount: int


@pytest.fixture
def new_app(barnabas, tmp_path):
    def new(**options):
        access = {} if barnabas.access is None else barnabas.access.barnabas
        return App("shop", barnabas.bootstrap, **{"state_dir": tmp_path, "session_timeout": 6, **access, **options})

    return new


def send(kafka, topic, *records, timestamp=None):
    with Producer(kafka.bootstrap, **({} if kafka.access is None else kafka.access.barnabas)) as producer:
        for key, value in records:
            producer.send(topic, json.dumps(value).encode(), key=key.encode(), timestamp=timestamp)


def latest(kafka, topic):
    return {each.key.decode(): json.loads(each.value) for each in kafka.records(topic, committed=True)}


def counting(app, name="seen"):
    app.stream("in").group_by_key().count(name=name).to("out")
    return app


def status_of(kafka):
    async def read():
        async with Cluster(kafka.bootstrap) as cluster:
            return await read_status(cluster, "shop")

    return trio.run(read)


@pytest.mark.barnabas(topics={"orders": 2, "users": 2, "spent": 1}, settings={"log.retention.ms": -1})
def test_a_join_and_a_windowed_sum_give_final_results(barnabas, new_app):
    app = new_app(metrics_listener="127.0.0.1:0", status_interval=0.2)
    orders = app.stream("orders", key=str, value=Order)
    users = app.table("users", key=str, value=User)
    sales = orders.filter(lambda order: order.amount > 0).join(users, lambda o, user: Sale(user.country, o.amount))
    spent = sales.group_by(lambda sale: sale.country).window(tumbling(60, grace=5))
    spent.sum(lambda sale: sale.amount, name="spent").final().to("spent")
    send(barnabas, "users", ("ann", {"country": "NO"}), ("bob", {"country": "NO"}), timestamp=1)
    send(barnabas, "orders", ("ann", {"amount": 3}), ("bob", {"amount": 4}), ("bob", {"amount": -1}), timestamp=1000)
    with app.running() as instance:
        eventually(lambda: len(barnabas.records("shop-spent-repartition", committed=True)) == 2)
        send(barnabas, "orders", ("ann", {"amount": 9}), timestamp=70_000)
        assert [record.value for record in barnabas.wait_for_records("spent", committed=True)] == [b"7"]
        eventually(lambda: status_of(barnabas).instances[instance.name].steps.get("orders", None))
        with urllib.request.urlopen(f"http://127.0.0.1:{instance.metrics_port}/metrics") as page:
            text = page.read().decode()
        assert 'barnabas_streams_records_total{step="orders"} 4.0' in text
        assert 'barnabas_streams_tasks{role="active"} 4.0' in text
        assert 'barnabas_service_ready{role="streams"} 1.0' in text
        with urllib.request.urlopen(f"http://127.0.0.1:{instance.metrics_port}/health/live") as page:
            assert page.read().strip() == b"alive"
    documented = re.findall(
        r"^\| `(barnabas_streams_\w+)`.*\| (.*) \|$", (DOCS / "reference/metrics.md").read_text(), re.M
    )
    assert documented == re.findall(r"^# HELP (barnabas_streams_\w+) (.*)$", text, re.M)
    status = status_of(barnabas)
    assert (status.instances, sorted(status.deployment.description.stores)) == ({}, ["spent", "users"])


@pytest.mark.costly
@pytest.mark.barnabas(topics={"in": 1, "out": 1})
@pytest.mark.parametrize("guarantee", ["exactly_once", "at_least_once"])
def test_a_restart_reads_no_changelog_but_a_lost_or_damaged_folder_does(barnabas, new_app, tmp_path, guarantee):
    def run_until(count, **options):
        send(barnabas, "in", ("a", 1))
        with counting(new_app(guarantee=guarantee, **options)).running() as instance:
            eventually(lambda: latest(barnabas, "out") == {"a": count})
        return instance.counts.restored

    assert (run_until(1), run_until(2), run_until(3, state_dir=tmp_path / "other")) == (0, 0, 2)
    assert run_until(4) == 1
    [file] = (*tmp_path.glob("shop/0/rocksdb/CURRENT"), *tmp_path.glob("shop/0/sqlite/state.db"))
    file.write_text("nonsense")
    assert run_until(5) == 4


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
@pytest.mark.parametrize("library", [trio, asyncio])
def test_async_functions_run_on_the_programs_loop_and_blocking_ones_do_not_stop_it(barnabas, new_app, library):
    entered, may_return = threading.Event(), threading.Event()

    def block(value):
        entered.set()
        return may_return.wait() and value

    async def double(value):
        await library.sleep(0)
        return 2 * value

    async def main():
        async with app.running():
            while not entered.is_set():
                await library.sleep(0.01)
            may_return.set()

    app = new_app()
    app.stream("in").map(block).map_async(double).to("out")
    send(barnabas, "in", ("a", 21))
    trio.run(main) if library is trio else asyncio.run(main())
    assert latest(barnabas, "out") == {"a": 42}


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
@pytest.mark.parametrize("kind", ["trio", "asyncio", "plain", "run"])
def test_a_failing_step_ends_the_block_and_commits_nothing_of_its_batch(barnabas, new_app, kind):
    app = new_app()
    app.stream("in").map(lambda value: 1 / value).to("out")
    send(barnabas, "in", ("a", 1), ("a", 0))

    async def main(sleep):
        async with app.running():
            await sleep(3600)

    def plain():
        with app.running() as instance:
            eventually(lambda: instance.status().state == "failed")

    runs = {"trio": lambda: trio.run(main, trio.sleep), "asyncio": lambda: asyncio.run(main(asyncio.sleep))}
    with pytest.raises(StepFailed, match="topic in, partition 0, offset 1") as caught:
        (runs | {"plain": plain, "run": app.run})[kind]()
    assert isinstance(caught.value.__cause__, ZeroDivisionError)
    assert barnabas.records("out", committed=True) == []
    [failed] = status_of(barnabas).instances.values()
    assert (failed.state, failed.error) == ("failed", str(caught.value))


@pytest.mark.barnabas(topics={"in": 1, "users": 2, "out": 1, "bad": 1})
def test_a_global_table_is_read_before_the_first_record_and_only_its_tail_after_a_restart(barnabas, new_app):
    def run_until(expected):
        app = new_app(on_undecodable=DeadLetterTopic("bad"))
        users = app.global_table("users", value=User)
        app.stream("in").join(users, lambda _, user: user.country).to("out")
        with app.running() as instance:
            eventually(lambda: {each.key.decode() for each in barnabas.records("out", committed=True)} == expected)
        return instance.counts.restored

    send(barnabas, "users", *((name, {"country": "NO"}) for name in "abcd"), ("x", "nonsense"))
    send(barnabas, "in", ("a", 1), ("d", 1))
    assert run_until({"a", "d"}) == 5
    send(barnabas, "users", ("e", {"country": "SE"}))
    send(barnabas, "in", ("b", 1), ("e", 1))
    assert run_until({"a", "b", "d", "e"}) == 1
    assert barnabas.values("bad") == [b'"nonsense"']


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
def test_a_result_that_the_broker_will_never_take_stops_the_application(barnabas, new_app):
    app = new_app()
    app.stream("in").map(lambda size: "x" * size).to("out")
    send(barnabas, "in", ("a", 1), ("a", 2_000_000), ("a", 1))
    with pytest.raises(StreamsError, match=r"out-0.*TOO_LARGE"):
        app.run()
    assert barnabas.records("out", committed=True) == []


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
def test_a_changelog_of_windows_gets_the_settings_that_keep_its_state(barnabas, new_app):
    def settings():
        [configs] = admin.describe_configs(TOPIC, [changelog]).values()
        return {config.name: config.value for config in configs if config.name in wrong}

    changelog, wrong = "shop-seen-changelog", {"cleanup.policy": "compact,delete", "delete.retention.ms": "1"}
    app = new_app(in_memory=True)
    app.stream("in").group_by_key().window(tumbling(60)).count(name="seen").to("out")
    with Admin(barnabas.bootstrap) as admin:
        admin.create_topics([NewTopic(changelog, 1, configs=wrong)])
        with app.running():
            eventually(lambda: settings() == {"cleanup.policy": "compact", "delete.retention.ms": "345600000"})


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
def test_the_group_none_can_be_queried_after_a_restore(barnabas, new_app):
    send(barnabas, "in", ("", 1))
    for count in (1, 2):
        with Producer(barnabas.bootstrap) as producer:
            producer.send("in", b"1")
        app = counting(new_app(in_memory=True))
        seen = app.store("seen", timeout=120).blocking
        with app.running():
            eventually(lambda seen=seen, count=count: seen.get(None) == count)
            assert seen.range() == [("", 1), (None, count)]


def refusal(app):
    with pytest.raises(TopologyError) as caught, app.running():
        pytest.fail("it has started")
    return str(caught.value)


@pytest.mark.barnabas(topics={"in": 2, "users": 3, "out": 1})
def test_inputs_that_are_not_co_partitioned_are_refused(new_app):
    app = new_app()
    app.stream("in").join(app.table("users"), max).to("out")
    assert "in has 2, users has 3" in refusal(app)


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
def test_an_edit_that_would_orphan_or_mix_state_is_refused(barnabas, new_app):
    send(barnabas, "in", ("a", 1))
    with counting(new_app()).running():
        barnabas.wait_for_records("out", committed=True)
    assert "no step uses the store seen" in refusal(counting(new_app(), "other"))
    with counting(new_app(retired=["seen"]), "other").running():
        pass
    assert "the new store seen would begin with" in refusal(counting(new_app(retired=["other"])))
    with Admin(barnabas.bootstrap) as admin:
        admin.create_partitions({"in": 2})
    assert "number of partitions" in refusal(counting(new_app(), "other"))


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
def test_a_changelog_that_would_lose_state_is_refused(barnabas, new_app):
    barnabas.create_topic("shop-seen-changelog")
    assert "needs cleanup.policy=compact, but has delete" in refusal(counting(new_app()))


@pytest.mark.barnabas(topics={"in": 1, "out": 1}, secure=True)
def test_it_logs_in_over_tls(barnabas, new_app):
    send(barnabas, "in", ("a", 1))
    with counting(new_app(in_memory=True)).running():
        eventually(lambda: latest(barnabas, "out") == {"a": 1})


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"standby": 1}, "did you mean standbys?"),
        ({"standbys": -1}, "standbys=-1: Expected `int` >= 0"),
        ({"guarantee": "once"}, "guarantee='once'"),
        ({"topic_configs": {"cleanup.policy": "delete"}}, "cannot set cleanup.policy"),
        ({"topic_configs": {"retention.ms": "1"}}, "cannot set retention.ms"),
        ({"topic_configs": {"delete.retention.ms": "1"}}, "cannot set delete.retention.ms"),
        ({"topic_configs": {"message.timestamp.type": "LogAppendTime"}}, "cannot set message.timestamp.type"),
    ],
)
def test_a_wrong_option_is_named(options, text):
    with pytest.raises(ConfigurationError, match=text):
        App("shop", **options)


def test_the_manual_has_each_option_with_its_default():
    page = (DOCS / "reference/streams.md").read_text().partition("## Options")[2]
    documented = {name: ast.literal_eval(value) for name, value in re.findall(r"^\| `(\w+)` \| `(.*?)`", page, re.M)}
    defaults = msgspec.structs.asdict(Settings())
    assert documented == {name: value for name, value in defaults.items() if not name.startswith("query_")}
    assert defaults.keys() == Options.__annotations__.keys() - SecuritySettings.__annotations__.keys()


@pytest.mark.barnabas(topics={"lines": 1, "lengths": 1})
def test_the_manuals_example_runs(barnabas):
    [example] = re.findall(r"^```python\n(.*?)^```$", (DOCS / "streams/running.md").read_text(), re.S | re.M)
    exec(example, {"BOOTSTRAP": barnabas.bootstrap})
    assert barnabas.records("lengths-status")[-1].value is None


@pytest.mark.barnabas(topics={"in": 1, "out": 1})
def test_topic_configs_reach_every_internal_topic(barnabas, new_app):
    app = new_app(in_memory=True, topic_configs={"segment.bytes": "7000000"})
    app.stream("in").group_by(str).count(name="seen").to("out")
    with app.running(), Admin(barnabas.bootstrap) as admin:
        names = [topic.name for topic in admin.list_topics() if "shop" in topic.name]
        described = admin.describe_configs(TOPIC, names).values()
    assert [each.value for configs in described for each in configs if each.name == "segment.bytes"] == ["7000000"] * 4
