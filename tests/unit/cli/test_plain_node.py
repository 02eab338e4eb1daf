"""Which command lines start a node without typer: those that typer would read in the same way."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from barnabas.cli.arguments.plain_node import plain_node


@pytest.mark.parametrize(
    ("arguments", "node"),
    [
        (["broker", "--config", "b.properties"], ["broker", "b.properties", []]),
        (["server", "--config", "s"], [None, "s", []]),
        (
            ["controller", "--override", "a=b", "--config", "c", "--override", "d="],
            ["controller", "c", ["a=b", "d="]],
        ),
    ],
)
def test_plain_command_lines(arguments: list[str], node: list[object]) -> None:
    assert plain_node(arguments) == tuple(node)


@pytest.mark.parametrize(
    "arguments",
    [
        [],
        ["broker"],
        ["broker", "--config"],
        ["broker", "--config="],
        ["broker", "--config", "--help"],
        ["broker", "--config", "a", "--config", "b"],
        ["broker", "--config", "a", "--override"],
        ["broker", "--config", "a", "--overide", "b=c"],
        ["broker", "--config", "a", "drain", "3"],
        ["broker", "drain", "--config", "a"],
        ["topic", "--config", "a"],
        ["registry", "--config", "a"],
    ],
)
def test_all_others_are_left_to_typer(arguments: list[str]) -> None:
    assert plain_node(arguments) is None


def test_a_plain_node_starts_without_typer(tmp_path: Path) -> None:
    settings = tmp_path / "broker.properties"
    settings.write_text("no.such.setting=1\n", "utf-8")
    command = [sys.executable, "-X", "importtime", "-m", "barnabas.cli", "broker", "--config", str(settings)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert "no.such.setting" in done.stderr
    assert "barnabas.local.node" in done.stderr
    assert " typer" not in done.stderr


def test_importing_the_command_starts_nothing_and_leaves_signals_alone(tmp_path: Path) -> None:
    program = tmp_path / "barnabas"
    program.write_text(
        "import signal, barnabas.cli.__main__, barnabas.cli.main\n"
        "print(signal.getsignal(signal.SIGTERM) is signal.SIG_DFL)"
    )
    done = subprocess.run([sys.executable, "-P", program, "broker", "--config", "none"], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("True\n", "")
