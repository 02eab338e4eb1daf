"""`barnabas streams` describes an application, and resets it without touching anything else."""

import json

import msgspec
import pytest

from barnabas import testing
from barnabas.client.blocking import Admin, Producer
from barnabas.streams import App
from barnabas.streams.status import Deployment
from tests.support.cli.command_harness import run_here
from tests.support.console.lags import topic_with_markers
from tests.support.console.scenes import Scenes
from tests.support.waiting import eventually


@pytest.fixture(scope="module")
def kafka():
    with testing.kafka() as running:
        running.create_topics({"in": 2, "out": 1, "order-status": 1})
        with Producer(running.bootstrap) as producer:
            for topic in ("in", "in", "order-status"):
                producer.send(topic, b"1", key=b"a")
        yield running


@pytest.fixture
def streams(kafka):
    return lambda *words: run_here("streams", *words, "--bootstrap", kafka.bootstrap)


def counting(kafka, folder, name, store="seen"):
    app = App(name, kafka.bootstrap, state_dir=folder, status_interval=0.2)
    app.stream("in").group_by(lambda value: "all").count(name=store).to("out")
    return app


def topics(kafka, prefix):
    with Admin(kafka.bootstrap) as admin:
        return [topic.name for topic in admin.list_topics() if topic.name.startswith(prefix)]


def test_an_application_is_described_while_it_runs_and_counts_from_zero_after_a_reset(kafka, streams, tmp_path):
    def described():
        return json.loads(streams("describe", "shop", "--json").stdout)

    app = counting(kafka, tmp_path, "shop")
    seen = app.store("seen", timeout=120).blocking
    with app.running() as instance:
        eventually(lambda: seen.get("all") == 2)
        eventually(lambda: described()["steps"][-1]["received"] == 2 and described()["lag"] == 0, pause=0.2)
        text = streams("describe", "shop").stdout
        assert "application shop: " in text
        assert all(word in text for word in (instance.name, "shop-seen-changelog", "in-1"))
        assert "dead letters go to shop-dead-letters" in text
        refused = streams("reset", "shop")
        assert (refused.returncode, instance.name in refused.stderr) == (1, True)
    assert (described()["state"], described()["lag"]) == ("stopped", None)
    listed = [each["name"] for each in json.loads(streams("list", "--json").stdout)]
    assert ("shop" in listed, "order" in listed) == (True, False)
    own = ["shop-seen-changelog", "shop-seen-repartition", "shop-status"]
    assert json.loads(streams("reset", "shop", "--dry-run", "--json").stdout)["topics"] == own
    assert topics(kafka, "shop") == ["shop-dead-letters", *own]
    assert "deleted the topic shop-status" in streams("reset", "shop").stdout
    eventually(lambda: topics(kafka, "shop") == ["shop-dead-letters"])
    with app.running():
        eventually(lambda: len(kafka.records("out", committed=True)) == 4)
    assert [record.value for record in kafka.records("out", committed=True)] == [b"1", b"2", b"1", b"2"]


def test_a_reset_spares_the_topics_of_others_whatever_the_status_says(kafka, streams, tmp_path):
    def publish(name, description):
        kafka.create_topic(f"{name}-status")
        with Producer(kafka.bootstrap) as producer:
            deployment = Deployment(description=description, guarantee="exactly_once")
            producer.send(f"{name}-status", msgspec.json.encode(deployment), key=b"topology")

    greedy = counting(kafka, tmp_path, "mall", "eu-seen").describe()
    for topic in ("in", "other-seen-changelog", "mall-own-changelog"):
        greedy.stores[topic] = msgspec.structs.replace(greedy.stores["eu-seen"], changelog=topic)
    publish("mall", greedy)
    publish("mall-eu", counting(kafka, tmp_path, "mall-eu").describe())
    kept = ["mall-eu-seen-changelog", "mall-retired-changelog"]
    kafka.create_topics(dict.fromkeys([*kept, "mall-own-changelog", "other-seen-changelog"], 1))
    done = json.loads(streams("reset", "mall", "--json").stdout)
    assert (done["topics"], done["left"]) == (["mall-own-changelog", "mall-status"], kept)
    eventually(lambda: topics(kafka, "mall") == [kept[0], "mall-eu-status", kept[1]])


@pytest.mark.parametrize("verb", ["describe", "reset"])
@pytest.mark.parametrize(("name", "text"), [("nobody", "there is no streams application"), ("order", "does not hold")])
def test_something_that_is_no_application_is_refused(kafka, streams, verb, name, text):
    done = streams(verb, name)
    assert (done.returncode, text in done.stderr) == (1, True)
    assert topics(kafka, "order") == ["order-status"]


def test_an_application_that_has_read_everything_is_not_behind_by_markers(kafka, streams, tmp_path):
    def lags():
        return {each["name"]: each["lag"] for each in json.loads(streams("list", "--json").stdout)}

    app = App("marked", kafka.bootstrap, state_dir=tmp_path, status_interval=0.2)
    with Scenes(kafka.bootstrap) as scenes:
        app.stream(topic_with_markers(scenes)).to(scenes.topic("copy", records=0))
    with app.running():
        eventually(lambda: lags().get("marked") == 0, pause=0.2)
