"""Rules that hold for all commands: harmful ones ask first, and one argument has one spelling."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from typer.main import get_command

from barnabas.cli.arguments.aliases import SPELLINGS, Verb, in_our_words, kind_of
from barnabas.cli.main import app
from barnabas.client.errors import ClientError
from tests.support.cli.command_harness import FakeAdmin, Run


def walk(command: Any, *names: str) -> Iterator[tuple[str, Any]]:
    if not hasattr(command, "list_commands"):
        yield " ".join(names), command
        return
    for name in command.list_commands(None):
        yield from walk(command.get_command(None, name), *names, name)


COMMANDS = dict(walk(get_command(app)))
HARMFUL = [
    "topic alter t --partitions 9",
    "group delete g",
    "group delete-offsets g --topic t",
    "group remove-members g --member m",
    "transaction abort x",
    "transaction abort --topic t:0 --start-offset 4",
    "cluster forget-controller 1",
    "quorum remove 1",
    "features alter group.version=0 --downgrade",
    "features upgrade",
    "user remove u",
    "token end x",
    "broker drain 1",
    "reassign cancel",
    "reassign execute plan.json",
    "acl deny u read --topic t",
]


@pytest.mark.parametrize("line", HARMFUL)
def test_harmful_commands_ask_before_they_connect(
    run: Run, admin: FakeAdmin, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, line: str
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("plan.json").write_text('{"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1]}]}')
    admin.broken = ClientError("it has connected")
    words = [*line.split(), "--bootstrap", "b:1"]
    assert run(*words).err == "barnabas: it has connected\n", "a script is not asked"
    monkeypatch.setattr("barnabas.cli.arguments.confirmation.at_terminal", lambda: True)
    for answer in (b"n\n", b"\n", b""):
        refused = run(*words, stdin=answer)
        assert (refused.code, "cluster at b:1?" in refused.err, "connected" in refused.err) == (1, True, False)
    assert "connected" in run(*words, stdin=b"y\n").err
    assert run(*words, "-y").err == "barnabas: it has connected\n"


def test_every_verb_that_takes_something_away_has_a_question() -> None:
    verbs = ("delete", "remove", "forget", "abort", "end", "trim", "drain", "cancel", "restore", "upgrade")
    silent = {
        name
        for name, command in COMMANDS.items()
        if name.split()[-1].split("-")[0] in verbs
        and name != "perf end-to-end"
        and not any("--yes" in each.opts for each in command.params)
    }
    assert silent == {"quota remove"}, "removing a limit harms nobody at once"


def test_no_command_declares_only_a_second_spelling() -> None:
    seconds = {other for others in SPELLINGS.values() for other in others}
    found = {
        (name, each.opts[0])
        for name, command in COMMANDS.items()
        for each in command.params
        if each.opts[0] in seconds and each.metavar != "FILE"
    }
    assert found == set()


def test_dev_takes_a_partition_as_the_other_commands_do(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []
    monkeypatch.setattr("barnabas.cli.dev.command._move", lambda directory, action, ask: asked.append(ask(None)))
    monkeypatch.setattr("barnabas.local.leaders.move_leader", lambda admin, *place: place)
    for words in (["t:2"], ["t", "2"], ["2", "--topic", "t"]):
        assert run("dev", "move-leader", *words, "--to", "broker-3").code == 0
    assert asked == [("t", 2, 3)] * 3
    assert run("dev", "move-leader", "t:2", "1").code == 2


@pytest.mark.parametrize("name", COMMANDS)
def test_every_spelling_reaches_every_command(name: str) -> None:
    command = COMMANDS[name]
    options = {option: each for each in command.params if each.param_type_name == "option" for option in each.opts}
    expected: list[tuple[list[str], list[str]]] = []
    for own in SPELLINGS.keys() & options:
        value = [] if options[own].is_flag else ["x"]
        expected += [([other, *value], [own, *value]) for other in SPELLINGS[own] if other not in options]
    for option, each in options.items():
        if each.metavar == "SECONDS":
            expected.append(([option, "2m"], [option, "120.0"]))
    subject = next((kind_of(each) for each in command.params if each.param_type_name == "argument"), "")
    if subject in ("TOPIC", "GROUP", "BROKER", "USER") and f"--{subject.lower()}" not in options:
        expected.append((["later", f"--{subject.lower()}", "7"], ["7", "later"]))
    assert isinstance(command, Verb) or not expected
    assert [in_our_words(command, name, given) for given, _ in expected] == [meant for _, meant in expected]


@pytest.mark.parametrize(
    ("name", "given", "meant"),
    [
        ("dev fence", "broker-2", "2"),
        ("broker drain", "--broker=broker-2 --wait", "2 --wait"),
        ("disk list", "--broker broker-2", "--broker 2"),
        ("topic describe", "broker-2", "broker-2"),
        ("topic trim", "--topic t:0 --to-latest", "t:0 --to-latest"),
        ("dev fail", "all --delay 500ms", "all --delay 0.5"),
        ("produce", "t --null --topic", "t --null --topic"),
    ],
)
def test_values_in_the_form_of_another_command(name: str, given: str, meant: str) -> None:
    assert in_our_words(COMMANDS[name], name, given.split()) == meant.split()
