"""A running cluster as tests see it: its records, its groups' progress, and the failures to inject."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from barnabas.cli.dev.leaders import move_coordinator, move_leader
from barnabas.cli.dev.orders import OrderRefused, order
from barnabas.client.admin import NewTopic
from barnabas.client.admin_types import TopicDescription
from barnabas.client.blocking import Admin, Consumer
from barnabas.client.errors import ClientError
from barnabas.client.positions import ConsumerRecord
from barnabas.testing import schema_registry
from barnabas.testing.errors import ClusterError

if TYPE_CHECKING:
    from barnabas.cli.secure.access import ClientAccess
    from barnabas.client import Admin as AsyncAdmin
    from barnabas.testing.processes import Cluster

CONTROLS: Final = {"barnabas.test.controls": "true", "http.listener": "127.0.0.1:0"}
TIMEOUT: Final = 30.0
_POLL_SECONDS: Final = 0.01
_OFFSETS: Final = "__consumer_offsets"


class Kafka:
    """A cluster for tests. Give `bootstrap` to the clients under test, and use the methods to check what they did.

    kafka.create_topic("orders", partitions=3)
    place_order(kafka.bootstrap)
    assert kafka.values("orders") == [b"a book"]
    """

    def __init__(
        self,
        bootstrap: str,
        controls: Sequence[str],
        *,
        access: ClientAccess | None = None,
        cluster: Cluster | None = None,
    ) -> None:
        """`controls`: the HTTP addresses of all brokers. Use `barnabas.testing.kafka` instead."""
        self.bootstrap: Final = bootstrap
        self.access: Final = access
        """The settings for clients, if the cluster is secure."""
        self.cluster: Final = cluster
        """The processes, if there are any: they can be killed, stopped and paused."""
        self._controls: Final = controls
        self._settings: Final[Mapping[str, Any]] = {} if access is None else access.barnabas
        self._closing: Final = ExitStack()
        self._registry: Final = ExitStack()
        self._registry_url: str | None = None

    def __repr__(self) -> str:
        return f"<Kafka at {self.bootstrap}>"

    def close(self) -> None:
        """Close the connections of this object. The cluster keeps running."""
        self._stop_registry()
        self._closing.close()

    @cached_property
    def _admin(self) -> Admin:
        return self._closing.enter_context(Admin(self.bootstrap, **self._settings))

    @property
    def schema_registry(self) -> str:
        """The URL of a schema registry for this cluster. The registry starts on first use."""
        if self._registry_url is None:
            registry = schema_registry(self.bootstrap, **self._settings)
            self._registry_url = self._registry.enter_context(registry)
        return self._registry_url

    def _stop_registry(self) -> None:
        self._registry_url = None
        self._registry.close()

    # Topics and records

    def create_topic(self, name: str, partitions: int = 1, **settings: str) -> None:
        """Create a topic. In `settings`, write underscores for dots: `cleanup_policy="compact"`."""
        configs = {setting.replace("_", "."): value for setting, value in settings.items()}
        new = NewTopic(name, partitions, configs=configs)
        _raise_any(self._admin.call(lambda admin: admin.create_topics([new])))

    def records(
        self,
        topic: str,
        *,
        key: Callable[[bytes], Any] | None = None,
        value: Callable[[bytes], Any] | None = None,
        committed: bool = False,
    ) -> list[ConsumerRecord[Any, Any]]:
        """Every record of a topic, partition by partition. Empty if there is no such topic.

        `key` and `value` decode, as in `value=json.loads`. `committed` leaves out the records of open or aborted
        transactions.
        """
        partitions = self._partitions(topic)
        if not partitions:
            return []
        isolation: Any = "read_committed" if committed else "read_uncommitted"
        with Consumer[Any, Any](self.bootstrap, isolation_level=isolation, **self._settings) as consumer:
            consumer.assign({(topic, partition): "earliest" for partition in partitions}, stop_at_end=True)
            found = sorted(consumer, key=lambda record: (record.partition, record.offset))
        for record in found:
            record.key = _decoded(key, record.key)
            record.value = _decoded(value, record.value)
        return found

    def values(self, topic: str, *, value: Callable[[bytes], Any] | None = None, committed: bool = False) -> list[Any]:
        """The values of `records`."""
        return [record.value for record in self.records(topic, value=value, committed=committed)]

    def wait_for_records(
        self,
        topic: str,
        count: int = 1,
        timeout: float = TIMEOUT,
        *,
        key: Callable[[bytes], Any] | None = None,
        value: Callable[[bytes], Any] | None = None,
        committed: bool = False,
    ) -> list[ConsumerRecord[Any, Any]]:
        """The topic's records, as soon as there are `count`. AssertionError after `timeout` seconds."""
        deadline = time.monotonic() + timeout
        while len(found := self.records(topic, key=key, value=value, committed=committed)) < count:
            if time.monotonic() > deadline:
                raise AssertionError(f"{topic} has {len(found)} of {count} records after {timeout:g} s: {found}")
            time.sleep(_POLL_SECONDS)
        return found

    def wait_for_group(self, group: str, lag: int = 0, timeout: float = TIMEOUT) -> None:
        """Return when the group has committed offsets, and at most `lag` records follow them. AssertionError after
        `timeout` seconds.
        """
        deadline = time.monotonic() + timeout
        while (behind := self.lag(group)) is None or behind > lag:
            if time.monotonic() > deadline:
                state = "committed nothing" if behind is None else f"{behind} records left to read"
                raise AssertionError(f"the group {group} has {state} after {timeout:g} s")
            time.sleep(_POLL_SECONDS)

    def lag(self, group: str) -> int | None:
        """How many records follow the group's committed offsets, or None if it has committed none."""
        committed = self._admin.call(lambda admin: admin.group_offsets(group))
        if not committed:
            return None
        topics = {topic for topic, _ in committed}
        places = [(topic, partition) for topic in topics for partition in self._partitions(topic)]
        starts = self._offsets(places, "earliest")
        ends = self._offsets(places, "latest")
        read = {place: committed[place].offset if place in committed else starts[place] for place in ends}
        return sum(max(end - max(read[place], starts[place]), 0) for place, end in ends.items())

    def _partitions(self, topic: str) -> list[int]:
        described = self._admin.call(lambda admin: admin.describe_topics([topic]))[topic]
        return sorted(described.partitions) if isinstance(described, TopicDescription) else []

    def _offsets(self, places: Sequence[tuple[str, int]], spec: Any) -> dict[tuple[str, int], int]:
        points: dict[tuple[str, int], Any] = dict.fromkeys(places, spec)
        listed = self._admin.call(lambda admin: admin.list_offsets(points))
        return {place: found.offset for place, found in _without_errors(listed).items()}

    # Test controls

    def reset(self) -> None:
        """Delete all topics with their records, and all groups and transactions.

        Also restarts stopped nodes and clears all injected failures.
        """
        self._stop_registry()
        if self.cluster is not None:
            self.cluster.revive()
        self.heal()
        names = [topic.name for topic in self._admin.call(lambda admin: admin.list_topics())]
        if names:
            _raise_any(self._admin.call(lambda admin: admin.delete_topics(names)))

    def compact(self, topic: str) -> None:
        """Compact a topic now, down to the last record of each key."""
        self._control("compact", topic=topic)

    def apply_retention(self) -> None:
        """Delete old records now, as the topics' retention says."""
        self._control("retain")

    def move_clock(self, seconds: float) -> None:
        """Move the brokers' wall clock forward."""
        self._control("clock", seconds=seconds)

    # Fault injection

    def fail(
        self,
        api: str | None = None,
        *,
        error: str | None = None,
        times: int | None = 1,
        topic: str | None = None,
        client_id: str | None = None,
        delay: float = 0.0,
        close: bool = False,
        silent: bool = False,
        broker: int | None = None,
    ) -> None:
        """Make the next client requests fail: `kafka.fail("Produce", error="NOT_LEADER_OR_FOLLOWER", times=2)`.

        Args:
            api: the name of the API in Kafka's protocol. None: all but ApiVersions.
            error: the error in the answer. Without any of `error`, `close` and `silent`, requests are only delayed.
            times: how many requests each broker fails. None: all, until `heal()`.
            topic: only requests that name this topic.
            client_id: only requests of this client.
            delay: seconds before anything happens.
            close: close the connection instead of answering.
            silent: never answer.
            broker: only requests to this broker. With `delay` alone and `times=None`, this makes one node slow.
        """
        given: dict[str, Any] = {"times": times, "topic": topic, "client_id": client_id, "delay": delay}
        given |= {"closes": close, "is_silent": silent}
        given |= {name: text for name, text in (("api", api), ("error", error)) if text is not None}
        self._control("fail", broker, **given)

    def pretend(self, release: str) -> None:
        """Serve clients as an older release of Apache Kafka does, from "2.1" on, until `heal()`."""
        if self.cluster is not None:
            raise ClusterError("this needs a single-broker cluster: other brokers could not talk to it")
        self._control("pretend", release=release)

    def heal(self) -> None:
        """Clear all injected failures."""
        self._control("heal")

    def fill_disks(self) -> None:
        """Make the brokers refuse records as if their disks were full, until `heal()`."""
        self._control("fill")

    def fence(self, broker: int = 1) -> None:
        """Make the controller treat a running broker as lost, until `heal()`. Other brokers lead its partitions."""
        self._control("fence", broker)

    def move_leader(self, topic: str, partition: int = 0, to: int | None = None) -> int:
        """Move a partition's leadership to another broker, and return its id. `to` chooses one of the replicas."""
        return self._move(lambda admin: move_leader(admin, topic, partition, to))

    def move_coordinator(self, group: str, to: int | None = None) -> int:
        """Move a group's coordinator to another broker, and return its id."""
        return self._move(lambda admin: move_coordinator(admin, group, to))

    def _move(self, ask: Callable[[AsyncAdmin], Awaitable[int]]) -> int:
        try:
            return self._admin.call(ask)
        except OrderRefused as error:
            raise ClusterError(str(error)) from None

    def _control(self, action: str, broker: int | None = None, **given: Any) -> None:
        """Send a control action to one broker, or to all."""
        if broker is not None and not 0 < broker <= len(self._controls):
            raise ClusterError(f"there is no broker {broker}, only 1 to {len(self._controls)}")
        brokers = self._controls if broker is None else [self._controls[broker - 1]]
        try:
            order(brokers, action, password=None if self.access is None else self.access.password, **given)
        except OrderRefused as error:
            raise ClusterError(str(error)) from None


