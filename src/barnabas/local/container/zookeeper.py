"""Gives a controller to a broker whose settings name ZooKeeper, or tells the user the lines that do."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import count
from typing import Final

from barnabas.runtime.settings.bitnami_variables import BITNAMI_PREFIX
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.settings.variables import KAFKA_PREFIX

_CONTROLLER_PORT: Final = 29093


def without_zookeeper(settings: Settings, environment: Mapping[str, str]) -> dict[str, str]:
    """The settings that replace a ZooKeeper in the same container, which test libraries start for older releases.

    Raises SettingsError for a ZooKeeper elsewhere. Other brokers may share it, and each would begin its own cluster.
    """
    zookeeper = settings.given.get("zookeeper.connect")
    if zookeeper is None or settings.is_set("process.roles"):
        return {}
    values = _own_controller(settings)
    if zookeeper.text.startswith("localhost:") and settings.is_set("node.id"):
        return values
    if (host := environment.get("KAFKA_ADVERTISED_HOST_NAME")) and not settings.is_set("advertised.listeners"):
        values["advertised.listeners"] = f"PLAINTEXT://{host}:{environment.get('KAFKA_ADVERTISED_PORT', '9092')}"
    prefix = next((each for each in (BITNAMI_PREFIX, KAFKA_PREFIX) if zookeeper.place.startswith(each)), None)
    raise SettingsError(
        [
            f"{zookeeper.place}: Barnabas does not use ZooKeeper; its own controllers keep the metadata (KRaft).",
            "Remove this setting and the ZooKeeper service. For a single broker, set:",
            *(f"  {prefix + name.upper().replace('.', '_') if prefix else name}={values[name]}" for name in values),
            "For several brokers, give each its own node id, and list all of them as voters, as ID@HOST:PORT.",
            "Their CONTROLLER listeners then need those host names in place of localhost.",
        ]
    )


def _own_controller(settings: Settings) -> dict[str, str]:
    node = settings.int("node.id") if settings.is_set("node.id") else 1
    listeners = settings.list("listeners")
    taken = {text.rpartition(":")[2] for text in listeners}
    address = next(f"localhost:{port}" for port in count(_CONTROLLER_PORT) if str(port) not in taken)
    values = {
        "process.roles": "broker,controller",
        "node.id": str(node),
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"{node}@{address}",
        "listeners": ",".join([*listeners, f"CONTROLLER://{address}"]),
    }
    if settings.is_set(protocols := "listener.security.protocol.map"):
        values[protocols] = f"{settings.str(protocols)},CONTROLLER:PLAINTEXT"
    if settings.is_set("broker.id") and not settings.is_set("node.id"):  # -1 asks ZooKeeper for an id
        values["broker.id"] = str(node)
    return values
