"""`barnabas notify`: runs the doctor once, and posts the findings that have lasted or ended. A timer repeats it."""

from __future__ import annotations

import os
import socket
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
from barnabas.operations.doctor.diagnosis import judge
from barnabas.operations.doctor.examine import examine
from barnabas.operations.doctor.health import Health, no_response
from barnabas.operations.doctor.services import check_services
from barnabas.operations.notify.round import Notifier
from barnabas.operations.notify.settings import NotifySettings, parse_settings
from barnabas.runtime.settings.config_providers import ConfigProviders
from barnabas.runtime.settings.properties import read_properties
from barnabas.runtime.settings.service_urls import SERVICE_URLS
from barnabas.streams.operations.health import check_applications
from barnabas.streams.status import status_topic

if TYPE_CHECKING:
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
    cluster = access.bootstrap.partition(",")[0]
    notifier = Notifier(settings, cluster, settings.host or socket.gethostname(), access.timeout, _warn)
    if test:
        in_trio(notifier.test)
        say("sent a test message" + (" and a heartbeat" if settings.heartbeat_url else ""))
        return
    if not (directory := os.environ.get("STATE_DIRECTORY")):
        raise UsageError("set STATE_DIRECTORY to a directory in which it can remember what it has posted")
    try:
        in_trio(_round, notifier, access, Path(directory))
    except OSError as error:
        raise CommandError(f"cannot keep its state in {directory}: {error.strerror}") from None


def read_settings(file: Path) -> tuple[Access, NotifySettings]:
    """Raises UsageError."""
    access = resolve(Asked(command_config=file))  # first, because it refuses a file that cannot be read
    values = {entry.name: entry.value.strip() for entry in read_properties(file)[0]}
    providers = ConfigProviders(values)
    try:
        return access, parse_settings({name: providers.resolve(value) for name, value in values.items()})
    except ConfigurationError as error:
        raise UsageError(f"{file}: {error}") from None


async def _round(notifier: Notifier, access: Access, directory: Path) -> None:
    """Errors' texts stay out of the findings, because they may quote records."""
    services = list(find_services(dict.fromkeys(SERVICE_URLS), None, access))
    reports = await check_services(services, access.timeout, quotes=False, reads_metrics=True)
    findings = [finding for report in reports for finding in report.findings]
    admin = Admin(access.bootstrap, client_id=access.client_id, timeout=access.timeout, **access.security)
    async with AsyncExitStack() as stack:
        try:
            await stack.enter_async_context(admin)
            findings, reached = [*await _diagnose(admin, notifier.settings, access.timeout), *findings], admin
        except ClientError as error:
            findings, reached = [no_response(str(error)), *findings], None
        say(str(Health(findings)))
        if (message := await notifier.run(reached, findings, directory)) is not None:
            say(f"posted: {message.title}")


async def _diagnose(admin: Admin, settings: NotifySettings, seconds: float) -> list[Finding]:
    # Its user may not read records, and each refused fetch would be a line in the audit log.
    seen = await examine(admin, min(_BETWEEN_SECONDS, settings.delay), reads=False)
    findings = judge(replace(seen, commit_seconds=_COMMIT_SECONDS))
    topics = [(status_topic(name), 1) for name in set(settings.applications)]
    return [*findings, *await check_applications(admin, topics, seconds, quotes=False)]


def _warn(text: str) -> None:
    say(f"barnabas: {text}", err=True)
