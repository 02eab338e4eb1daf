"""`barnabas quota list|set|remove`: how much clients may use."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, TypeAlias

import typer

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin, QuotaEntity
from barnabas.operations.access.quotas import OF_ADDRESSES, QUOTAS, alter_quotas, parse_quota

app = noun("Limit how much clients may use, by user, client id or address.")

_User: TypeAlias = Annotated[str | None, typer.Option("--user", metavar="NAME", help="One user.")]
_Client: TypeAlias = Annotated[str | None, typer.Option("--client-id", "--client", metavar="ID", help="One client id.")]
_Ip: TypeAlias = Annotated[str | None, typer.Option("--ip", metavar="ADDRESS", help="One address.")]
_Users: TypeAlias = Annotated[bool, typer.Option("--user-defaults", help="Each user without a quota of its own.")]
_Clients: TypeAlias = Annotated[
    bool, typer.Option("--client-defaults", help="Each client id without a quota of its own.")
]
_Ips: TypeAlias = Annotated[bool, typer.Option("--ip-defaults", help="Each address without a quota of its own.")]


@app.command("list")
def list_(
    user: _User = None,
    client: _Client = None,
    ip: _Ip = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Show all quotas, or those for one user, client id or address."""
    entity = QuotaEntity(user, client, ip)
    found = with_admin(access, lambda admin: admin.describe_quotas(entity))
    ordered = sorted(found.items(), key=lambda each: str(each[0]))
    if as_json:
        show_json([{"entity": _names(each), "quotas": dict(sorted(quotas.items()))} for each, quotas in ordered])
    elif found:
        rows = [(each, name, f"{value:.15g}") for each, quotas in ordered for name, value in sorted(quotas.items())]
        show_table(("for", "quota", "value"), rows)
    else:
        say("there are no quotas")


@app.command("set")
def set_(
    quotas: Annotated[
        list[str],
        typer.Argument(metavar="QUOTA=VALUE...", show_default=False, help=f"Quotas are {', '.join(QUOTAS)}."),
    ],
    user: _User = None,
    client: _Client = None,
    ip: _Ip = None,
    user_defaults: _Users = False,
    client_defaults: _Clients = False,
    ip_defaults: _Ips = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Set quotas, such as `producer_byte_rate=10MB --user orders`. Each broker enforces them separately."""
    entity = _entity((user, user_defaults), (client, client_defaults), (ip, ip_defaults))
    values = dict(map(_parse, quotas))
    for name in values:
        if entity.ip is None and name == OF_ADDRESSES:
            raise UsageError(f"{name} limits addresses: use --ip or --ip-defaults")
        if entity.ip is not None and name != OF_ADDRESSES:
            raise UsageError(f"{name} limits users and client ids, and not addresses")
    with_admin(access, lambda admin: alter_quotas(admin, entity, values))
    _warn_of_unlikely_names(entity)
    _show(entity, values, "is limited", as_json=as_json)


@app.command()
def remove(
    quotas: Annotated[
        list[str] | None, typer.Argument(metavar="[QUOTA]...", show_default=False, help="Default: all quotas.")
    ] = None,
    user: _User = None,
    client: _Client = None,
    ip: _Ip = None,
    user_defaults: _Users = False,
    client_defaults: _Clients = False,
    ip_defaults: _Ips = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Remove quotas. The defaults apply again, if there are any."""
    entity = _entity((user, user_defaults), (client, client_defaults), (ip, ip_defaults))

    async def run(admin: Admin) -> dict[str, None]:
        found = (await admin.describe_quotas(entity, exact=True)).get(entity, {})
        if unknown := [name for name in quotas or () if name not in found]:
            raise UsageError(f"{entity} has no quota {unknown[0]}")
        if not found:
            raise UsageError(f"{entity} has no quotas")
        removed = dict.fromkeys(quotas or sorted(found))
        await alter_quotas(admin, entity, removed)
        return removed

    _show(entity, with_admin(access, run), "is no longer limited", as_json=as_json)


def _warn_of_unlikely_names(entity: QuotaEntity) -> None:
    """Any text is a legal name, so a quota for a mistaken one would limit nobody without a word."""
    if entity.user and entity.user.startswith("User:"):
        meant = entity.user.removeprefix("User:")
        say(f"barnabas: warning: quotas name users without `User:`; this one does not limit {meant}", err=True)
    for kind, name in (("user", entity.user), ("client", entity.client_id)):
        if name and (name == "<default>" or "*" in name):
            say(
                f"barnabas: warning: this limits only a {kind} that is named {name}; for all, use --{kind}-defaults",
                err=True,
            )


def _entity(*choices: tuple[str | None, bool]) -> QuotaEntity:
    """Build the entity from each kind's name, and whether that kind's defaults were chosen."""
    if not any(name is not None or defaults for name, defaults in choices):
        raise UsageError("name a user, client id or address, as in --user orders or --client-defaults")
    if any(name is not None and defaults for name, defaults in choices):
        raise UsageError("a name and the defaults of the same kind exclude each other")
    return QuotaEntity(*("" if defaults else name for name, defaults in choices))


def _parse(text: str) -> tuple[str, float]:
    name, _, value = text.partition("=")
    if name not in QUOTAS:
        raise UsageError(f"{text!r} is not a quota and its value; quotas are {', '.join(QUOTAS)}")
    return name, parse_quota(name, value)


def _show(entity: QuotaEntity, quotas: Mapping[str, float | None], line: str, *, as_json: bool) -> None:
    if as_json:
        show_json({"entity": _names(entity), "quotas": quotas})
        return
    for name, value in quotas.items():
        say(f"{entity} {line}: {name}" + ("" if value is None else f"={value:.15g}"))


def _names(entity: QuotaEntity) -> dict[str, str | None]:
    """For JSON, as on the wire: null is a default."""
    names = {"user": entity.user, "client-id": entity.client_id, "ip": entity.ip}
    return {kind: name or None for kind, name in names.items() if name is not None}
