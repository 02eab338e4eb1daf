"""An HTTP bridge beside a local cluster."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from barnabas.local.secure.access import MECHANISM
from barnabas.local.services.schema_registry import SchemaRegistry
from barnabas.local.services.service import Links, ProductionService, Program, Service, Site

if TYPE_CHECKING:
    import trio


class Bridge(ProductionService):
    """Beside a secure cluster, each caller acts as its own Kafka user. So the bridge needs no user and no grants."""

    name = "bridge"
    role = "bridge"
    number = 5
    url_setting = "bridge.url"
    port = 8082

    def __init__(self, registry: str = "") -> None:
        """`registry` is the URL for `serve`."""
        self._registry = registry

    def beside(self, url_of: Callable[[str], str]) -> Service:
        return Bridge(url_of(SchemaRegistry.name))

    def connections(self, links: Links) -> dict[str, str]:
        settings = {"listeners": links.listener, "kafka.bootstrap.servers": links.bootstrap}
        if registry := links.urls.get(SchemaRegistry.name):
            settings["schema.registry.url"] = registry
        if links.login is None:
            return settings
        settings |= {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(links.keystore),
            "authentication.method": "BASIC",
            "kafka.security.protocol": "SASL_SSL",
            "kafka.sasl.mechanism": MECHANISM,
        }
        for client in ("kafka", *(["schema.registry"] if registry else ())):
            settings[f"{client}.ssl.truststore.type"] = "PEM"
            settings[f"{client}.ssl.truststore.location"] = str(links.login.authority)
        return settings | ({"basic.auth.credentials.source": "SASL_INHERIT"} if registry else {})

    def in_production(self, host: str, replicas: int, links: Links) -> dict[str, str]:
        return {}

    def settings(self, site: Site) -> dict[str, str]:
        return self.connections(site.links(site.access))

    def missing_extra(self) -> str | None:
        from barnabas.bridge.extra import missing_extra  # noqa: PLC0415 - only clusters with this service load it

        return missing_extra()

    def check(self, config: Path) -> None:
        from barnabas.bridge.program import check  # noqa: PLC0415 - needs the extra `bridge`

        check(config)

    def program(self) -> Program:
        from barnabas.bridge.program import run  # noqa: PLC0415 - needs the extra `bridge`

        return run

    async def serve(self, bootstrap: str, client: Mapping[str, Any], *, task_status: trio.TaskStatus[str]) -> None:
        self.check_extra()
        from barnabas.bridge.program import serve_locally  # noqa: PLC0415 - needs the extra `bridge`

        given = {
            "listeners": "127.0.0.1:0",
            "kafka.bootstrap.servers": bootstrap,
            "schema.registry.url": self._registry,
        }
        await serve_locally(given, task_status, {name: each for name, each in client.items() if name != "client_id"})
