"""The example files of Apache Kafka start nodes as they are, but for directories and ports."""

from __future__ import annotations

import json
import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from barnabas.client.admin_types import CreatedTopic, NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.local.layout import CONTROLLER_OFFSET
from barnabas.testing.processes import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, SECONDS, Lines
from tests.support.clusters.forked import Process
from tests.support.kafka.example_settings import EXAMPLES

pytestmark = pytest.mark.cluster

WITHOUT_EFFECT = {
    "num.io.threads",
    "num.network.threads",
    "socket.receive.buffer.bytes",
    "socket.send.buffer.bytes",
}
READ_BY_HANDLERS = "\nauto.create.topics.enable=false\nfetch.max.bytes=2000000\ntransaction.max.timeout.ms=60000\n"


@contextmanager
def node(command: str, config: Path) -> Iterator[Lines]:
    """A node in the foreground of some shell, which ends in order."""
    with Process([*COMMAND, command, "--config", str(config)], stderr=subprocess.PIPE) as process:
        assert process.stderr is not None
        log = Lines(process.stderr)
        try:
            yield log
            process.send_signal(signal.SIGTERM)
            assert process.wait(SECONDS) == 0, log.all()
        finally:
            process.kill()


def told_once(log: Lines) -> list[str]:
    """The settings of which the node says that they have no effect, in its one line about them."""
    log.wait_for("settings have no effect")
    events = [json.loads(line) for line in log.all()]
    [event] = [event for event in events if event["event"] == "settings have no effect on this node"]
    return list(event["settings"])


@pytest.mark.parametrize("files", [["controller", "broker"], ["server"], ["image"]], ids="-".join)
def test_nodes_start_with_them(files: list[str], tmp_path: Path) -> None:
    port = free_base_port(1, 1)
    with ExitStack() as nodes:
        logs = []
        for name in files:
            config = tmp_path / f"{name}.properties"
            text = EXAMPLES[name].replace("/tmp/", f"{tmp_path}/")
            text += "" if name == "controller" else READ_BY_HANDLERS
            config.write_text(text.replace(":9092", f":{port}").replace(":9093", f":{port + CONTROLLER_OFFSET}"))
            first = ["--standalone"] if name in ("controller", "server") else []
            assert run_here("format", "--config", str(config), "--cluster-id", "one", *first).returncode == 0
            logs.append(nodes.enter_context(node("server", config)))
        with Admin(f"localhost:{port}", timeout=SECONDS) as admin:
            created = admin.call(lambda admin: admin.create_topics([NewTopic("t", 1, 1)]))
            assert isinstance(created["t"], CreatedTopic), created
        with Producer(f"localhost:{port}") as producer:
            assert producer.send("t", b"value").offset == 0
    for name, log in zip(files, logs, strict=True):
        told = told_once(log)
        assert set(told) >= WITHOUT_EFFECT if name != "controller" else told, told
