"""Finds the services that `barnabas dev` runs beside its cluster, with the login that they need."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from barnabas.cli.connection.access import DEFAULT_BOOTSTRAP, Access, read_client_properties
from barnabas.cli.connection.local_cluster import find_local_cluster, local_cluster_at
from barnabas.local.secure.protection import AUTHORITY_FILE

if TYPE_CHECKING:
    from barnabas.client.security import SecuritySettings


@dataclass(frozen=True, slots=True)
class LocalService:
    """`login` is `user:password`, if the cluster is secure."""

    url: str
    login: str | None = field(repr=False)
    tls: SecuritySettings


def local_service(url_setting: str, access: Access | None = None) -> LocalService | None:
    """The service whose URL `dev` prints under this name. With `access`, only one that belongs to that cluster."""
    cluster = find_local_cluster(DEFAULT_BOOTSTRAP) if access is None else local_cluster_at(access.bootstrap)
    if cluster is None or url_setting not in cluster.urls:
        return None
    if cluster.client_file is None:
        return LocalService(cluster.urls[url_setting], None, {})
    user = read_client_properties(cluster.client_file).security or {}
    login = f"{user.get('sasl_username')}:{user.get('sasl_password')}"
    authority = cluster.client_file.with_name(AUTHORITY_FILE)
    return LocalService(cluster.urls[url_setting], login, {"ssl_cafile": str(authority)})
