"""`barnabas broker --config FILE` runs a broker. The subcommands `drain` and `add` act on a running broker.

Every broker imports this module at startup, so the subcommands' modules are imported only on demand.
"""

from __future__ import annotations

import importlib
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Any, Final

import typer
from typer.main import get_command

from barnabas.cli import without_typer
from barnabas.cli.arguments.aliases import Group, command_first
from barnabas.local import handover

COMMANDS: Final = ("drain", "add")
_MODULE: Final = "barnabas.cli.broker.command"

Config = Annotated[Path, typer.Option("--config", metavar="FILE", help="The node's properties file.")]
Overrides = Annotated[
    list[str] | None, typer.Option("--override", metavar="NAME=VALUE", help="A setting that overrides the file.")
]


class BrokerGroup(Group):
    """A command that also has subcommands, which do not need its options.

    The types are Any because newer versions of typer bundle click, and older ones import it.
    """

    verbs_as_options = False

    def list_commands(self, ctx: Any) -> list[str]:
        """Overrides click's method."""
        return list(COMMANDS)

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Overrides click's method."""
        if not self.commands:
            group: Any = get_command(importlib.import_module(_MODULE).app)
            self.commands.update(group.commands)
        return super().get_command(ctx, cmd_name)

    def parse_args(self, ctx: Any, args: Sequence[str]) -> list[str]:
        """Overrides click's method. --config is required only to start a broker."""
        is_start = all(word.startswith("-") for word in command_first(args, ())[:1])
        for parameter in self.params:
            if parameter.name == "config":
                parameter.required = is_start
        return super().parse_args(ctx, list(args))


app = typer.Typer(
    cls=BrokerGroup,
    invoke_without_command=True,
    subcommand_metavar="",
    add_completion=False,
    rich_markup_mode=None,
)


@app.callback()
def broker(context: typer.Context, config: Config, override: Overrides = None) -> None:
    """Run a broker in the foreground, until SIGTERM or Ctrl-C.

    It hands over its leaderships before it exits.
    """
    if context.invoked_subcommand is not None:
        return
    handover.exec_program(without_typer.node_command("broker", config), override or [])
