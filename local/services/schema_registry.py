"""The settings of the schema registry beside a development cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.local.layout import HOST, Layout, write_whole
from barnabas.local.secure.protection import NODE_FILE

if TYPE_CHECKING:
    from barnabas.local.secure.access import ClientAccess

_USERS_FILE: Final = "registry.users"


def write_registry_files(layout: Layout, access: ClientAccess | None) -> list[str]:
    """Write the registry's settings at each start. Returns the lines that give clients its address.

    `access` has the settings for clients of a secure cluster.
    """
    registry = layout.registry
    everywhere = f"0.0.0.0:{registry.port}"
    settings = {
        "listeners": f"http://{registry.listener if layout.host is None else everywhere}",
        "kafkastore.bootstrap.servers": layout.bootstrap,
        "http.listener": registry.http,
    }
    if access is not None:
        settings |= _protection(layout, access)
    registry.directory.mkdir(mode=0o700, exist_ok=True)
    lines = [f"# {registry.name} of the development cluster; written at each start of `barnabas dev`"]
    lines += [f"{name}={value}" for name, value in settings.items()]
    write_whole(registry.config_file, "\n".join(lines) + "\n")
    registry.config_file.chmod(0o600)  # in a secure cluster, the settings contain a password
    elsewhere = f"from elsewhere: schema.registry.url=http://{layout.host}:{registry.port}"
    return [f"schema.registry.url={layout.registry_url}", *([] if layout.host is None else [elsewhere])]


def _protection(layout: Layout, access: ClientAccess) -> dict[str, str]:
    """Encrypt client connections, and give the first user access."""
    from barnabas.local.secure.certificates import write_secret

    users = layout.security_directory / _USERS_FILE
    write_secret(users, f"{access.username}: {access.password}\n")
    return {
        "listeners": f"https://{HOST}:{layout.registry.port}",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(layout.security_directory / NODE_FILE),
        "barnabas.http.users.file": str(users),
        **access.store_settings(),
    }
