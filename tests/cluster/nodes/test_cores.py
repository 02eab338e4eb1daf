"""`barnabas server --cores`, from a host's first start until it has one core again."""

import json
import os
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager
from functools import partial

import httpx
import pytest

from barnabas.client.admin_types import NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.local.layout import CONTROLLER_OFFSET, HTTP_OFFSET
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from barnabas.testing.processes import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, SECONDS, Lines
from tests.support.clusters.forked import Process
from tests.support.clusters.wire import Wire
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


@contextmanager
def running(command, start=Process):
    with start(command, stderr=subprocess.PIPE) as process:
        process.log = Lines(process.stderr)
        try:
            yield process
        finally:
            process.kill()
            process.log.all()  # it ends with the last broker


class Host:
    """The first one has the controller."""

    def __init__(self, folder, base, id):
        self.port, self.file, self.data = base + 2 * (id - 1), folder / f"{id}.properties", folder / str(id)
        self.bootstrap, controller = f"127.0.0.1:{self.port}", f"127.0.0.1:{base + CONTROLLER_OFFSET}"
        self.file.write_text(f"""
            node.id={id}
            process.roles=broker{",controller" * (id == 1)}
            listeners=PLAINTEXT://{self.bootstrap}{f",CONTROLLER://{controller}" * (id == 1)}
            controller.listener.names=CONTROLLER
            controller.quorum.voters=1@{controller}
            log.dirs={self.data}
            http.listener=127.0.0.1:{self.port + HTTP_OFFSET}
            broker.heartbeat.interval.ms=200
            barnabas.auto.format=true
            barnabas.cluster.id=one
            barnabas.cores.port.step=1
            barnabas.host.id=host-{id}
        """)

    def running(self, cores):
        return running([*COMMAND, "server", "--config", str(self.file), "--cores", str(cores)])

    def get(self, path):
        return httpx.get(f"http://127.0.0.1:{self.port + HTTP_OFFSET}{path}", timeout=SECONDS, trust_env=False)

    def run(self, *words):
        done = run_here(*words, "--bootstrap", self.bootstrap)
        assert done.returncode == 0, done.stderr
        return done.stdout


def replicas(admin):
    topic = admin.call(lambda admin: admin.describe_topics(["t"]))["t"]
    return [each.replicas for each in topic.partitions.values()]


def active_brokers(port):
    with Wire(f"127.0.0.1:{port}") as wire:
        return len(wire.ask(MetadataRequest(topics=[]), 9, MetadataResponse).brokers)


@pytest.mark.costly
def test_two_hosts_of_two_cores(tmp_path):
    base = free_base_port(4, 1)
    one, two = Host(tmp_path, base, 1), Host(tmp_path, base, 2)
    with one.running(2) as first:
        first.log.wait_for("host ready")
        with Admin(one.bootstrap, timeout=SECONDS) as admin, two.running(2) as second:
            second.log.wait_for("host ready")
            admin.call(lambda admin: admin.create_topics([NewTopic("t", 8, 2)]))
            with Producer(one.bootstrap) as producer:
                for number in range(8):
                    producer.send("t", b"%d" % number, partition=number)
            assert all({id % 1000 for id in each} == {1, 2} for each in replicas(admin))

            os.kill(two.get("/status").json()["brokers"]["1002"]["pid"], signal.SIGKILL)
            second.log.wait_for("a broker has ended")
            eventually(lambda: two.get("/health/ready").is_success)
            assert 'barnabas_host_broker_restarts_total{node_id="1002"} 1.0' in two.get("/metrics").text
            eventually(lambda: two.get("/metrics").text.count("process_open_fds{node_id=") == 2)

            with two.running(1) as fewer:
                assert fewer.wait(SECONDS) == 2
                fewer.log.wait_for("leaves out broker 1002")
            eventually(lambda: all(active_brokers(base + each) == 4 for each in range(4)))
            with running_console(one.bootstrap) as url, Browser(url) as console:
                assert [row[3] for row in console.until("/brokers", "broker 1002").rows()] == ["host-1", "host-2"] * 2
                assert "Empty its host" in console.get("/brokers/2").text
                job = console.act("broker-drain", "2", broker=2, whole_host=1)
                assert "Broker 1002 is empty" in console.finish(job).text
                assert "Broker 1002 takes replicas again" in console.act("broker-undo", broker=2, whole_host=1).text
            drained = json.loads(one.run("broker", "drain", "2", "--whole-host", "--wait", "--yes", "--json"))
            assert {each["broker"]: each["can_be_stopped"] for each in drained} == {2: True, 1002: True}
            eventually(lambda: not list(two.data.glob("core.1002/t-?")))
            second.send_signal(signal.SIGTERM)
            assert second.wait(SECONDS) == 0
        with two.running(1) as fewer:
            fewer.log.wait_for('"broker ready"')
        assert sorted(one.run("consume", "t").split()) == list("01234567")
        first.send_signal(signal.SIGTERM)
        assert first.wait(SECONDS) == 0
    stopped = [json.loads(line)["node"] for line in first.log.all() if '"node stopped"' in line]
    assert stopped == ["broker-1001", "controller-broker-1", "host-1"]


def test_a_node_of_the_image_gets_another_core(tmp_path):
    host = Host(tmp_path, free_base_port(2, 1), 1)
    with host.running(1) as process:
        process.log.wait_for('"broker ready"')
        host.run("topic", "create", "t", "--partitions", "8")
        with Producer(host.bootstrap) as producer:
            for number in range(8):
                producer.send("t", b"%d" % number, partition=number)
        process.send_signal(signal.SIGTERM)
        assert process.wait(SECONDS) == 0
    settings = (line.partition("=") for line in host.file.read_text().split())
    variables = [f"KAFKA_{name.upper().replace('.', '_')}={value}" for name, _, value in settings]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")
        systemd.settimeout(SECONDS)
        variables += ["BARNABAS_CORES=2", f"NOTIFY_SOCKET=@{systemd.getsockname()[1:].decode()}"]
        command = [sys.executable, "-m", "barnabas.cli.container", *variables]
        with running(command, partial(subprocess.Popen, text=True)) as process:
            process.log.wait_for("host ready")
            while b"READY=1" not in systemd.recv(4096):
                pass
            assert [each["ready"] for each in host.get("/status").json()["brokers"].values()] == [True, True]
            eventually(lambda: active_brokers(host.port) == active_brokers(host.port + 1) == 2)
            host.run("balance", "--watch", "0", "--wait", "--yes")
            assert len(list(host.data.glob("core.1001/t-?"))) >= 3
            assert sorted(host.run("consume", "t").split()) == list("01234567")
            process.send_signal(signal.SIGTERM)
            assert process.wait(SECONDS) == 0


def test_a_broker_that_cannot_start_stops_its_host(tmp_path):
    host = Host(tmp_path, free_base_port(2, 1), 1)
    with socket.create_server(("127.0.0.1", host.port + 1)), host.running(2) as process:
        assert process.wait(SECONDS) == 1
    assert process.log.all()[-1].startswith("broker 1001 could not start")
