"""Starts a node in a container as the Apache Kafka image does. `barnabas.cli.container` is the program.

The settings are in /mnt/shared/config/server.properties, and in variables that override it. If neither is present, a
combined broker and controller starts for clients on this machine. The image's defaults fill in the remaining settings.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final

from barnabas.net.addresses import parse_host_port
from barnabas.net.http.blocking import ask
from barnabas.net.http.conversation import Request
from barnabas.runtime.process import EXIT_FAILED, report
from barnabas.runtime.settings.endpoints import controller_listener_names, http_address
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.settings.variables import KAFKA_PREFIX, kafka_variables
from barnabas.server.settings.log_dirs import log_directories
from barnabas.storage.disk.checkpoint import META_PROPERTIES

MOUNTED: Final = Path("/mnt/shared/config/server.properties")
DEFAULT: Final = Path("/etc/kafka/docker/server.properties")
_CLUSTER_ID: Final = "5L6g3nShT-eMCtK--X86sw"
"""The Apache Kafka image's default, for containers that are not given a cluster id."""
_HTTP: Final = "0.0.0.0:9292"
_OF_SERVICES: Final = tuple(f"BARNABAS_{role}_HTTP_LISTENER" for role in ("REGISTRY", "CONNECT", "SQL", "CONSOLE"))
_OWN_CONTROLLER: Final = "localhost:29093"
_HOST: Final = re.compile(r"(?<=://)[^,]*(?=:)")
_READY: Final = Request("GET", "/health/ready")
_HEALTH_SECONDS: Final = 4.0


def main(arguments: Sequence[str]) -> int:
    """Run a node, or `health`. Other arguments are variables, `NAME=VALUE`. Returns the exit code."""
    try:
        return _health() if list(arguments) == ["health"] else _run(arguments)
    except SettingsError as error:
        return report(error)


def _run(arguments: Sequence[str]) -> int:
    for text in arguments:
        name, equals, value = text.partition("=")
        if not equals:
            raise SettingsError([f"{text!r} is not NAME=VALUE"])
        os.environ[name] = value
    file = settings_file(os.environ)
    settings = Settings.load(file, environment=os.environ, with_kafka_variables=True)
    overrides = [*defaults(settings)]
    from barnabas.local.node import run_node  # noqa: PLC0415 - 0.2 s of each health check

    return run_node(None, file, overrides, when_ready=partial(_tell_test_libraries, settings))


def settings_file(environment: Mapping[str, str], mounted: Path = MOUNTED, default: Path = DEFAULT) -> Path | None:
    """The file that the variables override, or None if there are only variables."""
    if mounted.exists():
        return mounted
    has_settings = any(each.variable.startswith(KAFKA_PREFIX) for each in kafka_variables(environment))
    return None if has_settings else default


def defaults(settings: Settings) -> Iterator[str]:
    """The image's defaults for the settings that the user has not set, as `name=value`."""
    if not settings.is_set("http.listener"):
        yield f"http.listener={_HTTP}"
    yield from _first_start(settings)
    if (zookeeper := settings.given.get("zookeeper.connect")) is not None and zookeeper.text.startswith("localhost:"):
        yield from _alone(settings)
    elif not settings.is_set("listeners") and settings.is_set("advertised.listeners"):
        yield f"listeners={_HOST.sub('0.0.0.0', ','.join(settings.list('advertised.listeners')))}"
    else:
        yield from _own_voter(settings)


def _first_start(settings: Settings) -> Iterator[str]:
    """Format new directories. Use the default cluster id if the user gives no id."""
    if settings.is_set("barnabas.auto.format"):
        return
    has_id = settings.is_set("barnabas.cluster.id")
    if has_id or not any((Path(path) / META_PROPERTIES).exists() for path in log_directories(settings)):
        yield "barnabas.auto.format=true"
        if not has_id:
            yield f"barnabas.cluster.id={_CLUSTER_ID}"


def _own_voter(settings: Settings) -> Iterator[str]:
    """If a controller advertises no address, use its entry in `controller.quorum.voters`. It may listen on 0.0.0.0."""
    names = controller_listener_names(settings)
    voters = (voter.partition("@") for voter in settings.list("controller.quorum.voters"))
    address = next((address for node, _, address in voters if node.strip() == str(settings.peek("node.id"))), None)
    advertised = settings.list("advertised.listeners")
    if address and names and not any(_name(text) in names for text in advertised):
        for_clients = advertised or [text for text in settings.list("listeners") if _name(text) not in names]
        yield f"advertised.listeners={','.join([*for_clients, f'{names[0]}://{address}'])}"


def _name(listener: str) -> str:
    return listener.partition("://")[0].strip().upper()


def _alone(settings: Settings) -> Iterator[str]:
    """A controller for a broker that expects ZooKeeper in its own container.

    Test libraries start both there for older releases of Kafka. Because that ZooKeeper is local, this must be the only
    broker.
    """
    if settings.is_set("process.roles"):
        return
    protocols = settings.str("listener.security.protocol.map")
    yield "process.roles=broker,controller"
    yield "controller.listener.names=CONTROLLER"
    yield f"controller.quorum.voters={settings.int('node.id')}@{_OWN_CONTROLLER}"
    yield f"listeners={','.join(settings.list('listeners'))},CONTROLLER://{_OWN_CONTROLLER}"
    yield f"listener.security.protocol.map={protocols},CONTROLLER:PLAINTEXT"


def _tell_test_libraries(settings: Settings) -> None:
    """Test libraries wait for these lines of Apache Kafka's log before they let tests begin."""
    node = settings.int("node.id")
    with suppress(OSError):  # standard output has no reader
        print(f"[KafkaRaftServer nodeId={node}] Kafka Server started (kafka.server.KafkaRaftServer)")
        if settings.list("process.roles") != ["controller"]:
            print(f"[BrokerLifecycleManager id={node}] Transitioning from RECOVERY to RUNNING.")
            print(f"[KafkaServer id={node}] started (kafka.server.KafkaServer)")
        sys.stdout.flush()


def health_address(environment: Mapping[str, str]) -> str | None:
    """Where this container answers health checks, if it does. Raises SettingsError."""
    if moved := [environment[name] for name in _OF_SERVICES if name in environment]:
        return http_address(Settings.of({"http.listener": moved[0]}))
    settings = Settings.load(settings_file(environment), environment=environment, with_kafka_variables=True)
    return http_address(settings) if settings.is_set("http.listener") else _HTTP


def _health() -> int:
    """Ask the node or service in this container whether it is ready, and print its answer. Returns the exit code."""
    address = health_address(os.environ)
    if address is None:
        print("http.listener is none, so the node's health cannot be checked")
        return 0
    host, port = parse_host_port(address)
    try:
        answer = ask(("127.0.0.1" if host in ("", "0.0.0.0") else host, port), _READY, _HEALTH_SECONDS)
    except OSError as error:
        print(f"{address}: {error}")
        return EXIT_FAILED
    print(answer.body.decode().strip())
    return 0 if answer.status == HTTPStatus.OK else EXIT_FAILED
