"""Balance, drain and their throttles: also when the job is stopped, the console ends, or a broker dies."""

from __future__ import annotations

import pytest

from barnabas import testing
from barnabas.client.admin import BROKER, NewTopic
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.console.scenes import Scenes
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def running():
    with testing.cluster(brokers=2, controllers=1) as started:
        yield started


@pytest.fixture
def scenes(running):
    with Scenes(running.bootstrap) as opened:
        yield opened
        opened.admin.delete_topics(each.name for each in opened.admin.list_topics() if not each.internal)


@pytest.fixture
def console(running):
    with running_console(running.bootstrap) as url, Browser(url) as browser:
        yield browser


def is_throttled(scenes):
    rates = (scenes.setting(BROKER, str(each), "leader.replication.throttled.rate") for each in scenes.broker_ids())
    return any(each is not None and each.source == "broker" for each in rates)


def slow_topic(scenes, broker):
    """At 1 kB a second, its moves take hours."""
    return scenes.topic("slow", on=[broker] * 2, records=12, size=500_000)


def test_a_balance_makes_the_previewed_moves_and_removes_its_throttles(console, scenes):
    one, two = scenes.broker_ids()
    topic = scenes.topic("skewed", on=[one] * 6)
    preview = console.preview("balance", watch="0", throttle="50MB")
    assert [row[3] for row in preview.rows()] == ["6 → 3", "0 → 3"]
    assert "Moved 3 partitions" in console.finish(console.agree(preview)).text
    partitions = scenes.admin.describe_topics([topic])[topic].partitions
    moved = [f"{topic}-{index}" for index, each in sorted(partitions.items()) if each.replicas[0] == two]
    assert moved == sorted(row[0] for row in preview.rows(1))
    eventually(lambda: not is_throttled(scenes))


@pytest.mark.parametrize("action", ["balance", "broker-drain"])
def test_a_plan_that_is_out_of_date_changes_nothing(console, scenes, action):
    one, _ = scenes.broker_ids()
    topic = scenes.topic("skewed", on=[one] * 6, records=0)
    preview = console.preview(action, broker=one, watch="0")
    scenes.admin.delete_topics([topic])
    eventually(lambda: not scenes.admin.list_topics())
    assert "the plan is out of date" in console.finish(console.agree(preview, str(one))).text
    assert "is not cordoned" in console.preview("broker-undo", broker=one).text


def test_a_drain_outlives_its_job_and_its_console_and_is_undone(running, console, scenes):
    one, _ = scenes.broker_ids()
    topic = slow_topic(scenes, one)
    with running_console(running.bootstrap) as url, Browser(url) as first:
        job = first.act("broker-drain", str(one), broker=one, throttle="1kB")
        first.until(job.url, "copied")
        first.post(job.url)
        assert "go on, with their limit" in first.finish(job).text
    assert "2 partitions are moving" in console.until("/brokers", "cordoned").text
    assert [row[0] for row in console.until("/brokers/moves", "1 kB/s").rows()] == [f"{topic}-0", f"{topic}-1"]
    assert "must finish moving first" in console.preview("balance", 409, watch="0").text
    assert "keeps 2 partitions" in console.act("broker-undo", broker=one).text
    eventually(lambda: scenes.brokers_of(topic) == [one, one] and not is_throttled(scenes))


def test_undoing_a_drain_ends_the_job_that_runs_it(console, scenes):
    one, _ = scenes.broker_ids()
    topic = slow_topic(scenes, one)
    job = console.act("broker-drain", str(one), broker=one, throttle="1kB")
    console.until(job.url, "copied")
    console.act("broker-undo", broker=one)
    assert "was undone" in console.finish(job).text
    eventually(lambda: scenes.brokers_of(topic) == [one, one] and not is_throttled(scenes))


def test_cancelled_moves_fail_the_job_that_began_them(console, scenes):
    one, _ = scenes.broker_ids()
    topic = slow_topic(scenes, one)
    scenes.topic("slower", on=[one] * 4, records=12, size=500_000)
    job = console.act("balance", watch="0", throttle="1kB")
    console.until(job.url, "copied")
    assert "Cancelled" in console.act("moves-cancel").text
    assert "were cancelled or replaced" in console.finish(job).text
    eventually(lambda: scenes.brokers_of(topic) == [one, one] and not is_throttled(scenes))


def test_throttles_that_were_left_are_found_and_removed(console, scenes):
    scenes.admin.alter_configs(BROKER, {str(scenes.broker_ids()[0]): {"leader.replication.throttled.rate": "1000"}})
    console.until("/brokers", "Replication is throttled, though no partition is moving")
    assert "the throttles are removed" in console.finish(console.act("moves-finish")).text
    eventually(lambda: not is_throttled(scenes))


def test_preferred_leaders_are_elected(console, scenes):
    one, two = scenes.broker_ids()
    scenes.admin.create_topics([NewTopic("led", assignments=[[one, two]])])
    scenes.admin.alter_partition_reassignments({("led", 0): [two, one]})
    eventually(lambda: "leader of led-0" in console.preview("elect-leaders").text)
    console.act("elect-leaders")
    eventually(lambda: scenes.admin.describe_topics(["led"])["led"].partitions[0].leader == two)


@pytest.mark.costly
def test_a_broker_is_cordoned_filled_drained_stopped_and_unregistered(running, console, scenes):
    one, two = scenes.broker_ids()
    topic = scenes.topic("skewed", on=[one] * 6)
    console.act("broker-cordon", broker=two)
    console.until(f"/brokers/{two}", "cordoned")
    assert "Moved" in console.finish(console.act("broker-fill", broker=two, watch="0")).text
    assert scenes.brokers_of(topic) == [one] * 3 + [two] * 3
    assert "is empty and can be stopped" in console.finish(console.act("broker-drain", str(two), broker=two)).text
    running.node(two).kill()
    for tab in ("", "/settings"):
        console.until(f"/brokers/{two}{tab}", "This broker does not answer")
    eventually(lambda: console.preview("broker-forget", None, broker=two).status == 200, pause=0.5)
    console.act("broker-forget", str(two), broker=two)
    eventually(lambda: scenes.broker_ids() == [one])
