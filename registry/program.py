"""`barnabas registry`: a schema registry as a process of its own, for any Kafka cluster."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError, ConfigurationError
from barnabas.client.properties.security import security_settings
from barnabas.net.transport import TcpNetwork
from barnabas.registry.process import run_registry
from barnabas.registry.settings import STORE, RegistrySettings, node_settings, read_settings, security_of_store
from barnabas.server.failure import NodeFailure
from barnabas.server.http.node_listener import bind_pages
from barnabas.server.process import NodeProcess, report, run_process
from barnabas.server.settings.config_providers import ConfigProviders
from barnabas.server.settings.properties import Malformed, read_properties
from barnabas.server.settings.settings import Settings, SettingsError
from barnabas.server.supervised import tell_supervisor, watch_supervisor
from barnabas.server.systemd import keep_systemd_informed
from barnabas.server.tls import TlsListener

if TYPE_CHECKING:
    from barnabas.client.security import SecuritySettings


def run(config: Path, overrides: Sequence[str], *, channel: int | None = None) -> int:
    """Run the registry until a signal stops it. Returns the exit code. For `channel`, see `server.supervised`."""
    if options := os.environ.get("SCHEMA_REGISTRY_OPTS"):  # Confluent's name for KAFKA_OPTS
        os.environ["KAFKA_OPTS"] = f"{os.environ.get('KAFKA_OPTS', '')} {options}"
    try:
        given = _provided(_read(config, overrides))
        settings = read_settings(given)
        security = security_settings(config, security_of_store(given))
        own = Settings.of(node_settings(given))
        tls = _tls(own) if settings.encrypts else None
    except SettingsError as error:
        return report(error)
    except (ValueError, ConfigurationError) as error:
        return report(SettingsError([f"{config}: {line}" for line in str(error).splitlines()]))
    return run_process(partial(_main, settings, security, tls, channel), own, node="registry")


async def serve_locally(
    bootstrap: str, client: Mapping[str, Any], port: int, level: str, task_status: trio.TaskStatus[str]
) -> None:
    """Run a registry on 127.0.0.1 inside another program. `client` has the arguments for its `Cluster`."""
    settings = RegistrySettings(bootstrap, f"127.0.0.1:{port}", level=level)
    async with Cluster(bootstrap, **client) as cluster:
        await run_registry(settings, cluster, TcpNetwork(), task_status=task_status)


def _read(config: Path, overrides: Sequence[str]) -> dict[str, str]:
    try:
        properties, malformed = read_properties(config)
    except OSError as error:
        raise SettingsError([f"{config}: {error.strerror}"]) from None
    if malformed:
        raise SettingsError([_told(config, line) for line in malformed])
    if wrong := [each for each in overrides if "=" not in each]:
        raise SettingsError([f"--override {each}: must be name=value" for each in wrong])
    given = {entry.name: entry.value for entry in properties}
    return given | {name.strip(): value.strip() for name, _, value in (each.partition("=") for each in overrides)}


def _provided(given: dict[str, str]) -> dict[str, str]:
    """The settings with references to `config.providers` resolved. Raises ValueError.

    Providers under `kafkastore.` count too, because Confluent's registry hands those settings to Kafka's clients.
    """
    of_store = {name: value for name, value in given.items() if name.startswith(f"{STORE}config.providers")}
    name = "config.providers"
    try:
        own = ConfigProviders(given)
        store = ConfigProviders({name.removeprefix(STORE): value for name, value in of_store.items()})
        found = {}
        for name, value in given.items():
            if name not in of_store:
                found[name] = (store if name.startswith(STORE) and store.are_named_in(value) else own).resolve(value)
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None
    return found


def _told(config: Path, line: Malformed) -> str:
    return f"{config}:{line.line}: {line.reason}"


def _tls(settings: Settings) -> TlsListener:
    return TlsListener(settings, "registry")


async def _main(
    settings: RegistrySettings,
    security: SecuritySettings,
    tls: TlsListener | None,
    channel: int | None,
    process: NodeProcess,
) -> None:
    if tls is not None:
        tls.log_warnings()
    missing = ["the schemas"]
    async with trio.open_nursery() as nursery:
        if channel is None:
            nursery.start_soon(keep_systemd_informed, lambda: missing, process.stop)
        else:
            nursery.start_soon(watch_supervisor, channel, process.stop)
        pages = await bind_pages(
            process.settings,
            TcpNetwork(),
            process.metrics,
            lambda: missing,
            lambda: {"role": "registry", "ready": not missing},
        )
        if pages is not None:
            nursery.start_soon(pages.serve)
        process.may_end_at_once = lambda: bool(missing)
        try:
            cluster = Cluster(settings.bootstrap, client_id="barnabas-registry", **security)
            await _run(settings, cluster, tls, channel, process, missing)
        except ClientError as error:
            raise NodeFailure(str(error)) from None
        nursery.cancel_scope.cancel()


async def _run(
    settings: RegistrySettings,
    cluster: Cluster,
    tls: TlsListener | None,
    channel: int | None,
    process: NodeProcess,
    missing: list[str],
) -> None:
    async with cluster, trio.open_nursery() as nursery:
        url = await nursery.start(
            partial(run_registry, settings, cluster, TcpNetwork(), tls=tls, metrics=process.metrics)
        )
        missing.clear()
        process.started()
        if channel is None:
            print(f"ready: schema.registry.url={url}", flush=True)
        else:
            tell_supervisor(channel)
        await process.stop.wait()
        nursery.cancel_scope.cancel()
