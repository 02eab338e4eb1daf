"""An SQL server beside a local cluster."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from barnabas.local.secure.protection import NODE_FILE
from barnabas.local.secure.service_users import login_of
from barnabas.local.services.connect import Connect
from barnabas.local.services.grants import OWN_TOPIC, Grant
from barnabas.local.services.schema_registry import SchemaRegistry
from barnabas.local.services.service import Program, Service, Site

if TYPE_CHECKING:
    import trio

STATE_FOLDER: Final = "sql-state"


class Sql(Service):
    """It uses the registry and the Connect worker of the same run. Beside a secure cluster, users log in."""

    name = "sql"
    role = "sql"
    number = 4
    url_setting = "sql.url"
    works_for_users = True

    def __init__(self, registry: str = "") -> None:
        """`registry` is the URL for `serve`."""
        self._registry = registry

    def beside(self, url_of: Callable[[str], str]) -> Service:
        return Sql(url_of(SchemaRegistry.name))

    def settings(self, site: Site) -> dict[str, str]:
        settings = _settings(site.bootstrap, site.listener, site.directory.absolute() / STATE_FOLDER)
        for name, prefix in (SchemaRegistry.name, "ksql.schema.registry"), (Connect.name, "ksql.connect"):
            if name in site.urls:
                settings[f"{prefix}.url"] = site.urls[name]
            if name in site.urls and site.access is not None:
                settings[f"{prefix}.basic.auth.user.info"] = login_of(self.role, site.access).user_info
                settings[f"{prefix}.ssl.truststore.type"] = "PEM"
                settings[f"{prefix}.ssl.truststore.location"] = str(site.access.authority)
        if site.access is None:
            return settings
        return settings | {
            "listeners.https.ssl.keystore.type": "PEM",
            "listeners.https.ssl.keystore.location": str(site.security_directory / NODE_FILE),
            "authentication.method": "BASIC" if "barnabas.http.users.file" in site.overridden else "AUTO",
            **login_of(self.role, site.access).service_settings(),
        }

    def grants(self, overrides: Mapping[str, str]) -> Sequence[Grant]:
        service = overrides.get("ksql.service.id", "default_")
        prefix = f"_barnabas-sql-{service}"
        log = overrides.get("ksql.logging.processing.topic.name") or f"{service}ksql_processing_log"
        return [
            Grant("TOPIC", prefix, f"{OWN_TOPIC} DELETE", is_prefix=True),
            Grant("GROUP", prefix, "READ DELETE", is_prefix=True),
            Grant("TRANSACTIONAL_ID", prefix, "WRITE", is_prefix=True),
            Grant("TOPIC", log, OWN_TOPIC),
        ]

    def missing_extra(self) -> str | None:
        from barnabas.sql.extra import missing_extra  # noqa: PLC0415 - only clusters with this service load it

        return missing_extra()

    def program(self) -> Program:
        from barnabas.sql.program import run  # noqa: PLC0415 - needs the extra `sql`

        return run

    async def serve(self, bootstrap: str, client: Mapping[str, Any], *, task_status: trio.TaskStatus[str]) -> None:
        self.check_extra()
        from barnabas.sql.process import serve_locally  # noqa: PLC0415 - needs the extra `sql`

        security: Any = {name: value for name, value in client.items() if name != "client_id"}
        with tempfile.TemporaryDirectory(prefix="barnabas-sql-") as state:
            settings = _settings(bootstrap, "http://127.0.0.1:0", Path(state))
            await serve_locally(settings | {"ksql.schema.registry.url": self._registry}, task_status, security=security)


def _settings(bootstrap: str, listener: str, state: Path) -> dict[str, str]:
    return {"bootstrap.servers": bootstrap, "listeners": listener, "ksql.streams.state.dir": str(state)}
