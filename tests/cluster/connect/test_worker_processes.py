"""`barnabas connect`, `barnabas dev --connect`, and the worker of the fixture."""

from __future__ import annotations

import json
import random
import signal
from contextlib import ExitStack

import pytest

from barnabas.connect.properties import read_settings
from barnabas.local.errors import ClusterError
from barnabas.runtime.settings.settings import SettingsError
from barnabas.testing.processes import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import Dev
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import STRINGS, Rest, WorkerProcess, worker_in_thread
from tests.support.waiting import eventually

GROUP = distributed_settings("127.0.0.1:1", "g")


def lines_of(path, topic):
    return {"connector.class": "FileStreamSource", "file": str(path), "topic": topic, **STRINGS}


def append(path, numbers):
    with path.open("a") as file:
        file.writelines(f"{number}\n" for number in numbers)


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"listeners": "HTTP://:8083"}, "could use the cluster without authentication"),
        ({"listeners": "http://a:1,http://b:2"}, "is not one address"),
        ({"barnabas.http.users.file": "no-such-file"}, "No such file"),
        ({"listeners.https.ssl.keystore.location": "a.pem"}, "must then begin with https://"),
        ({"group.id": ""}, "barnabas connect standalone"),
        ({"status.storage.topic": "g-config"}, "a topic each"),
        ({"config.storage.topic": ""}, "a worker in a group needs it"),
        ({"heartbeat.interval.ms": "10000"}, "less than session.timeout.ms"),
        ({"rebalance.timeout.ms": "5000"}, "more than task.shutdown.graceful.timeout.ms"),
        ({"sesion.timeout.ms": "1"}, "did you mean session.timeout.ms?"),
        ({"offset.storage.file.filename": "offsets"}, "keeps offsets in offset.storage.topic"),
        ({"metric.reporters": "a.B"}, "/metrics has the metrics"),
        ({"client.dns.lookup": "resolve_canonical_bootstrap_servers_only"}, "cannot be changed from use_all_dns_ips"),
        ({"rest.extension.classes": "a.B"}, "barnabas.http.users.file"),
    ],
)
def test_mistakes_in_the_settings_stop_the_start(changes, text):
    with pytest.raises(SettingsError) as raised:
        read_settings(GROUP | changes, standalone=False)
    assert text in "\n".join(raised.value.mistakes)


def test_a_standalone_worker_refuses_the_settings_of_a_group():
    with pytest.raises(SettingsError, match="barnabas connect worker"):
        read_settings(GROUP, standalone=True)


@pytest.mark.parametrize(
    ("topic", "text"), [({"cleanup_policy": "delete"}, "cleanup.policy=compact"), ({"partitions": 2}, "one partition")]
)
def test_a_config_topic_that_would_lose_or_mix_records_stops_the_start(barnabas, topic, text):
    barnabas.create_topic("g-config", **{"cleanup_policy": "compact", **topic})
    with pytest.raises(ClusterError, match=text), worker_in_thread(distributed_settings(barnabas.bootstrap, "g")):
        pass


@pytest.mark.parametrize("secure", [False, pytest.param(True, marks=pytest.mark.long)])
def test_the_fixture_has_a_worker(request, secure, tmp_path):
    request.applymarker(pytest.mark.barnabas(secure=secure))
    cluster = request.getfixturevalue("barnabas")
    append(tmp_path / "in", [1])
    with Rest(cluster.connect_url) as rest:
        rest.configure("lines", lines_of(tmp_path / "in", "lines"))
    assert cluster.wait_for_records("lines", timeout=120)[0].value == b"1"


