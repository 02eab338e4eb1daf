"""`barnabas notify`: runs the doctor once, and posts the findings that have lasted or ended. A timer repeats it."""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Mapping
from contextlib import AsyncExitStack
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from barnabas.cli.arguments.options import noun
from barnabas.cli.cluster.programs import find_services
from barnabas.cli.connection.access import Access, Asked, resolve
from barnabas.cli.connection.session import in_trio
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError, ConfigurationError
from barnabas.net.addresses import host_of
from barnabas.operations.doctor.diagnosis import judge
from barnabas.operations.doctor.examine import examine, ignored_checks
from barnabas.operations.doctor.health import no_response
from barnabas.operations.doctor.metric_pages import pages_at, read_pages
from barnabas.operations.doctor.metric_readings import Reading
from barnabas.operations.doctor.services import check_services
from barnabas.operations.notify.round import Notifier
from barnabas.operations.notify.settings import METRICS, NotifySettings, parse_settings
from barnabas.runtime.settings.config_providers import ConfigProviders
from barnabas.runtime.settings.properties import read_properties
from barnabas.runtime.settings.service_urls import SERVICE_URLS
from barnabas.streams.operations.health import check_applications
from barnabas.streams.status import status_topic

if TYPE_CHECKING:
    from barnabas.client.network.http_endpoint import HttpEndpoint
    from barnabas.operations.doctor.finding import Finding

_BETWEEN_SECONDS: Final = 10.0
_COMMIT_SECONDS: Final = 180.0
"""A timer would miss the commits of a group that commits once a minute in every run."""

app = noun()


@app.command()
def notify(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="A client's properties file that also has notify.url.")],
    test: Annotated[bool, typer.Option("--test", help="Only send a test message and a heartbeat.")] = False,
) -> None:
    """Run the doctor, and post to a webhook the problems that have lasted for five minutes, or have ended.

    Run it every minute, as the timer of `barnabas secure init --notify URL` does. It keeps its state in the directory
    that STATE_DIRECTORY names. Exits with 1 if it cannot post, and the next run tries again.
    """
    access, settings = read_settings(file)
    settings = replace(settings, ignored=(*settings.ignored, *ignored_checks()))
    cluster, host = access.bootstrap.partition(",")[0], _host_name(settings)
    pages, said, warned = pages_at(settings.metrics, METRICS, host), list[str](), list[str]()
    notifier = Notifier(settings, cluster, host, access.timeout, said.append, warned.append, pages.keys())
    if test:
        in_trio(notifier.test)
        say("sent a test message" + (" and a heartbeat" if settings.heartbeat_url else ""))
        return
    if not (directory := os.environ.get("STATE_DIRECTORY")):
        raise UsageError("set STATE_DIRECTORY to a directory in which it can remember what it has posted")
    try:
        in_trio(_round, notifier, access, pages, Path(directory))
    except OSError as error:
        raise CommandError(f"cannot keep its state in {directory}: {error.strerror}") from None
    finally:  # only after the post, because the log may be on a full disk
        for line in said:
            say(line)
        for line in warned:
            say(f"barnabas: {line}", err=True)


def read_settings(file: Path) -> tuple[Access, NotifySettings]:
    """Raises UsageError."""
    access = resolve(Asked(command_config=file))  # first, because it refuses a file that cannot be read
    values = {entry.name: entry.value.strip() for entry in read_properties(file)[0]}
    providers = ConfigProviders(values)
    try:
        settings = parse_settings({name: providers.resolve(value) for name, value in values.items()})
        pages_at(settings.metrics, METRICS)
    except ConfigurationError as error:
        raise UsageError(f"{file}: {error}") from None
    return access, settings


def _host_name(settings: NotifySettings) -> str:
    """`secure init` gives notify.host the port of the host's broker."""
    return (host_of(settings.host) if ":" in settings.host else settings.host) or socket.gethostname()


async def _round(notifier: Notifier, access: Access, pages: Mapping[str, HttpEndpoint], directory: Path) -> None:
    """Errors' texts stay out of the findings, because they may quote records."""
    began = time.time()
    services = list(find_services(dict.fromkeys(SERVICE_URLS), None, access))
    reports = await check_services(services, access.timeout, quotes=False, reads_metrics=True)
    figures, unread = await read_pages(pages, access.timeout)
    reading = Reading(began, figures | {name: each for report in reports for name, each in report.figures.items()})
    admin = Admin(access.bootstrap, client_id=access.client_id, timeout=access.timeout, **access.security)
    async with AsyncExitStack() as stack:
        try:
            await stack.enter_async_context(admin)
            findings, reached = await _diagnose(admin, notifier.settings, access.timeout), admin
        except ClientError as error:
            findings, reached = [no_response(str(error))], None
        if reached is not None and not any(each.ails for each in findings):  # else a node that is down has its finding
            findings += unread
        findings += [finding for report in reports for finding in report.findings]
        await notifier.run(reached, findings, reading, directory)


async def _diagnose(admin: Admin, settings: NotifySettings, seconds: float) -> list[Finding]:
    # Its user may not read records, and each refused fetch would be a line in the audit log.
    seen = await examine(admin, min(_BETWEEN_SECONDS, settings.delay), reads=False)
    findings = judge(replace(seen, commit_seconds=_COMMIT_SECONDS))
    topics = [(status_topic(name), 1) for name in set(settings.applications)]
    return [*findings, *await check_applications(admin, topics, seconds, quotes=False)]
