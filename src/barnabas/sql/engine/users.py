"""Acts as a user. The brokers check the password, and say what the user may do with a topic.

Push queries, PRINT, inserts and changes of topics use the user's own connections, so the brokers judge them. Persistent
queries and their state belong to the server. For those, the engine asks the brokers first, and keeps to their answer.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable
from contextlib import asynccontextmanager
from functools import cached_property
from typing import Any, Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import AuthenticationFailed, ConfigurationError, check
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from barnabas.sql.engine.refusals import forbidden, unauthenticated
from barnabas.sql.engine.session import User
from barnabas.sql.engine.settings import EngineSettings
from barnabas.streams.runtime.environment import Environment

_MOST_REMEMBERED: Final = 10_000


class Link:
    """The clients of one user, or of the engine itself. They raise ClientError."""

    def __init__(self, user: User | None, cluster: Cluster, settings: EngineSettings) -> None:
        self.user: Final = user
        self.cluster: Final = cluster
        self.admin: Final = Admin(cluster)
        self._settings: Final = settings

    @cached_property
    def registry(self) -> SchemaRegistry | None:
        """If the registry has a login, it gets the user's."""
        if self._settings.connections.registry is None:
            return None
        arguments = dict(self._settings.connections.registry)
        if self.user is not None and (arguments.get("basic_auth_user_info") or "@" in arguments["url"]):
            arguments["url"] = without_login(arguments["url"])
            arguments["basic_auth_user_info"] = f"{self.user.name}:{self.user.password}"
        return SchemaRegistry(arguments.pop("url"), **arguments)

    async def allowed(self, operation: AclOperation, topics: Iterable[str]) -> set[str]:
        """Those of these topics on which the user has the permission. They need not exist."""
        names = set(topics)
        if self.user is None or not names:
            return names
        request = MetadataRequest(
            topics=[MetadataRequest.MetadataRequestTopic(name=name) for name in sorted(names)],
            allow_auto_topic_creation=False,
            include_topic_authorized_operations=True,
        )
        return {
            topic.name
            for topic in (await self.cluster.ask(request, MetadataResponse)).topics
            if topic.name in names
            and topic.error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED
            and _has(topic.topic_authorized_operations, operation)
        }

    async def require(self, operation: AclOperation, topics: Collection[str]) -> None:
        """Raises Refused unless the user has the permission on all of them."""
        if denied := sorted(set(topics) - await self.allowed(operation, topics)):
            assert self.user is not None
            raise forbidden(f"{self.user.name} lacks the permission {operation.name} on the topic {denied[0]}.")

    async def require_on_cluster(self, operation: AclOperation) -> None:
        """Raises Refused."""
        if self.user is None:
            return
        request = DescribeClusterRequest(include_cluster_authorized_operations=True)
        answer = await self.cluster.ask(request, DescribeClusterResponse)
        check(answer.error_code, "the cluster")
        if not _has(answer.cluster_authorized_operations, operation):
            raise forbidden(f"{self.user.name} lacks the permission {operation.name} on the cluster.")


class Users:
    """`own` is the engine's link. Logins and the permissions for pull queries are remembered for a short time."""

    def __init__(self, settings: EngineSettings, environment: Environment, own: Link) -> None:
        self._settings: Final = settings
        self._environment: Final = environment
        self._own: Final = own
        self._trusted_until: Final[dict[tuple[User, str | None], float]] = {}
        """By the topic that the user may read, or None for the login itself."""

    async def log_in(self, name: str, password: str) -> User:
        """Raises Refused, and ClientError if no broker answers."""
        user = User(name, password)
        if not self._is_trusted(user, None):
            try:
                async with self.acting_as(user) as link:
                    await link.cluster.refresh([])
            except (AuthenticationFailed, ConfigurationError) as error:
                raise unauthenticated("The cluster has refused this name and password.") from error
            self._trust(user, None)
        return user

    async def require_read(self, user: User | None, topic: str) -> None:
        """Raises Refused and ClientError."""
        if user is not None and not self._is_trusted(user, topic):
            async with self.acting_as(user) as link:
                await link.require(AclOperation.READ, [topic])
            self._trust(user, topic)

    @asynccontextmanager
    async def acting_as(self, user: User | None) -> AsyncIterator[Link]:
        if user is None:
            yield self._own
            return
        connections, environment = self._settings.connections, self._environment
        security: dict[str, Any] = {**connections.security, "sasl_username": user.name, "sasl_password": user.password}
        security.pop("sasl_tokenauth", None)
        if security.get("sasl_mechanism") in ("GSSAPI", "OAUTHBEARER"):  # they would log in as the server
            raise ConfigurationError(f"users cannot log in with a password under {security['sasl_mechanism']}")
        async with Cluster(
            connections.bootstrap,
            client_id=self._own.cluster.client_id,
            network=environment.network,
            rng=environment.rng,
            **security,
        ) as cluster:
            yield Link(user, cluster, self._settings)

    def _is_trusted(self, user: User, topic: str | None) -> bool:
        return (user, topic) in self._trusted_until and trio.current_time() < self._trusted_until[user, topic]

    def _trust(self, user: User, topic: str | None) -> None:
        if len(self._trusted_until) >= _MOST_REMEMBERED:
            self._trusted_until.clear()
        seconds = self._settings.properties["ksql.authorization.cache.expiry.time.secs"]
        self._trusted_until[user, topic] = trio.current_time() + seconds


def without_login(urls: str) -> str:
    """One URL, or several with commas. A login in a URL would win over the user's."""
    parts = [url.strip().partition("://") for url in urls.split(",")]
    return ",".join(scheme + separator + rest.rpartition("@")[2] for scheme, separator, rest in parts)


def _has(operations: int, operation: AclOperation) -> bool:
    """A broker that does not say sends a negative number."""
    return operations > 0 and bool(operations >> operation & 1)