def _decoded(decode: Callable[[bytes], Any] | None, data: Any) -> Any:
    return data if decode is None or data is None else decode(data)


def _without_errors(results: Mapping[Any, Any]) -> dict[Any, Any]:
    _raise_any(results)
    return dict(results)


def _raise_any(results: Mapping[Any, Any]) -> None:
    for result in results.values():
        if isinstance(result, ClientError):
            raise result


@contextmanager
def running_kafka(
    *,
    topics: Mapping[str, int],
    brokers: int,
    secure: bool,
    overrides: Mapping[str, str],
    directory: Path | str | None,
) -> Iterator[Kafka]:
    """See `barnabas.testing.kafka`."""
    with ExitStack() as stack:
        if brokers == 1:
            from barnabas.testing.in_thread import embedded

            settings = {**CONTROLS, **overrides}
            nodes = stack.enter_context(embedded(directory=directory, port=0, overrides=settings, secure=secure))
            kafka = Kafka(nodes.bootstrap, [] if nodes.http is None else [nodes.http], access=nodes.access)
        else:
            from barnabas.testing import cluster

            processes = stack.enter_context(
                cluster(
                    brokers=brokers,
                    directory=directory,
                    overrides=dict(overrides),
                    secure=secure,
                )
            )
            access = processes.access if secure else None
            kafka = Kafka(
                processes.bootstrap, [node.http for node in processes.brokers], access=access, cluster=processes
            )
        stack.callback(kafka.close)
        for name, partitions in topics.items():
            kafka.create_topic(name, partitions)
        yield kafka
