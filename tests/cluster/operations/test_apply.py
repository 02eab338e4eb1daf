"""`barnabas apply` and `export` with a secure broker, a registry and a worker."""

import json
import re
import subprocess
import sys
from dataclasses import replace

import httpx
import pytest
import trio

from barnabas.cli.arguments import confirmation
from barnabas.client.blocking import Admin
from barnabas.connect.declared import Workers
from barnabas.runtime.settings.properties import parse_properties
from barnabas.sql.catalog import Change, Source
from barnabas.sql.engine.commands.records import SECRET_KEY, VERSION, Command, encode
from barnabas.sql.formats.format import Format
from barnabas.streams.runtime.topics import _STATUS
from barnabas.streams.status import TOPOLOGY_KEY
from barnabas.testing import embedded
from tests.support.cli.apply_commands import PAGE, Commands, life_of_a_file
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import worker_in_thread
from tests.support.registry.registry_server import registry_in_thread
from tests.support.waiting import SECONDS, eventually


@pytest.fixture(scope="module")
def access():
    with embedded(secure=True) as running:
        yield running


def commands_of(access, directory, *options):
    file = directory / f"{access.username}.properties"
    file.write_text(access.properties)
    return Commands(directory, "--bootstrap", access.bootstrap, "--command-config", str(file), *options)


@pytest.mark.costly
def test_the_life_of_a_file(access, tmp_path, monkeypatch):
    login = {each.name: each.value for each in parse_properties(access.properties)[0]}
    settings = distributed_settings(access.bootstrap, "workers") | {"barnabas.connect.allowed.paths": str(tmp_path)}
    settings |= {prefix + name: value for name, value in login.items() for prefix in ("", "consumer.")}
    with registry_in_thread() as registry, worker_in_thread(settings) as worker:
        commands = commands_of(access, tmp_path, "--registry", registry, "--connect", worker.url)
        life_of_a_file(commands, monkeypatch)
        assert "the internal topic workers-offset" in commands.export("*")

        code = re.search(r"```python\n(.*?)```", PAGE, re.DOTALL)[1]
        code = code.replace("http://localhost:8081", registry).replace("http://localhost:8083", worker.url)
        code = code.replace('"localhost:9092"', "access.bootstrap, **access.barnabas")
        assert "localhost:" not in code
        commands.file.write_text("topics: {shop.python: }")
        monkeypatch.chdir(tmp_path)
        exec(code, names := {"access": access})
        trio.run(names["deploy"])
        assert "shop.python" in commands.export()


def test_a_team_needs_rights_only_on_its_own_topics(access, tmp_path):
    (tmp_path / "password").write_bytes(b"s3cret\r\n")
    commands_of(access, tmp_path).settle(
        "users: {team: {password: '${file:password}', acls: {allow: all, topic: team.*}}}"
    )
    team = commands_of(replace(access, username="team", password="s3cret"), tmp_path)
    team.settle("topics: {team.a: , team.b: }")
    answer = json.loads(team.apply("scope: team.*\ntopics: {team.a: {partitions: 7}}", "--delete", "--json").stdout)
    assert [(each["name"], each["deletes"]) for each in answer["changes"]] == [("team.a", False), ("team.b", True)]
    refused = json.loads(team.apply("topics: {team.c: , other: }", "--json", code=1).stdout)
    assert (answer["applied"], refused["applied"], [each["name"] for each in refused["errors"]]) == (
        True,
        False,
        ["other"],
    )
    team.apply("topics: {team.c: }", "--check", code=3)


def test_the_topics_of_sql_and_streams_stay(access, tmp_path, monkeypatch):
    def stream(name):
        return {"change": Change("", Source(name, "STREAM", f"p.{name}", (), Format("KAFKA"), Format("JSON")))}

    def produce(topic, *records):
        lines = "".join(f"{key.decode()}|{value.decode()}\n" for key, value in records)
        commands.run("produce", topic, "--key-separator", "|", stdin=lines)

    monkeypatch.setenv("PASSWORD", "s3cret")
    commands, log = commands_of(access, tmp_path), "_barnabas-sql-p_command_topic"
    names = [log, "p.cleared", "p.dropped", "p.result", "p.order-status", "p.empty-status", "p.by-hand-status"]
    topics = {name: {"partitions": 1, "config": {"cleanup.policy": "compact"}} for name in names}
    topics["p.app-status"] = {"partitions": 1, "config": _STATUS}
    user = {"password": "${env:PASSWORD}", "acls": {"allow": ["describe", "describe-configs"], "topic": "*"}}
    commands.apply(json.dumps({"topics": topics, "users": {"viewer": user}}))
    steps = [stream("cleared"), {"change": Change(""), "clears": True}, stream("dropped"), stream("result")]
    steps.append({"change": Change("", dropped_source="dropped")})
    records = [encode(Command(version=VERSION, number=n, id="", token="", sql="", **s)) for n, s in enumerate(steps)]
    produce(log, (SECRET_KEY, b"s3cret"), *records)
    produce("p.by-hand-status", (TOPOLOGY_KEY, b"{}"))
    produce("p.order-status", (b"1", b"paid"))

    text, viewer = (
        "scope: p.*\ntopics: {}",
        commands_of(replace(access, username="viewer", password="s3cret"), tmp_path),
    )
    assert "may delete what SQL uses" in viewer.apply(text, "--delete", "--dry-run").stdout
    assert "the internal topic p.app-status" in commands.export("p.*")
    changes = json.loads(commands.apply(text, "--delete", "--json").stdout)["changes"]
    assert [each["name"] for each in changes] == ["p.cleared", "p.dropped", "p.empty-status", "p.order-status"]


