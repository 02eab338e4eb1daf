"""Kafka for Python tests: `embedded()` runs in the test's process, and `cluster()` in separate processes.

`kafka()` also lets a test inspect records and inject failures.

pytest imports this package wherever Barnabas is installed, for the plugin `barnabas.testing.pytest_plugin`. So the
functions import the nodes and the client only when they are called. It builds on `barnabas.local`, and does not import
`barnabas.cli`. No other package imports it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Unpack, overload

from barnabas.local.errors import ClusterError, EmbeddedError
from barnabas.local.secure.access import ClientAccess

if TYPE_CHECKING:
    from barnabas.client.security import SecuritySettings
    from barnabas.testing.arguments import Topics
    from barnabas.testing.processes import Cluster
    from barnabas.testing.running import Kafka

__all__ = ["ClientAccess", "ClusterError", "EmbeddedError", "cluster", "embedded", "kafka", "schema_registry"]


@overload
def embedded(
    *,
    directory: Path | str | None = None,
    port: int = 0,
    settings: Mapping[str, Any] | None = None,
    secure: Literal[False] = False,
    tiered: bool = False,
) -> AbstractContextManager[str]: ...


@overload
def embedded(
    *,
    directory: Path | str | None = None,
    port: int = 0,
    settings: Mapping[str, Any] | None = None,
    secure: Literal[True],
    tiered: bool = False,
) -> AbstractContextManager[ClientAccess]: ...


def embedded(
    *,
    directory: Path | str | None = None,
    port: int = 0,
    settings: Mapping[str, Any] | None = None,
    secure: bool = False,
    tiered: bool = False,
) -> AbstractContextManager[Any]:
    """One controller and one broker in a background thread of this process; yields `bootstrap.servers`.

    They run the same code as `barnabas broker` and `barnabas controller`, and listen on 127.0.0.1.

    Args:
        directory: the data directory. The default is a temporary one, which is removed at the end. Writes to it are not
            synced to disk, and its topics have `write.caching`. A directory that you name is durable.
        port: the broker's port. 0 chooses a free one.
        settings: the settings of both nodes, under Kafka's names.
        secure: encrypt all connections, and require a password from clients. The block then gets a `ClientAccess`,
            which has the settings for each client: `Producer(access.bootstrap, **access.barnabas)`.
        tiered: turn tiered storage on, with the folder `remote-storage` in the directory as the bucket.

    Raises:
        EmbeddedError: the nodes did not start. The message says why.
    """
    from barnabas.testing.arguments import settings_text  # noqa: PLC0415 - keeps pytest quick

    return _embedded(directory, port, settings_text(settings), secure, tiered)


@contextmanager
def _embedded(
    directory: Path | str | None, port: int, overrides: dict[str, str], secure: bool, tiered: bool
) -> Iterator[str | ClientAccess]:
    from barnabas.local import in_thread  # noqa: PLC0415 - keeps pytest quick

    with in_thread.embedded(
        directory=directory, port=port, overrides=overrides, secure=secure, tiered=tiered
    ) as running:
        yield running.access or running.bootstrap


def kafka(
    *,
    topics: Topics | None = None,
    queues: Topics | None = None,
    brokers: int = 1,
    secure: bool = False,
    settings: Mapping[str, Any] | None = None,
    directory: Path | str | None = None,
    kafka_version: str | float | None = None,
    tiered: bool = False,
) -> AbstractContextManager[Kafka]:
    """A cluster that a test can inspect and disrupt: `with kafka(topics={"orders": 3}) as running`.

    Args:
        topics: topics to create: names, or a dict with their numbers of partitions or the arguments of `create_topic`.
        queues: work queues to create, in the same forms. Each has a share group of its name, and a dead-letter topic.
        brokers: one broker runs in this process, and more run in processes of their own.
        secure: encrypt all connections, and require a password from clients. `Kafka.access` has their settings.
        settings: the settings of all nodes, under Kafka's names.
        directory: the directory for the data. By default a temporary one, which is removed at the end, and whose topics
            have `write.caching`.
        kafka_version: a release of Apache Kafka to `pretend`.
        tiered: turn tiered storage on, with the folder `remote-storage` in the directory as the bucket.
    """
    from barnabas.testing.arguments import at_least_one, new_topics, settings_text  # noqa: PLC0415 - keeps pytest quick
    from barnabas.testing.running import running_kafka  # noqa: PLC0415 - keeps pytest quick

    at_least_one(brokers=brokers)
    return running_kafka(
        topics=new_topics(topics),
        queues=new_topics(queues),
        brokers=brokers,
        secure=secure,
        overrides=settings_text(settings),
        directory=directory,
        kafka_version=kafka_version,
        tiered=tiered,
    )


def schema_registry(
    bootstrap: str, *, port: int = 0, compatibility: str = "BACKWARD", **security: Unpack[SecuritySettings]
) -> AbstractContextManager[str]:
    """A schema registry in a background thread of this process, for any Kafka cluster; yields its URL.

        with embedded() as bootstrap, schema_registry(bootstrap) as url: ...

    Args:
        bootstrap: the cluster that keeps the schemas.
        port: the registry's port on 127.0.0.1. 0 chooses a free one.
        compatibility: the level for subjects that have none of their own.
        security: how to reach a secure cluster, as for `barnabas.client`.

    Raises:
        ClusterError: the registry did not start. The text says why.
    """
    from barnabas.local.services.in_thread import service_in_thread  # noqa: PLC0415 - keeps pytest quick
    from barnabas.local.services.schema_registry import SchemaRegistry  # noqa: PLC0415 - keeps pytest quick

    return service_in_thread(SchemaRegistry(port, compatibility), bootstrap, security)


def cluster(
    *,
    brokers: int = 1,
    controllers: int = 1,
    directory: Path | str | None = None,
    base_port: int | None = None,
    settings: Mapping[str, Any] | None = None,
    secure: bool = False,
    ready_timeout: float = 180.0,
    tiered: bool = False,
) -> AbstractContextManager[Cluster]:
    """Controllers and brokers, each in its own process, as `barnabas dev` starts them. Topics are durable.

    Args:
        brokers: the number of brokers.
        controllers: the number of controllers.
        directory: the directory for all files. By default a temporary one, which is removed at the end.
        base_port: the first broker's port (see `barnabas dev`). By default a free range is chosen.
        settings: the settings of all nodes, under Kafka's names.
        secure: encrypt all connections, and require a password from clients. `Cluster.access` has their settings.
        ready_timeout: the seconds that all nodes have to become ready.
        tiered: turn tiered storage on, with the folder `remote-storage` in the directory as the bucket.

    Raises:
        ClusterError: a node did not start in time. The text has the node's own messages.
    """
    from barnabas.testing.arguments import at_least_one, settings_text  # noqa: PLC0415 - keeps pytest quick
    from barnabas.testing.processes import start_cluster  # noqa: PLC0415 - keeps pytest quick

    at_least_one(brokers=brokers, controllers=controllers)
    return start_cluster(
        brokers=brokers,
        controllers=controllers,
        directory=Path(directory) if directory is not None else None,
        base_port=base_port,
        overrides=settings_text(settings),
        secure=secure,
        ready_timeout=ready_timeout,
        tiered=tiered,
    )
