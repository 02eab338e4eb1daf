"""`barnabas secure install`, and the tasks that it runs in a unit's sandbox."""

import json
import socket
import subprocess
import sys
from unittest.mock import AsyncMock

import pytest

from barnabas.cli.secure import unit_command
from barnabas.client.admin import Admin
from barnabas.client.errors import TimedOut
from barnabas.deploy.install.sandbox import TASK_PROGRAM


def test_another_folder_is_refused(run, tmp_path):
    ended = run("secure", "install", str(tmp_path))
    assert (ended.code, "is not a host's folder" in ended.err) == (1, True)


@pytest.mark.parametrize("listens", [True, False])
def test_a_cluster_is_not_down_while_its_controllers_listen(tmp_path, monkeypatch, capsys, listens):
    """An upgrade would restart all nodes at once, if brokers that do not respond counted as a cluster that is down."""
    monkeypatch.setattr(Admin, "describe_quorum", AsyncMock(side_effect=TimedOut("no response")))
    with socket.socket() as controller:
        controller.bind(("127.0.0.1", 0))
        if listens:
            controller.listen()
        port = controller.getsockname()[1]
        (file := tmp_path / "server.properties").write_text(
            f"process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://127.0.0.1:{port}\n"
            f"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@127.0.0.1:{port}\n"
        )
        unit_command.main("ask", "server", str(file))
    outcome = json.loads(capsys.readouterr().out)
    assert (outcome["error"], outcome["is_cluster_down"], bool(outcome["objection"])) == (None, not listens, listens)


@pytest.mark.parametrize("part", ["notify", "backup"])
def test_the_sandboxs_program_reports_a_mistake_in_a_timers_file(tmp_path, part):
    (file := tmp_path / f"{part}.properties").write_text(f"bootstrap.servers=127.0.0.1:1\n{part}.url=typo\n")
    done = subprocess.run(
        [sys.executable, "-P", "-m", TASK_PROGRAM, "check", part, file], capture_output=True, check=True
    )
    outcome = json.loads(done.stdout)
    assert (f"{part}.url must" in outcome["error"], outcome["is_invalid_input"]) == (True, True)