def test_an_export_is_utf8_in_every_locale(access, tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    commands = commands_of(access, tmp_path)
    commands.apply("quotas: {client-id: jürgen-Ж, producer_byte_rate: 1MB}")
    command = [sys.executable, "-m", "barnabas.cli", "export", "--only", "quotas", *commands._options]
    assert "jürgen-Ж".encode() in subprocess.check_output(command)


def test_only_the_plan_that_was_agreed_is_carried_out(access, tmp_path, monkeypatch):
    commands, text = commands_of(access, tmp_path), "scope: asked.*\ntopics: {asked.a: }"
    monkeypatch.setattr(confirmation, "at_terminal", lambda: True)
    assert "create the topic" in commands.apply(text, stdin="n\n", code=1).stdout
    assert "made 1 change" in commands.apply(text, stdin="y\n").stdout
    monkeypatch.setattr(confirmation, "ask", lambda *_, yes: commands.apply("topics: {asked.b: }", "--yes"))
    assert "has changed" in commands.apply("scope: asked.*\ntopics: {}", "--delete", code=1).stderr
    commands.apply("topics: {asked.a: , asked.b: }", "--check")


def test_a_password_that_the_listener_cannot_test_is_not_set_again(tmp_path, monkeypatch):
    monkeypatch.setenv("PASSWORD", "s3cret")
    text = "users: {anna: {password: '${env:PASSWORD}', mechanisms: SCRAM-SHA-256}}"
    with embedded(secure=True, settings={"sasl.enabled.mechanisms": "SCRAM-SHA-512"}) as access:
        commands = commands_of(access, tmp_path)
        commands.settle(text)
        assert "not compared" in commands.apply(text).stdout
        assert "made 1 change" in commands.apply(text, "--reset-secrets").stdout


def test_new_partitions_get_the_new_number_of_replicas(three_by_three, tmp_path):
    commands = Commands(tmp_path, "--bootstrap", three_by_three.bootstrap)
    commands.apply("topics: {wider: {partitions: 1, replicas: 1}}")
    commands.apply("topics: {wider: {partitions: 4, replicas: 2}}")
    eventually(lambda: re.search(r"partitions: 4\s+replicas: 2", commands.export("wider")), "two replicas of each")


def test_replicas_do_not_change_during_another_move(three_by_three, tmp_path):
    commands = Commands(tmp_path, "--bootstrap", three_by_three.bootstrap)
    text = "topics: {moved: {partitions: 1, replicas: %d, config: {min.insync.replicas: 1}}}"
    commands.apply(text % 1)
    with Admin(three_by_three.bootstrap) as admin:
        [holder] = admin.describe_topics(["moved"])["moved"].partitions[0].replicas
        other = next(each for each in three_by_three.brokers if each.id != holder)
        other.stop()
        assert admin.alter_partition_reassignments({("moved", 0): [other.id]}) == {("moved", 0): None}
    assert "when their present move has ended" in commands.apply(text % 3, code=1).stderr
    commands.apply(text % 1, "--dry-run")


@pytest.mark.parametrize(
    ("value", "is_secret"),
    [
        ("Authorization: Basic dTpw", True),
        ("Accept:text/csv,X-Api-Key:abc123", True),
        ('{"X-Auth-Token": "abc123"}', True),
        ("Authorization: Bearer ${env:TOKEN}", False),
        ("X-Api-Key: ${env:KEY}", False),
        ("Content-Type: application/json", False),
    ],
)
async def test_an_export_knows_logins_in_headers(value, is_secret):
    assert bool(await Workers("http://127.0.0.1:1").secret_names({"http.headers": value})) == is_secret


def test_an_export_of_a_compatibility_group_applies_to_an_empty_registry(access, tmp_path):
    with registry_in_thread() as old, registry_in_thread() as new:
        with httpx.Client(base_url=old, timeout=SECONDS) as client:
            client.put("config/g", json={"compatibilityGroup": "major", "compatibility": "FULL"}).raise_for_status()
            for major, kind in ("1", '"int"'), ("2", '"string"'):
                body = {"schema": kind, "metadata": {"properties": {"major": major}}}
                client.post("subjects/g/versions", json=body).raise_for_status()
        text = commands_of(access, tmp_path, "--registry", old).run("export", "--only", "schemas").stdout
        assert "Left out: compatibilityGroup of the subject g" in text
        commands_of(access, tmp_path, "--registry", old).apply(text, "--check")
        assert "entry 2" in commands_of(access, tmp_path, "--registry", new).settle(text)