def test_a_standalone_worker_goes_on_from_its_file_of_offsets(barnabas, tmp_path):
    settings = {"bootstrap.servers": barnabas.bootstrap, **STRINGS, "offset.storage.file.filename": "offsets"}
    connector = tmp_path / "lines.properties"
    connector.write_text("name=lines\nconnector.class=FileStreamSource\nfile=in\ntopic=lines\n")
    for number in (1, 2):
        append(tmp_path / "in", [number])
        with WorkerProcess(tmp_path, settings, connector) as worker:
            assert worker.rest.ok("PUT", "/admin/loggers/barnabas.connect.rest", {"level": "DEBUG"}) == [
                "barnabas.connect.rest",
                "barnabas.connect.rest.app",
                "barnabas.connect.rest.verify",
            ]
            assert worker.rest.ok("GET", "/admin/loggers/barnabas.connect.rest")["level"] == "DEBUG"
            barnabas.wait_for_records("lines", number, 120)
            assert worker.stop() == 0
    assert barnabas.values("lines") == [b"1", b"2"]


@pytest.mark.costly
@pytest.mark.long
def test_a_secure_dev_has_a_worker_with_tls_and_a_login(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    append(tmp_path / "in", [1])
    port = free_base_port(1, 1, services=["connect"])
    with Dev(tmp_path / ".barnabas", "--secure", "--connect", base_port=port) as dev:
        url = dev.wait_ready().output.wait_for("connect.url=").partition("connect.url=")[2]
        assert url == dev.cluster["connect.url"] == f"https://127.0.0.1:{port + 197}"
        assert "certificate" in run_here("connector", "list", "--url", url).stderr
        authority = str(dev.directory / "secure" / "authority.pem")
        assert "password" in run_here("connector", "list", "--url", url, "--ca-file", authority).stderr

        source = ["--config", "connector.class=FileStreamSource", "--config", "topic=lines", "--config"]
        assert run_here("connector", "create", "outside", *source, "file=../in").returncode == 1
        assert run_here("connector", "create", "inside", *source, "file=in").returncode == 0
        eventually(lambda: json.loads(run_here("connector", "offsets", "inside", "--json").stdout)["offsets"])
        assert dev.stop()[0] == 0


@pytest.mark.costly
@pytest.mark.long
def test_every_line_arrives_once_while_workers_are_killed_and_frozen(barnabas, tmp_path):
    settings = distributed_settings(barnabas.bootstrap, "killed") | {
        "exactly.once.source.support": "enabled",
        "session.timeout.ms": "6000",
        "heartbeat.interval.ms": "500",
        "barnabas.connect.allowed.paths": str(tmp_path),
    }
    names, rng, written = ["a", "b"], random.Random(1), 0

    def write_more():
        nonlocal written
        for name in names:
            append(tmp_path / name, range(written, written + 5000))
        written += 5000

    def wait_for_all(*alive):
        ids = {worker.rest.url.partition("//")[2] for worker in alive}
        for name in names:
            barnabas.wait_for_records(name, written, 300, committed=True)
        eventually(
            lambda: {alive[0].rest.wait_for(n, "RUNNING", "RUNNING")["tasks"][0]["worker_id"] for n in names} == ids
        )

    with ExitStack() as stack:
        workers = [stack.enter_context(WorkerProcess(tmp_path / f"worker-{n}", settings)) for n in range(2)]
        write_more()
        for name in names:
            workers[0].rest.configure(name, lines_of(tmp_path / name, name))
        for number, fault in enumerate([signal.SIGKILL, signal.SIGSTOP, signal.SIGKILL], start=2):
            wait_for_all(*workers)
            rng.shuffle(workers)
            before = len(barnabas.records("a"))
            write_more()
            barnabas.wait_for_records("a", before + 1, 300)
            workers[0].process.send_signal(fault)
            write_more()
            wait_for_all(workers[1])
            if fault == signal.SIGSTOP:
                workers[0].process.send_signal(signal.SIGCONT)
            else:
                workers[0] = stack.enter_context(WorkerProcess(tmp_path / f"worker-{number}", settings))
        wait_for_all(*workers)
        assert [worker.stop() for worker in workers] == [0, 0]
    for name in names:
        assert barnabas.values(name, value=int, committed=True) == list(range(written))
