"""The classes of commands whose `--help` has our words and examples.

The types are Any because newer versions of typer bundle click, and older ones import it.
"""

from __future__ import annotations

import sys
from typing import Any

from typer.core import TyperCommand, TyperGroup

from barnabas.cli.help import words


class PlainCommand(TyperCommand):
    """A command without subcommands."""

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        return words.usage(self) or ["[OPTIONS]"]  # click prints no usage line without a piece

    def format_options(self, ctx: Any, formatter: Any) -> None:
        _write_parameters(self, ctx, formatter)
        _write_examples(ctx, formatter)

    def get_short_help_str(self, limit: int = 45) -> str:
        """The whole first sentence, which click would cut at the end of the line."""
        return super().get_short_help_str(sys.maxsize)


class PlainGroup(TyperGroup):
    """A command with subcommands."""

    def format_options(self, ctx: Any, formatter: Any) -> None:
        _write_parameters(self, ctx, formatter)
        self.format_commands(ctx, formatter)
        _write_examples(ctx, formatter)


def path_of(ctx: Any) -> str:
    """The names of a command without the program's: `topic create`."""
    names: list[str] = []
    while ctx.parent is not None:
        names.insert(0, ctx.info_name or "")
        ctx = ctx.parent
    return " ".join(names)


def _write_parameters(command: Any, ctx: Any, formatter: Any) -> None:
    arguments, options = words.split(command.get_params(ctx))
    sections = {
        "Arguments": [(words.argument_name(each), text) for each in arguments if (text := _described(each))],
        "Options": [(", ".join(words.option_names(each)), _described(each)) for each in options],
    }
    for title, rows in sections.items():
        if rows:
            with formatter.section(title):
                formatter.write_dl(rows)


def _described(parameter: Any) -> str:
    if parameter.required:
        last = "Required." if parameter.param_type_name == "option" else ""
    else:
        last = (default := words.default(parameter)) and f"Default: {default}."
    return f"{words.meaning(parameter)} {last}".strip()


def _write_examples(ctx: Any, formatter: Any) -> None:
    from barnabas.cli.help.examples import EXAMPLES  # noqa: PLC0415 - only the help needs them

    if lines := EXAMPLES.get(path_of(ctx)):
        with formatter.section("Examples"):
            formatter.write("".join(f"  {line}\n" for line in lines))  # unwrapped, so that they can be pasted
