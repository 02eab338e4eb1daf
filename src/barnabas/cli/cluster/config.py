"""`barnabas config describe|alter`: settings that change while nodes run, such as those of topics and brokers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import Enum
from typing import Annotated, Any, Final

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm_settings, named, warn, will_ask
from barnabas.cli.arguments.options import AsJson, noun, parse_changes
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.operating import Printer
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.terminal.output import Done, show_each, show_outcomes, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC, Admin, ConfigValue
from barnabas.client.errors import BrokerError, ClientError
from barnabas.operations.broker_settings import check_broker_settings
from barnabas.operations.losses import deletes_at_once, later_losses, setting_losses

app = noun("Show and change the settings of topics, brokers and groups, logger levels, and client metrics.")

EVERY_BROKER: Final = "default"
"""The name for the cluster-wide defaults, which apply to brokers without a value of their own."""
_SECRET: Final = "(secret)"


class Kind(Enum):
    """The kinds of things that have settings."""

    TOPIC = "topic"
    BROKER = "broker"
    GROUP = "group"
    LOGGER = "logger"
    CLIENT_METRICS = "client-metrics"


_WIRE: Final[Mapping[Kind, int]] = {
    Kind.TOPIC: TOPIC,
    Kind.BROKER: BROKER,
    Kind.GROUP: GROUP,
    Kind.LOGGER: BROKER_LOGGER,
    Kind.CLIENT_METRICS: CLIENT_METRICS,
}

OfKind = Annotated[Kind, typer.Argument(metavar="topic|broker|group|logger|client-metrics", show_default=False)]
Names = Annotated[
    list[str],
    typer.Argument(
        metavar="NAME",
        show_default=False,
        help="Brokers and their loggers are named by the broker's id; `default` is for all brokers.",
    ),
]


@app.command()
def describe(
    kind: OfKind,
    names: Names,
    every: Annotated[bool, typer.Option("--all", help="Show defaults too.")] = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Show settings, and where each value comes from."""
    resources = _resources(kind, names)
    described = with_admin(access, lambda admin: admin.describe_configs(_WIRE[kind], resources.values()))
    found: dict[str, Settings | ClientError] = {}
    for name, resource in resources.items():
        values = described[resource]
        found[name] = values if isinstance(values, ClientError) else Settings(kind, name, values, every=every)
    show_each(found, key="name", facts=Settings.facts, show=Settings.show, as_json=as_json)


@app.command()
def alter(
    kind: OfKind,
    names: Names,
    given: Annotated[list[str] | None, typer.Option("--set", metavar="NAME=VALUE", help="May be repeated.")] = None,
    deleted: Annotated[
        list[str] | None, typer.Option("--delete", metavar="NAME", help="Reset a setting to its default.")
    ] = None,
    validate_only: Annotated[
        bool, typer.Option("--dry-run", "--validate-only", help="Check the request, but change nothing.")
    ] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Change settings. If one change to a topic, broker or group is refused, none of its settings change."""
    changes = parse_changes(given, "--set", deleted)
    if not changes:
        raise UsageError("nothing to change; give --set or --delete")
    resources = _resources(kind, names)
    warn(later_losses(changes))
    if (
        not (yes or validate_only)
        and (will_ask(yes=yes) or deletes_at_once(changes))
        and (
            losses := with_admin(access, lambda admin: setting_losses(admin, _WIRE[kind], resources.values(), changes))
        )
    ):
        confirm_settings(access, named(kind.value, names), losses)

    async def ask(admin: Admin) -> dict[str, BrokerError | None]:
        if kind is Kind.BROKER:
            await check_broker_settings(admin, changes, Printer().report)
        asked = dict.fromkeys(resources.values(), changes)
        return await admin.alter_configs(_WIRE[kind], asked, validate_only=validate_only)

    altered = with_admin(access, ask)
    line = "could be altered" if validate_only else "altered"
    facts = {"configs": changes, "altered": not validate_only}
    outcomes = {
        name: altered[resource] or Done(f"{kind.value} {name}: {line}", facts) for name, resource in resources.items()
    }
    show_outcomes(outcomes, as_json=as_json)


def _resources(kind: Kind, names: Iterable[str]) -> dict[str, str]:
    """The resources' types and names on the wire. UsageError for a broker without an id."""
    resources = {name: name for name in names}
    if kind is Kind.LOGGER:
        for name in resources:
            if not name.isdecimal():
                raise UsageError(f"{name!r} is not the id of a broker; loggers are named by their broker's id")
    if kind is Kind.BROKER:
        for name in resources:
            if name != EVERY_BROKER and not name.isdecimal():
                raise UsageError(f"broker {name!r} is neither an id nor `{EVERY_BROKER}`")
        if EVERY_BROKER in resources:
            resources[EVERY_BROKER] = ""
    return resources


class Settings:
    """The settings of one resource: either all of them, or only those that were set."""

    def __init__(self, kind: Kind, name: str, values: Sequence[ConfigValue], *, every: bool) -> None:
        self._title: Final = f"{kind.value} {name}"
        self._values: Final = [value for value in values if every or value.source != "default"]

    def facts(self) -> dict[str, Any]:
        """For JSON."""
        settings = [
            {
                "name": each.name,
                "value": each.value,
                "source": each.source,
                "read_only": each.read_only,
                "sensitive": each.sensitive,
            }
            for each in self._values
        ]
        return {"settings": settings}

    def show(self) -> None:
        """For people."""
        if not self._values:
            say(f"{self._title}: all settings are the defaults; --all shows them")
            return
        say(f"{self._title}:")
        rows = ((each.name, _SECRET if each.sensitive else each.value, each.source) for each in self._values)
        show_table(("setting", "value", "source"), rows)
