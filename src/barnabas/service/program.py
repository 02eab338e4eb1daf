"""Runs a service as a process of its own, with a node's log, pages, signals and exit codes."""

from __future__ import annotations

import os
import sys
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from barnabas.client.background import Background
from barnabas.net.transport import TcpNetwork
from barnabas.runtime.http.node_listener import bind_pages
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import Metrics, Reading
from barnabas.runtime.monitoring.probes import add_readiness
from barnabas.runtime.process import EXPOSED_PASSWORDS, NodeProcess, report, run_process
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.supervised import tell_supervisor, watch_supervisor
from barnabas.runtime.systemd import keep_systemd_informed
from barnabas.runtime.tls import TlsListener
from barnabas.service.printing import masked_printing
from barnabas.service.sources import Sources, Vocabulary

log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Service:
    """A service whose settings have been checked."""

    url_setting: str
    """The name under which it prints its URL."""
    settings: Settings
    running: Callable[[Metrics, TlsListener | None], AbstractAsyncContextManager[str]]
    """The block gets the URL once the service is ready."""
    encrypts: bool
    exposes_passwords: bool
    public_url: str = ""
    waits_for: str = "the brokers"
    details: Mapping[str, object] = field(default_factory=dict)
    """For the log and for `/status`."""
    logs_readiness: bool = False
    """Whether `running` writes that line itself."""


def run_service(
    vocabulary: Vocabulary,
    prepare: Callable[[Mapping[str, str]], Service],
    config: Path | None,
    overrides: Sequence[str],
    channel: int | None,
) -> int:
    """Run until a signal comes. Returns the exit code. For `channel`, see `server.supervised`.

    `prepare` gets the settings by name, and raises SettingsError.
    """
    try:
        sources = Sources(vocabulary, config, overrides, os.environ)
        service, tls = _prepared(sources, prepare)
    except SettingsError as error:
        return report(error)
    service.settings.ignored.extend(sources.ignored)
    service.settings.repeated.extend(sources.repeated)
    return run_process(partial(_main, service, sources, tls, channel), service.settings, node=vocabulary.role)


def check_service(vocabulary: Vocabulary, prepare: Callable[[Mapping[str, str]], Service], config: Path) -> None:
    """Raises SettingsError if the service would not start with this file."""
    _prepared(Sources(vocabulary, config, ()), prepare)


def _prepared(sources: Sources, prepare: Callable[[Mapping[str, str]], Service]) -> tuple[Service, TlsListener | None]:
    try:
        service = prepare(sources.values)
        return service, TlsListener(service.settings, sources.vocabulary.role) if service.encrypts else None
    except SettingsError as error:
        raise sources.located(error.unhidden) from None


@asynccontextmanager
async def watched(
    process: NodeProcess,
    role: str,
    missing: Callable[[], Sequence[str]],
    details: Callable[[], Mapping[str, object]] = dict,
    channel: int | None = None,
) -> AsyncIterator[None]:
    """In the block, probes, Prometheus and systemd learn whether the process is ready, and what it prints is masked.

    Raises NodeFailure.
    """

    def status() -> dict[str, object]:
        return {"role": role, "ready": not missing(), **details()}

    add_readiness(process.metrics, role, missing)
    async with Background() as nursery:
        pages = await bind_pages(process.settings, TcpNetwork(), process.metrics, missing, status)
        if pages is not None:
            nursery.start_soon(pages.serve)
        if channel is None:
            nursery.start_soon(keep_systemd_informed, missing, process.stop)
        else:
            nursery.start_soon(watch_supervisor, channel, process.stop)
        with masked_printing():
            yield


async def _main(
    service: Service, sources: Sources, tls: TlsListener | None, channel: int | None, process: NodeProcess
) -> None:
    role, missing = sources.vocabulary.role, [service.waits_for]
    if exposed := sources.passwords_in_arguments():
        log.warning(EXPOSED_PASSWORDS, settings=exposed)
    if service.exposes_passwords:
        log.warning("passwords reach the service unencrypted", advice="listen on https://, or put a proxy before it")
    if tls is not None:
        tls.log_warnings()
        text = "When a listener's certificate expires, in seconds since 1970"
        process.metrics.gauge("barnabas_certificate_end_seconds", text, partial(_expiry, role, tls), ["listener"])
    process.may_end_at_once = lambda: bool(missing)
    async with (
        watched(process, role, lambda: missing, lambda: service.details, channel),
        service.running(process.metrics, tls) as url,
    ):
        missing.clear()
        process.started()
        if not service.logs_readiness:
            log.info(f"{role} ready", url=url, **service.details)
        if channel is None:
            print(f"ready: {service.url_setting}={service.public_url or url}", file=sys.__stdout__, flush=True)
        else:
            tell_supervisor(channel)
        await process.stop.wait()


def _expiry(role: str, tls: TlsListener) -> Reading:
    tls.context()  # notices a renewal, even if no client has connected since
    return {(role,): tls.certificate_end}
