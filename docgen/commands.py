"""The reference of the `barnabas` command, from typer's definitions.

Commands and parameters are typed Any, because typer keeps their base classes private.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from enum import Enum, EnumType
from typing import Any, Final, get_args

from typer.main import get_command

from barnabas.cli.main import SECTIONS, app
from docgen import markdown
from docgen.markdown import code, prose

_COMMON: Final = ("--bootstrap", "--profile", "--command-config", "--timeout", "--json", "--yes")
_COMMON_FROM: Final = ("topic", "delete")
"""A command that has all common options."""

_INTRODUCTION: Final = """\
This page lists every command and option, as `barnabas COMMAND --help` does.
[The command line](../start/command-line.md) explains what all commands have in common, and leads to examples."""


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
    shown = [parameter for parameter in command.params if not parameter.hidden]
    arguments = [parameter for parameter in shown if parameter.param_type_name == "argument"]
    options = [parameter for parameter in shown if parameter not in arguments]
    usage = [*names, *map(_argument, arguments), *(_with_value(o, o.opts[0]) for o in options if o.required)]
    if not all(option.required for option in options):
        usage.append("[OPTIONS]")
    yield f"```text\n{' '.join(usage)}\n```"
    rows = [[code(_argument(each)), _default(each), _meaning(each)] for each in arguments if _meaning(each)]
    rows += [row for row in map(_row, options) if row not in common]
    yield markdown.table(["argument or option", "default", "meaning"], rows)
    if shared := [code(max(option.opts, key=len)) for option in options if _row(option) in common]:
        yield f"[Common options](#common-options): {', '.join(shared)}."


def _argument(argument: Any) -> str:
    name: str = argument.metavar or argument.name.upper()
    if not argument.required and not name.startswith("["):
        name = f"[{name}]"
    return f"{name}..." if argument.nargs == -1 and not name.endswith(("...", "...]")) else name


def _row(option: Any) -> list[str]:
    names: list[str] = [*option.opts, *option.secondary_opts]
    *others, last = names
    return [", ".join(map(code, [*others, _with_value(option, last)])), _default(option), _meaning(option)]


def _with_value(option: Any, name: str) -> str:
    """An option's name with the placeholder of its value. Alternatives are too long for that, and go to the meaning."""
    if option.is_flag:
        return name
    return f"{name} {'VALUE' if choices(option) else option.metavar or option.name.upper()}"


def choices(parameter: Any) -> list[str]:
    if "|" in (parameter.metavar or ""):
        return list(parameter.metavar.split("|"))
    annotation = parameter.type_descriptor.annotation
    kinds: list[Any] = [kind for kind in (annotation, *get_args(annotation)) if isinstance(kind, EnumType)]
    return [_text(choice) for kind in kinds for choice in kind]


def _default(parameter: Any) -> str:
    if parameter.required:
        return "required"
    if isinstance(parameter.show_default, str):
        return prose(parameter.show_default)
    default = parameter.default
    if not parameter.show_default or default is None or default is False or default in ("", (), []):
        return ""
    return code(_text(default))


def _meaning(parameter: Any) -> str:
    sentences = [prose(parameter.help or "")]
    if (values := choices(parameter)) and "FILE" not in values:
        sentences.append(f"Values: {', '.join(map(code, values))}.")
    if parameter.min is not None:
        sentences.append(f"At least {_text(parameter.min)}.")
    if parameter.max is not None:
        sentences.append(f"At most {_text(parameter.max)}.")
    if parameter.multiple and "repeat" not in sentences[0]:
        sentences.append("Can be repeated.")
    return " ".join(filter(None, sentences))


def _text(value: object) -> str:
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    return str(value.value if isinstance(value, Enum) else value)
