"""How the command starts: nothing happens at import, and a node leaves typer behind."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from barnabas.cli.__main__ import _hide_overrides, starts_node


@pytest.mark.parametrize("line", ["server", "broker --config b", "controller --config=c", "registry --config r"])
def test_command_lines_that_start_a_node(line: str) -> None:
    assert starts_node(line.split())


@pytest.mark.parametrize("line", ["", "broker drain 3", "topic --config a", "dev"])
def test_command_lines_that_do_not(line: str) -> None:
    assert not starts_node(line.split())


def test_a_node_runs_in_a_program_without_typer(tmp_path: Path) -> None:
    settings = tmp_path / "broker.properties"
    settings.write_text("no.such.setting=1\n", "utf-8")
    command = [sys.executable, "-m", "barnabas.cli", "broker", "--config", str(settings)]
    done = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "PYTHONPROFILEIMPORTTIME": "1"})
    assert done.returncode == 2
    _, parser, node = done.stderr.split("| imported package")  # each interpreter prints this heading
    assert (" typer" in parser, "barnabas.local.node" in parser) == (True, False)
    assert (" typer" in node, "barnabas.local.node" in node) == (False, True)
    assert "no.such.setting" in node


def test_the_console_starts_again_with_its_overrides_hidden(monkeypatch: pytest.MonkeyPatch) -> None:
    started: list[list[str]] = []

    def execve(program: str, command: list[str], environment: dict[str, str]) -> None:
        started.append(command[4:])
        monkeypatch.setattr(sys, "argv", command[3:])
        monkeypatch.setattr(os, "environ", environment)

    monkeypatch.setattr(os, "execve", execve)
    monkeypatch.setattr("barnabas.local.early_signals.hold", lambda: None)
    _hide_overrides(["console", "--override", "a=1", "--login", "--override=b=2"])
    assert started == [["console", "--login"]]
    assert sys.argv[1:] == ["console", "--override=a=1", "--override=b=2", "--login"]


def test_importing_the_command_starts_nothing_and_leaves_signals_alone(tmp_path: Path) -> None:
    program = tmp_path / "barnabas"
    program.write_text(
        "import signal, barnabas.cli.__main__, barnabas.cli.main\n"
        "print(signal.getsignal(signal.SIGTERM) is signal.SIG_DFL)"
    )
    done = subprocess.run([sys.executable, "-P", program, "broker", "--config", "none"], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("True\n", "")
