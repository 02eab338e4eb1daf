"""The manual has an example of every command, and the command line understands every example."""

from __future__ import annotations

import ast
import re
import shlex
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from typer.main import get_command

from barnabas.cli.main import app
from tests.support.cli.command_harness import Run

DOCS = Path(__file__).parents[3] / "docs"
ON_COMMANDS = ["start/first-steps", "start/command-line", "start/local-cluster", "applications/commands"]
ON_COMMANDS += [f"operate/{name}" for name in ("nodes", "health", "administer", "partitions", "capacity")]
ON_COMMANDS += ["operate/inspect-files", "operate/tiered-storage", "operate/mirror", "operate/restore"]
ON_COMMANDS += ["console/index", "console/records", "console/pipelines", "console/team"]
ON_COMMANDS += ["operate/move-from-kafka", "operate/topics-in-git", "connect/mirrormaker", "connect/snapshots"]
ON_COMMANDS += ["connect/index", "connect/workers", "streams/running", "streams/state", "kubernetes/index"]
ON_COMMANDS += ["operate/repairs", "operate/users", "connect/verify", "applications/http", "operate/delayed-records"]
ON_COMMANDS += [f"operate/{name}" for name in ("retention", "monitoring", "backup", "log-directories", "upgrade-notes")]
ON_COMMANDS += ["operate/notifications", "connect/copy"]
ON_COMMANDS += ["operate/standby"]
ON_COMMANDS += [f"sql/{path.stem}" for path in sorted((DOCS / "sql").glob("*.md"))]
PAGE = "\n".join((DOCS / f"{name}.md").read_text(encoding="utf-8") for name in ON_COMMANDS)
FOR_OPERATORS = [(DOCS / "operate" / name).read_text(encoding="utf-8") for name in ("deploy.md", "operations.md")]
OPTION = re.compile(r"`(--[a-z-]+)")


def leaves(command: Any, *names: str) -> Iterator[tuple[str, ...]]:
    """The names of each command that does something."""
    if not hasattr(command, "list_commands"):
        yield names
        return
    for name in command.list_commands(None):
        found = command.get_command(None, name)
        if not found.hidden:
            yield from leaves(found, *names, name)
    if getattr(command, "invoke_without_command", False):
        yield names


ROOT = get_command(app)
COMMANDS = list(leaves(ROOT))


def examples(page: str) -> Iterator[list[str]]:
    """The words of each example, without `barnabas` and without what the shell does with it."""
    text = "".join(re.findall(r"^```sh\n(.*?)^```$", page, re.DOTALL | re.MULTILINE))
    text = re.sub(r"(?<=barnabas query )([\"']).*?\1", "SQL", text)  # its parentheses are not the shell's
    text = re.sub(r"(?m)^ssh .*|sudo (-u \w+ )?(?=barnabas )| \$(admin|standby)\b", "", text)
    for line in text.replace("\\\n", " ").splitlines():
        for part in re.split(r" \| | [<>] | && |; |until |/opt/barnabas/bin/(?=barnabas [a-z])|[()]", line):
            words = shlex.split(part, comments=True)
            if words[:1] == ["barnabas"]:
                yield words[1:]


EXAMPLES = list(examples(PAGE))
OTHERS = [example for page in FOR_OPERATORS for example in examples(page)]


def find(words: list[str]) -> tuple[Any, list[str]]:
    """The command of an example, and its arguments."""
    command, rest = ROOT, list(words)
    while hasattr(command, "list_commands") and rest and not rest[0].startswith("-"):
        command = command.get_command(None, rest.pop(0))
        assert command is not None, words
    return command, rest


@pytest.mark.parametrize("names", COMMANDS, ids=" ".join)
def test_every_command_has_an_example(names: tuple[str, ...]) -> None:
    assert any(tuple(words[: len(names)]) == names for words in EXAMPLES)


@pytest.mark.parametrize("words", [*EXAMPLES, *OTHERS], ids=" ".join)
def test_every_example_is_understood(words: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    understand(words, tmp_path)


def understand(words: list[str], tmp_path: Path) -> None:
    command, arguments = find(words)
    local = [argument.removeprefix("/") for argument in arguments]
    for argument in local:
        if argument.endswith((".properties", ".log")) or "var/lib" in argument:
            (tmp_path / argument).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / argument).touch()
    command.make_context(command.name, local)


@pytest.mark.parametrize("names", COMMANDS, ids=" ".join)
def test_every_command_has_help(run: Run, names: tuple[str, ...]) -> None:
    result = run(*names, "--help")
    assert result.code == 0
    assert result.out.split()[: len(names) + 2] == ["Usage:", "barnabas", *names]
    assert len(result.out.splitlines()) > 4


def test_options_that_are_spoken_of_exist() -> None:
    known = {option for names in COMMANDS for p in find(list(names))[0].params for option in p.opts}
    assert set(OPTION.findall(PAGE)) - known == set()


def checks_in(module: Path) -> Iterator[str]:
    """A check's name is the constant that follows a severity, in a call or in a tuple."""
    for node in ast.walk(ast.parse(module.read_text(encoding="utf-8"))):
        values = node.args if isinstance(node, ast.Call) else node.elts if isinstance(node, ast.Tuple) else []
        for severity, name in pairwise(values):
            is_name = isinstance(name, ast.Constant) and re.fullmatch(r"[a-z]+(-[a-z]+)+", str(name.value))
            if is_name and "severity" in ast.unparse(severity).lower():
                yield name.value


def test_every_check_of_the_doctor_has_one_row_with_a_remedy() -> None:
    source = DOCS.parent / "src" / "barnabas"
    modules = [path for package in source.glob("*/") for path in package.rglob("*.py")]
    checks = {name for path in modules if "Severity." in path.read_text(encoding="utf-8") for name in checks_in(path)}
    checks |= {"replica-skew", "leader-skew", "service-unreachable", "service-unready"}  # f-strings make these
    findings = (DOCS / "operate" / "health.md").read_text(encoding="utf-8").partition("## The findings of doctor")[2]
    rows = re.findall(r"^\| `([a-z-]+)` \| [^|]+ \| [^|]+ \|$", findings, re.MULTILINE)
    assert sorted(rows) == sorted(checks)
