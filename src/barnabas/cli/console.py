"""`barnabas console`: see and run one or several clusters in the browser."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from barnabas import system
from barnabas.cli.arguments.options import noun
from barnabas.cli.connection.access import Access, Asked, profile_names, resolve
from barnabas.cli.failures import CommandError, UsageError
from barnabas.console.settings import ClusterSettings, missing_extra, name_for

if TYPE_CHECKING:
    from collections.abc import Mapping

app = noun()


@app.command()
def console(
    listen: Annotated[
        str | None,
        typer.Option(metavar="HOST:PORT", help="The console's address.", show_default="127.0.0.1:8080"),
    ] = None,
    login: Annotated[bool, typer.Option("--login", help="Users log in with their own Kafka passwords.")] = False,
    read_only: Annotated[bool, typer.Option("--read-only", help="Allow no changes.")] = False,
    hide_records: Annotated[
        list[str] | None, typer.Option(metavar="PATTERN", help="Hide the records of these topics: 'pay*', or '*'.")
    ] = None,
    mask: Annotated[
        list[str] | None, typer.Option(metavar="TOPIC:FIELD", help="Mask a field in these topics: 'pay*:card'.")
    ] = None,
    reviewed: Annotated[
        list[str] | None, typer.Option(metavar="PATTERN", help="With --mask, show these topics' records too.")
    ] = None,
    config: Annotated[Path | None, typer.Option(metavar="FILE", help="The console's properties file.")] = None,
    override: Annotated[
        list[str] | None, typer.Option(metavar="NAME=VALUE", help="A setting, as in that file.")
    ] = None,
    registry: Annotated[str | None, typer.Option(metavar="URL", help="The cluster's schema registry.")] = None,
    connect: Annotated[str | None, typer.Option(metavar="URL", help="A Connect worker of the cluster.")] = None,
    sql: Annotated[str | None, typer.Option(metavar="URL", help="An SQL server of the cluster.")] = None,
    timeout: Annotated[
        float | None, typer.Option(metavar="SECONDS", min=1, help="How long a page waits for the cluster.")
    ] = None,
    bootstrap: Annotated[
        str | None, typer.Option(metavar="HOST:PORT,...", help="One or more brokers of the cluster.")
    ] = None,
    profile: Annotated[
        list[str] | None, typer.Option(metavar="NAME", help="A profile. Repeat it for several clusters.")
    ] = None,
    all_profiles: Annotated[bool, typer.Option("--all-profiles", help="Show the cluster of every profile.")] = False,
    command_config: Annotated[
        Path | None, typer.Option(metavar="FILE", help="A Kafka client properties file: bootstrap.servers, ...")
    ] = None,
) -> None:
    """See and run a cluster in the browser, until SIGTERM or Ctrl-C.

    It works with any Kafka cluster, and finds it as the other commands do.
    """
    system.require_unix("the console")
    if (advice := missing_extra()) is not None:
        raise CommandError(advice)
    from barnabas.console import program, properties  # noqa: PLC0415 - needs the extra `console`
    from barnabas.service.program import Service, run_service  # noqa: PLC0415 - 0.2 s of the help

    profiles = list(dict.fromkeys([*(profile or ()), *(profile_names() if all_profiles else ())]))
    if all_profiles and not profiles:
        raise UsageError("there are no profiles in barnabas/config.toml")
    if len(profiles) > 1 and (bootstrap or command_config or registry or connect or sql):
        raise UsageError("several profiles exclude --bootstrap, --command-config, --connect, --registry and --sql")
    asked = Asked(bootstrap, timeout, None, command_config)

    def prepare(settings: Mapping[str, str]) -> Service:
        given = dict(settings)
        given |= {
            name: "true" for name, is_on in ((properties.LOGIN, login), (properties.READ_ONLY, read_only)) if is_on
        }
        if listen is not None:
            has_tls = "://" not in listen and given.get("listeners", "").strip().startswith("https://")
            given["listeners"] = f"https://{listen}" if has_tls else listen
        if hide_records:
            given[properties.HIDDEN] = ",".join([given.get(properties.HIDDEN, ""), *hide_records])
        if mask:
            given[properties.MASKED] = ",".join([given.get(properties.MASKED, ""), *mask])
        if reviewed:
            given[properties.REVIEWED] = ",".join([given.get(properties.REVIEWED, ""), *reviewed])
        clusters = []
        if properties.BOOTSTRAP not in given or profiles or registry or connect or sql or asked != Asked():
            clusters = [_cluster(replace(asked, profile=name), registry, connect, sql) for name in profiles or [None]]
        return program.prepare(given, clusters)

    raise typer.Exit(run_service(properties.VOCABULARY, prepare, config, override or [], None))


def _cluster(asked: Asked, registry: str | None, connect: str | None, sql: str | None) -> ClusterSettings:
    access = resolve(asked)
    named = {"--profile": asked.profile, "--bootstrap": asked.bootstrap, "--command-config": asked.command_config}
    options = tuple(str(word) for pair in named.items() if pair[1] is not None for word in pair)
    return ClusterSettings(
        asked.profile or name_for(access.bootstrap),
        access.bootstrap,
        access.security,
        _registry(registry, access),
        access.timeout,
        # --bootstrap alone would lose the login that a default profile or `barnabas dev --secure` has given.
        options=options or (() if access.security else None),
        connect=None if connect is None else {"url": connect},
        sql=None if sql is None else {"url": sql},
    )


def _registry(url: str | None, access: Access) -> Mapping[str, Any] | None:
    from barnabas.cli.schema.session import known_registry  # noqa: PLC0415 - 50 ms of the help

    found = known_registry(url, access)
    if found is not None and access.registry.get("basic.auth.credentials.source") == "SASL_INHERIT":
        found.setdefault("basic_auth_user_info", ":")  # with --login, each user's credentials go here
    return found
