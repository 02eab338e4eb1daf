"""Java's Connect worker and ours: the same calls get the same answers, and ours takes over what Java's has left.

The tests share one start of Java's worker, and the last one stops it.
"""

from __future__ import annotations

import json
import re

import pytest

from barnabas import testing
from barnabas.client.blocking import Producer
from tests.support.connect import java_worker as java
from tests.support.connect.workers import STRINGS, Rest, WorkerProcess
from tests.support.waiting import eventually

SOURCE = {
    "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
    "file": "in.txt",
    "topic": "lines",
    **STRINGS,
}
SINK = {"connector.class": "FileStreamSink", "file": "out.txt", "topics": "input", **STRINGS}
SETTINGS = {"exactly.once.source.support": "enabled", "offset.flush.interval.ms": "500"}
OWN = {"barnabas.connect.allowed.paths": "."}
POSITION = {"offsets": [{"partition": {"filename": "in.txt"}, "offset": {"position": 2}}]}
SINK_OFFSET = {
    "offsets": [{"partition": {"kafka_topic": "input", "kafka_partition": 0}, "offset": {"kafka_offset": 1}}]
}
VALIDATE = "PUT /connector-plugins/FileStreamSourceConnector/config/validate"


@pytest.fixture(scope="module")
def cluster():
    if (lacking := java.missing()) is not None:
        pytest.skip(lacking)
    with testing.kafka() as running:
        yield running


@pytest.fixture(scope="module")
def javas(cluster, tmp_path_factory):
    directory = tmp_path_factory.mktemp("java")
    with java.java_worker(cluster.bootstrap, directory, plugins=["file"], settings=SETTINGS) as worker:
        yield worker


class Conversation:
    """Notes each answer, without what differs by nature: addresses, versions and times."""

    def __init__(self, rest):
        self.rest, self.answers = rest, []

    def __call__(self, request, body=None, view=lambda found: found):
        answer = self.rest.request(*request.split(), json=body)
        found = json.loads(answer.text, object_hook=_neutral) if answer.content else None
        location = answer.headers.get("location", "").removeprefix(self.rest.url)
        self.answers.append((request, answer.status_code, location, view(found) if answer.is_success else found))

    def until(self, path, condition):
        eventually(lambda: condition(self.rest.ok("GET", path)), path)


def _neutral(fields):
    varying = ("worker_id", "version", "commit", "last_modified", "kafka_cluster_id")
    return {name: type(value).__name__ if name in varying else value for name, value in fields.items()}


def errors_of(validation):
    values = [each["value"] for each in validation["configs"] if each["value"]]
    shape = sorted(validation), sorted(validation["configs"][0]["definition"]), sorted(values[0])
    return validation["name"], validation["error_count"], {v["name"]: v["errors"] for v in values if v["errors"]}, shape


def file_plugins(plugins):
    return sorted((each for each in plugins if ".FileStream" in each["class"]), key=str)


def about_the_worker(ask):
    for request in (
        "GET /",
        "GET /health",
        "GET /connectors",
        "GET /connectors/",
        "GET /nothing",
        "DELETE /connectors",
    ):
        ask(request)
    ask("GET /connector-plugins", view=file_plugins)
    ask("GET /connector-plugins/FileStreamSink/config", view=lambda keys: (sorted(keys[0]), "file" in str(keys)))
    ask("GET /connector-plugins/Nothing/config")
    ask(VALIDATE, SOURCE | {"name": "a"}, errors_of)
    ask(VALIDATE, {"connector.class": SOURCE["connector.class"], "name": "a"}, lambda found: errors_of(found)[:2])
    ask(VALIDATE, SINK)
    ask("GET /admin/loggers/root")
    ask("GET /admin/loggers/nothing")
    ask("PUT /admin/loggers/some.thing", {"level": "DEBUG"})
    ask("PUT /admin/loggers/some.thing", {"level": "LOUD"})
    ask("PUT /admin/loggers/some.thing", {})
    ask("PUT /admin/loggers/some.thing?scope=cluster", {"level": "ERROR"})
    ask.until("/admin/loggers", lambda found: found["some.thing"]["level"] == "ERROR")
    ask("GET /admin/loggers/some.thing")


def about_nothing(ask):
    for path in ("", "/config", "/status", "/tasks", "/tasks/0/status", "/tasks/x/status", "/topics", "/offsets"):
        ask(f"GET /connectors/nobody{path}")
    for request in ("PUT pause", "PUT resume", "PUT stop", "PUT topics/reset", "POST restart", "POST tasks/0/restart"):
        ask(request.replace(" ", " /connectors/nobody/"))
    ask("DELETE /connectors/nobody")
    ask("DELETE /connectors/nobody/offsets")
    ask("PATCH /connectors/nobody/config", {"a": "b"})
    ask("PUT /connectors/nobody/config", SOURCE | {"name": "other"})
    ask("PUT /connectors/nobody/config", {"topic": "t"})
    ask("PUT /connectors/nobody/config", SOURCE | {"tasks.max": "0"})


