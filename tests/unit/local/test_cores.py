"""What one file means for several brokers."""

import socket

import msgpack
import pytest
import trio
import trio.testing
from prometheus_client.parser import text_string_to_metric_families

from barnabas.local.cores.plan import automatic_count, brokers_of, format_new_folders, usable_cpus
from barnabas.local.cores.reports import merged, report_to_host
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.process import NodeProcess
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.startup.format import format_directory

NODE = {
    "process.roles": "broker,controller",
    "node.id": 7,
    "listeners": "PLAINTEXT://[::1]:9092,CONTROLLER://h:9093",
    "advertised.listeners": "PLAINTEXT://h:19092",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "7@h:9093",
    "log.dirs": "/a,/b",
    "http.listener": "127.0.0.1:9292",
    "barnabas.cores": "3",
}


def brokers(changes):
    return brokers_of(Settings.of(NODE | changes), may_be_several=True)


def test_one_core_changes_nothing():
    settings = Settings.of(NODE | {"barnabas.cores": "1"})
    assert brokers_of(settings, may_be_several=False) == [settings]


def test_a_further_broker_shares_no_id_port_or_folder():
    first, _, third = brokers({"broker.id": 7, "metadata.log.dir": "/m", "cordoned.log.dirs": "/b"})
    assert (first.int("node.id"), first.list("log.dirs")) == (7, ["/a", "/b"])
    assert {name: each.text for name, each in third.given.items()}.items() >= {
        "process.roles": "broker",
        "node.id": "2007",
        "listeners": "PLAINTEXT://[::1]:9112",
        "advertised.listeners": "PLAINTEXT://h:19112",
        "controller.quorum.bootstrap.servers": "h:9093",
        "log.dirs": "/a/core.2007,/b/core.2007",
        "metadata.log.dir": "/m/core.2007",
        "cordoned.log.dirs": "/b/core.2007",
    }.items()


@pytest.mark.parametrize(
    ("changes", "mistake"),
    [
        ({"barnabas.cores": "0"}, "must be auto, or a number"),
        ({"barnabas.cores": "21"}, "port 9292 to two"),
        ({"barnabas.cores.port.step": 1}, "port 9093 to two"),
        ({"barnabas.cores.id.step": 7}, "must be above every node.id"),
    ],
)
def test_mistakes(changes, mistake):
    with pytest.raises(SettingsError, match=mistake):
        brokers(changes)


def test_a_disk_that_is_not_mounted_gets_no_folder(tmp_path):
    first, second, _ = brokers({"log.dirs": f"{tmp_path}/a,{tmp_path}/b"})
    format_directory(first.changed({"log.dirs": f"{tmp_path}/a"}), cluster_id="c", new_uuid=lambda: b"1" * 16)
    (tmp_path / "b").mkdir()
    format_new_folders(second)
    assert list(tmp_path.glob("*/core.*")) == [tmp_path / "a/core.1007"]


@pytest.mark.parametrize(
    ("own", "files"),
    [
        ("0::/", {"cpu.max": "150000 100000"}),
        ("0::/slice/unit", {"slice/cpu.max": "200000 100000", "slice/unit/cpu.max": "max 100000"}),
        ("2:memory:/a\n1:cpu:/docker/a", {"cpu/cpu.cfs_quota_us": "200000", "cpu/cpu.cfs_period_us": "100000"}),
    ],
)
def test_auto_keeps_to_a_quota(tmp_path, monkeypatch, own, files):
    monkeypatch.setattr("os.sched_getaffinity", lambda _: range(32), raising=False)
    for name, text in (files | {"own": own}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert usable_cpus(tmp_path, tmp_path / "own") == 2
    assert list(map(automatic_count, [1, 2, 4, 16, 64])) == [1, 1, 3, 12, 20]


def test_pages_of_metrics_become_one():
    metrics = Metrics()
    metrics.gauge("plain", "A.", lambda: 1)
    metrics.counter("named", "B.", lambda: {('a{\r\n"',): 2}, ["topic"])
    page = merged({1: metrics.render(), 1001: metrics.render(), 2001: b""})
    plain, named, *_ = text_string_to_metric_families(page.decode())
    assert [each.labels for each in plain.samples] == [{"node_id": "1"}, {"node_id": "1001"}]
    assert [each.labels for each in named.samples] == [{"node_id": id, "topic": 'a{\r\n"'} for id in ("1", "1001")]


def test_a_broker_shows_signs_of_life_while_it_stops():
    async def main(host, broker):
        process, reports = NodeProcess(Settings.of(NODE)), msgpack.Unpacker()
        host.shutdown(socket.SHUT_WR)
        with trio.move_on_after(3):
            await report_to_host(broker.fileno(), process, lambda: None)
        reports.feed(host.recv(1 << 16))
        assert process.stop.requested
        assert len(list(reports)) >= 3

    host, broker = socket.socketpair()
    with host, broker:
        trio.run(main, host, broker, clock=trio.testing.MockClock(autojump_threshold=0))


def test_macos_gets_one_broker(monkeypatch):
    monkeypatch.setattr("barnabas.system.FORK_NEEDS_EXEC", True)
    assert len(brokers({"barnabas.cores": "auto"})) == 1
    with pytest.raises(SettingsError, match="must be 1 on macOS"):
        brokers({})
