"""The reference of the `barnabas` command, from typer's definitions.

Commands and parameters are typed Any, because typer keeps their base classes private.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from typing import Any, Final

from typer.main import get_command

from barnabas.cli.help import words
from barnabas.cli.help.examples import EXAMPLES
from barnabas.cli.main import SECTIONS, app
from docgen import markdown
from docgen.markdown import code, prose

_COMMON: Final = ("--bootstrap", "--profile", "--command-config", "--timeout", "--json", "--yes")
_COMMON_FROM: Final = ("topic", "delete")
"""A command that has all common options."""

_INTRODUCTION: Final = """\
This page lists every command with its options and examples, as `barnabas COMMAND --help` does.
[The command line](../start/command-line.md) explains what all commands have in common."""


def page() -> str:
    root: Any = get_command(app)
    model = root
    for name in _COMMON_FROM:
        model = model.get_command(None, name)
    common = [_row(option) for name in _COMMON for option in model.params if name in option.opts]
    overview = [
        [f"[{code(name)}](#barnabas-{name})", prose(summary)]
        for nouns in SECTIONS.values()
        for name, summary in nouns.items()
    ]
    blocks = [_INTRODUCTION, markdown.table(["command", "is for"], overview)]
    blocks += ["## Common options", markdown.table(["option", "default", "meaning"], common)]
    for name in root.list_commands(None):
        blocks += _sections(root.get_command(None, name), ["barnabas", name], common)
    return markdown.page("Commands", "the help texts in `cli/`", *blocks)


def _sections(command: Any, names: list[str], common: list[list[str]]) -> Iterator[str]:
    """The blocks that describe a command and its subcommands."""
    yield f"{'#' * len(names)} {' '.join(names)}"
    yield from map(prose, inspect.cleandoc(command.help or "").split("\n\n"))
    is_group = hasattr(command, "list_commands")
    if not is_group or command.invoke_without_command:
        yield from _parameters(command, names, common)
    for name in command.list_commands(None) if is_group else ():
        subcommand = command.get_command(None, name)
        if not subcommand.hidden:
            yield from _sections(subcommand, [*names, name], common)


def _parameters(command: Any, names: list[str], common: list[list[str]]) -> Iterator[str]:
    arguments, options = words.split(command.params)
    yield f"```text\n{' '.join([*names, *words.usage(command)])}\n```"
    rows = [[code(words.argument_name(each)), *_facts(each)] for each in arguments if words.meaning(each)]
    rows += [row for row in map(_row, options) if row not in common]
    yield markdown.table(["argument or option", "default", "meaning"], rows)
    if shared := [code(max(option.opts, key=len)) for option in options if _row(option) in common]:
        yield f"[Common options](#common-options): {', '.join(shared)}."
    yield "\n".join(["```sh", *EXAMPLES[" ".join(names[1:])], "```"])


def _row(option: Any) -> list[str]:
    return [", ".join(map(code, words.option_names(option))), *_facts(option)]


def _facts(parameter: Any) -> list[str]:
    default = "required" if parameter.required else words.default(parameter, code)
    return [prose(default), prose(words.meaning(parameter, code))]