def a_life(ask, name, config, offsets):
    def settle(*states):
        ask.rest.wait_for(name, *states)
        ask(f"GET {at}/status")

    at = f"/connectors/{name}"
    ask("POST /connectors", {"name": name, "config": config, "initial_state": "STOPPED"})
    settle("STOPPED")
    ask("POST /connectors", {"name": name, "config": config})
    ask(f"PUT {at}/resume")
    settle("RUNNING", "RUNNING")
    ask.until(f"{at}/offsets", lambda found: re.search(r"(position': 4|offset': 2)\b", str(found)))
    ask.until(f"{at}/topics", lambda found: found[name]["topics"])
    for path in ("", "/config", "/topics", "/tasks/0/status", "/tasks/1/status"):
        ask(f"GET {at}{path}")
    ask(f"GET {at}/tasks", view=lambda tasks: [(task["id"], task["config"]["file"]) for task in tasks])
    ask(f"GET {at}/offsets", view=lambda found: [each["partition"] for each in found["offsets"]])
    ask("GET /connectors?expand=status&expand=info")
    for request in ("restart", "restart?onlyFailed=true", "tasks/0/restart", "tasks/1/restart"):
        ask.rest.wait_for(name, "RUNNING", "RUNNING")
        ask(f"POST {at}/{request}", view=lambda found: found and sorted(found))
    ask(f"PUT {at}/pause")
    settle("PAUSED", "PAUSED")
    ask(f"PUT {at}/topics/reset")
    ask.until(f"{at}/topics", lambda found: not found[name]["topics"])
    ask(f"PATCH {at}/config", {"errors.tolerance": "all", "key.converter": None})
    ask(f"PUT {at}/config", config | {"tasks.max": 1})
    ask(f"PATCH {at}/offsets", offsets)
    ask(f"PUT {at}/stop")
    settle("STOPPED")
    ask(f"PATCH {at}/offsets", {"offsets": []})
    for method, body in (("PATCH", offsets), ("DELETE", None)):
        ask(f"{method} {at}/offsets", body, sorted)  # the message depends on the connector
        ask(f"GET {at}/offsets")
    ask(f"GET {at}")
    ask(f"DELETE {at}")
    ask("GET /connectors")


def converse(url, directory):
    (directory / "in.txt").write_text("a\nb\n")
    with Rest(url) as rest:
        ask = Conversation(rest)
        about_the_worker(ask)
        about_nothing(ask)
        a_life(ask, "source", SOURCE, POSITION)
        a_life(ask, "sink", SINK, SINK_OFFSET)
    return ask.answers


@pytest.mark.costly
def test_the_same_calls_get_the_same_answers(cluster, javas, tmp_path):
    cluster.create_topic("input")
    with Producer(cluster.bootstrap) as producer:
        for value in (b"a", b"b"):
            producer.send("input", value)
    with WorkerProcess(tmp_path, java.distributed_settings(cluster.bootstrap, "ours") | SETTINGS | OWN) as ours:
        got = converse(ours.rest.url, tmp_path)
    expected = converse(javas.url, javas.log.parent)
    differences = [f"Java: {theirs}\nours: {own}" for theirs, own in zip(expected, got, strict=True) if theirs != own]
    assert not differences, "\n".join(differences)


@pytest.mark.costly
def test_ours_is_refused_beside_java_and_takes_over_once_java_has_stopped(cluster, javas):
    def add(*lines):
        with (directory / "old.txt").open("a") as file:
            file.writelines(f"{line}\n" for line in lines)

    def copy_is(text):
        eventually(lambda: (directory / "copy.txt").exists() and (directory / "copy.txt").read_text() == text)

    directory, source = javas.log.parent, SOURCE | {"file": "old.txt", "topic": "old"}
    settings = java.distributed_settings(cluster.bootstrap, "java-connect") | SETTINGS | OWN
    add(1, 2)
    with Rest(javas.url) as rest:
        rest.configure("old-source", source)
        rest.configure("old-sink", SINK | {"file": "copy.txt", "topics": "old"})
        for name, state in (("paused", "PAUSED"), ("stopped", "STOPPED")):
            rest.ok("POST", "/connectors", {"name": name, "config": source, "initial_state": state})
        copy_is("1\n2\n")
        before = rest.ok("GET", "/connectors?expand=info")

        with WorkerProcess(directory, settings | {"session.timeout.ms": "6000"}) as early:
            assert early.process.wait(180) == 1
        assert "such as Java's Connect workers. Stop all of them first" in early.log.read_text()
        assert rest.ok("GET", "/connectors?expand=info") == before
        rest.wait_for("old-source", "RUNNING", "RUNNING")
    javas.stop()

    add(3)
    with WorkerProcess(directory, settings) as ours:
        copy_is("1\n2\n3\n")
        assert ours.rest.ok("GET", "/connectors?expand=info") == before
        assert ours.rest.ok("GET", "/connectors/old-source/topics") == {"old-source": {"topics": ["old"]}}
        for name, states in {"old-sink": ["RUNNING"] * 2, "paused": ["PAUSED"], "stopped": ["STOPPED"]}.items():
            ours.rest.wait_for(name, *states)
        assert ours.stop() == 0
    assert cluster.values("old", committed=True) == [b"1", b"2", b"3"]
