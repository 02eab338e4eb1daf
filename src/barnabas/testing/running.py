"""A running cluster as tests see it: its records, its groups' progress, and the failures to inject."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import timedelta
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from barnabas.client.admin import TOPIC, NewTopic
from barnabas.client.admin_types import GroupDescription
from barnabas.client.arguments import nouns, rules
from barnabas.client.cluster import expire_metadata
from barnabas.client.deserializer import RecordDeserializer
from barnabas.client.errors import ClientError, successes
from barnabas.client.positions import ConsumerRecord
from barnabas.client.service_topics import WAITING_PREFIX
from barnabas.local.layout import WRITE_CACHING
from barnabas.local.leaders import move_coordinator, move_leader
from barnabas.local.services import SERVICES
from barnabas.local.services.in_thread import service_in_thread
from barnabas.local.test_controls_client import OrderRefused
from barnabas.net import real_time
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.index import APIS
from barnabas.testing import cluster, isolation
from barnabas.testing.arguments import Topics, new_topic, new_topics, release_name
from barnabas.testing.connections import Connections, wait_until
from barnabas.testing.delays import unfinished_targets
from barnabas.testing.errors import ClusterError, NotRestored
from barnabas.testing.lag import count_records, partitions_of, unread_starts
from barnabas.testing.registry import LastingRegistry
from barnabas.testing.share_lag import share_lag
from barnabas.testing.waiting import Wait

if TYPE_CHECKING:
    from barnabas.client import Admin as AsyncAdmin
    from barnabas.local.secure.access import ClientAccess
    from barnabas.testing.processes import Cluster

CONTROLS: Final = {"barnabas.test.controls": "true", "http.listener": "127.0.0.1:0"}
TIMEOUT: Final = 30.0
Decoder = Callable[[bytes], Any] | RecordDeserializer[Any]
"""A function such as `json.loads`, or a `SchemaDeserializer`."""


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
        registry: LastingRegistry | None = None,
    ) -> None:
        """`controls`: the HTTP addresses of all brokers. Use `barnabas.testing.kafka` instead."""
        self.bootstrap: Final = bootstrap
        self.access: Final = access
        """The settings for clients, if the cluster is secure."""
        self.cluster: Final = cluster
        """The processes, if there are any: they can be killed, stopped and paused."""
        self._own: Final = Connections(bootstrap, controls, access, cluster)
        self._settings: Final[Mapping[str, Any]] = {} if access is None else access.barnabas
        self._registry: Final = registry
        """Without one, the registry is a service like the others, which stores its schemas in the cluster."""
        self._services: Final = ExitStack()
        self._service_urls: Final[dict[str, str]] = {}
        self._ahead = 0.0
        """The seconds by which the brokers' clocks were moved."""
        self._is_pretending = False

    def __repr__(self) -> str:
        return f"<Kafka at {self.bootstrap}>"

    def close(self) -> None:
        """Close the connections of this object. The cluster keeps running."""
        try:
            self._stop_services()
        finally:
            self._own.close()

    @property
    def schema_registry(self) -> str:
        """The URL of a schema registry for this cluster. The registry starts on first use."""
        return self.service("schema-registry")

    @property
    def connect_url(self) -> str:
        """The URL of a Connect worker for this cluster. The worker starts on first use."""
        return self.service("connect")

    @property
    def sql_url(self) -> str:
        """The URL of an SQL server for this cluster and its `schema_registry`. Both start on first use."""
        return self.service("sql")

    def service(self, name: str) -> str:
        """The URL of a service for this cluster, by its name in `barnabas dev --with`. It starts on first use."""
        if name not in SERVICES:
            raise ClusterError(f"there is no service {name!r}, only {', '.join(SERVICES)}")
        if self._registry is not None and name == self._registry.name:
            return self._registry.url
        if name not in self._service_urls:
            running = service_in_thread(SERVICES[name].beside(self.service), self.bootstrap, self._settings)
            self._service_urls[name] = self._services.enter_context(running)
        return self._service_urls[name]

    def _stop_services(self) -> None:
        self._service_urls.clear()
        self._services.close()

    # Topics and records

    def create_topic(self, name: str, partitions: int = 1, replication_factor: int = -1, **settings: Any) -> None:
        """Create a topic. In `settings`, write underscores for dots: `cleanup_policy="compact", retention_ms=1000`."""
        self.create_topics([new_topic(name, partitions, replication_factor, **settings)])

    def create_topics(self, topics: Topics | None) -> None:
        """Create several topics, given as for the marker: `["orders"]` or `{"orders": 3}`."""
        if wanted := new_topics(topics):
            successes(self._own.admin.create_topics(wanted))
            self._let_brokers_agree()

    def create_queues(self, queues: Topics | None) -> None:
        """Create work queues as `Admin.create_queue` does, given like topics: `["mails"]` or `{"mails": 3}`."""
        for each in new_topics(queues):
            self._own.admin.create_queue(
                each.name, partitions=each.partitions, replication_factor=each.replication_factor, configs=each.configs
            )

    def _let_brokers_agree(self) -> None:
        if self.cluster is not None:
            self._own.catch_up()

    def records(
        self, topic: str, *, key: Decoder | None = None, value: Decoder | None = None, committed: bool = True
    ) -> list[ConsumerRecord[Any, Any]]:
        """Every record of a topic, partition by partition. Empty if there is no such topic.

        `key` and `value` decode, as in `value=json.loads`. `committed=False` adds the records of open and aborted
        transactions.
        """
        of_key, plain_key = _decoders(key, "key")
        of_value, plain_value = _decoders(value, "value")
        partitions = partitions_of(self._own.admin, rules.text(topic, "topic"))
        if not partitions:
            return []
        with self._own.consumer(committed, key_deserializer=of_key, value_deserializer=of_value) as consumer:
            if committed:
                self._own.wait_for_markers(consumer.offsets(dict.fromkeys(partitions, "latest")))
            consumer.assign(dict.fromkeys(partitions, "earliest"), stop_at_end=True)
            found = sorted(consumer, key=lambda record: (record.partition, record.offset))
        for record in found:
            record.key = _decoded(plain_key, record.key)
            record.value = _decoded(plain_value, record.value)
        return found

    def values(self, topic: str, *, value: Decoder | None = None, committed: bool = True) -> list[Any]:
        """The values of `records`."""
        return [record.value for record in self.records(topic, value=value, committed=committed)]

    def wait_for_records(
        self,
        topic: str,
        count: int = 1,
        timeout: float | timedelta = TIMEOUT,
        *,
        key: Decoder | None = None,
        value: Decoder | None = None,
        committed: bool = True,
    ) -> list[ConsumerRecord[Any, Any]]:
        """The topic's records, as soon as there are `count`. AssertionError after `timeout` seconds."""
        return self._for_records(topic, count, timeout, key=key, value=value, committed=committed).block(
            "wait_for_records_async"
        )

    async def wait_for_records_async(
        self,
        topic: str,
        count: int = 1,
        timeout: float | timedelta = TIMEOUT,  # noqa: ASYNC109 - the failure says what was found
        *,
        key: Decoder | None = None,
        value: Decoder | None = None,
        committed: bool = True,
    ) -> list[ConsumerRecord[Any, Any]]:
        """`wait_for_records` for asyncio and trio. Other tasks run meanwhile."""
        return await self._for_records(topic, count, timeout, key=key, value=value, committed=committed).in_task()

    def _for_records(self, topic: str, count: int, timeout: float | timedelta, **options: Any) -> Wait[list[Any]]:
        count, seconds = nouns.offset(count, "count"), rules.seconds(timeout, "timeout")
        return Wait(
            lambda: self.records(topic, **options),
            lambda found: len(found) >= count,
            lambda found: f"{topic} has {len(found)} of {count} records after {seconds:g} s: {found}",
            seconds,
        )

    def wait_for_group(self, group: str, lag: int = 0, timeout: float | timedelta = TIMEOUT) -> None:
        """Return when the group has committed offsets, and at most `lag` records follow them. AssertionError after
        `timeout` seconds. For a share group, at most `lag` records are left to acknowledge or reject.
        """
        self._for_group(group, lag, timeout).block("wait_for_group_async")

    async def wait_for_group_async(self, group: str, lag: int = 0, timeout: float | timedelta = TIMEOUT) -> None:  # noqa: ASYNC109
        """`wait_for_group` for asyncio and trio. Other tasks run meanwhile."""
        await self._for_group(group, lag, timeout).in_task()

    def _for_group(self, group: str, lag: int, timeout: float | timedelta) -> Wait[int | None]:
        lag, seconds = nouns.offset(lag, "lag"), rules.seconds(timeout, "timeout")

        def complaint(behind: int | None) -> str:
            state = "committed nothing" if behind is None else f"{self.lag(group)} records left to read"
            return f"the group {group} has {state} after {seconds:g} s"

        return Wait(
            lambda: self._lag(group, most=lag + 1), lambda left: left is not None and left <= lag, complaint, seconds
        )

    def lag(self, group: str) -> int | None:
        """How many records follow the group's committed offsets, or None if it has committed none.

        Transaction markers and the records of aborted transactions do not count.
        """
        return self._lag(group, most=None)

    def _lag(self, group: str, most: int | None) -> int | None:
        described = self._own.admin.describe_groups([group])[group]
        if isinstance(described, GroupDescription) and described.type == "share":
            return share_lag(self._own.admin, group, self._own.consumer, most)
        starts = unread_starts(self._own.admin, group)
        if starts is None:
            return None
        return count_records(starts, self._own.consumer, most) if starts else 0

    # Test controls

    @cached_property
    def _first_state(self) -> isolation.ClusterState:
        return self._state()

    def _state(self) -> isolation.ClusterState:
        self._own.catch_up()
        return isolation.describe(self._own.admin, with_loggers=self.cluster is not None)

    def reset(self) -> None:
        """Make the cluster as it was when it started, without any topics, groups and transactions.

        This restarts stopped nodes, clears injected failures and sets the clock back. It also undoes changes to
        settings, quotas, ACLs, users, tokens and mirror links. Raises NotRestored if something cannot be undone.
        The schema registry forgets its subjects, and keeps its address and its ids.
        """
        self._stop_services()
        if self._registry is not None:
            self._registry.reset()
        if self.cluster is not None:
            for node in self.cluster.nodes:
                if node.is_paused:
                    node.resume()
            for broker in self._own.running():  # a broker that stays fenced would never get ready
                with suppress(ClusterError):  # it is still starting, so it has no faults
                    self._own.control_each([broker], "heal")
            self.cluster.revive()
        self.heal()
        try:
            self._restore()
        except ClientError as error:
            raise NotRestored(f"the cluster cannot be reset: {error}") from error
        expire_metadata()
        self._ahead = 0.0
        self._own.control_each(self._own.running(), "clock", ahead=0)

    def _restore(self) -> None:
        own, first = self._own, self._first_state
        admin = own.admin
        links = admin.call(isolation.pause_links)
        state = self._state()
        if state.brokers >= first.brokers:
            wait_until(lambda: own.unfenced() >= first.brokers, "no broker is fenced")
        isolation.undo(admin, state, first)
        if self.access is not None:  # a description does not show that a password has changed
            for mechanism, iterations in first.users[self.access.username].items():
                admin.set_password(
                    self.access.username, self.access.password, mechanism=mechanism, iterations=iterations
                )
        self._delete_topics()
        if links:
            admin.call(lambda client: isolation.delete_links(client, links))
        own.catch_up()
        if state != first and (state := self._state()) != first:
            isolation.undo(admin, state, first)  # a logger's own level shows only once the root's is back
            if parts := self._state().differences(first):
                raise NotRestored(f"the cluster cannot be reset: its {' and '.join(parts)} have changed")

    def _delete_topics(self) -> None:
        """A running forwarder would create the topics of groups and transactions again."""
        own = self._own
        names = [topic.name for topic in own.admin.list_topics()]
        if any(name.startswith(WAITING_PREFIX) for name in names):
            own.control("forwarder", is_paused=True)
            own.catch_up()
            successes(own.admin.delete_topics(topic.name for topic in own.admin.list_topics()))
            own.catch_up()
            own.control("forwarder", is_paused=False)
        elif names:
            successes(own.admin.delete_topics(names))

    def compact(self, topic: str) -> None:
        """Compact a topic now, down to the last record of each key."""
        settings = successes(self._own.admin.describe_configs(TOPIC, [topic]))[topic]
        if not any(each.name == "cleanup.policy" and "compact" in (each.value or "") for each in settings):
            raise ClusterError(f'{topic} is not a compacted topic: create it with cleanup_policy="compact"')
        self._set_clocks()
        self._own.control("compact", topic=topic)

    def apply_retention(self) -> None:
        """Delete old records now, as the topics' retention says."""
        self._set_clocks()
        self._own.control("retain")

    def move_clock(self, seconds: float | timedelta, timeout: float | timedelta = TIMEOUT) -> None:
        """Move the brokers' wall clock forward, until `reset()`.

        It returns when the delayed records that are due by then have arrived. AssertionError after `timeout` seconds.
        """
        limit = rules.seconds(timeout, "timeout")
        self._ahead += rules.seconds(seconds, "seconds")
        self._own.control("clock", ahead=self._ahead)
        shift = max(0.0, real_time.shift()) if self.cluster is None else 0.0  # one broker follows a frozen clock
        now_ms = (real_time.wall() + shift + self._ahead) * 1000
        Wait(
            lambda: self._own.admin.call(lambda admin: unfinished_targets(admin, now_ms, is_old=self._is_pretending)),
            lambda targets: not targets,
            lambda targets: f"due records of {', '.join(targets)} have not arrived after {limit:g} s",
            limit,
        ).block(None)

    def _set_clocks(self) -> None:
        """A broker that was away when the clock moved, or that has restarted since, has the real time."""
        if self._ahead:
            self._own.control("clock", ahead=self._ahead)

    # Fault injection

    def fail(
        self,
        api: str | int | None = None,
        error: str | int | None = None,
        *,
        times: int | None = 1,
        topic: str | None = None,
        client_id: str | None = None,
        delay: float | timedelta = 0.0,
        close: bool = False,
        silent: bool = False,
        broker: int | None = None,
    ) -> None:
        """Make the next client requests fail: `kafka.fail("Produce", error="NOT_LEADER_OR_FOLLOWER", times=2)`.

        The calls of this object neither fail nor count. Brokers that do not run are left out.

        Args:
            api: the name or the key of the API in Kafka's protocol. None or "all": all but ApiVersions.
            error: the name or the code of the error in the response.
            times: how many requests each broker fails. 0 or None: all, until `heal()`.
            topic: only requests that name this topic.
            client_id: only requests of this client.
            delay: seconds before anything happens.
            close: close the connection instead of answering.
            silent: never answer.
            broker: only requests to this broker. With `delay` alone and `times=None`, this makes one node slow.
        """
        given: dict[str, Any] = {"times": times, "topic": topic, "client_id": client_id}
        given |= {"delay": rules.seconds(delay, "delay"), "closes": close, "is_silent": silent}
        if api is not None:
            given["api"] = _name_of(api, APIS, "api")
        if error is not None:
            given["error"] = _name_of(error, {code.value: code.name for code in ErrorCode}, "error")
        self._own.control("fail", broker, **given)

    def pretend(self, release: str | float) -> None:
        """Serve clients as an older release of Apache Kafka does, from "2.1" on, until `heal()`."""
        if self.cluster is not None:
            raise ClusterError("this needs a single-broker cluster: other brokers could not talk to it")
        self._own.control("pretend", release=release_name(release))
        self._is_pretending = True
        self._own.close()  # a connection keeps the versions that it began with

    def heal(self) -> None:
        """Clear all injected failures, in the brokers that run."""
        self._own.control_each(self._own.running(), "heal")
        if self._is_pretending:
            self._is_pretending = False
            self._own.close()

    def fill_disks(self, broker: int | None = None) -> None:
        """Make all brokers, or this one, refuse records as if their disks were full, until `heal()`."""
        self._own.control("fill", broker)

    def fence(self, broker: int = 1) -> None:
        """Make the controller treat a running broker as lost, until `heal()`. Other brokers lead its partitions."""
        self._own.control("fence", broker)

    def move_leader(self, topic: str, partition: int = 0, to: int | None = None) -> int:
        """Move a partition's leadership to another broker, and return its id. `to` chooses one of the replicas."""
        return self._move(lambda admin: move_leader(admin, topic, partition, to))

    def move_coordinator(self, group: str, to: int | None = None) -> int:
        """Move a group's coordinator to another broker, and return its id."""
        return self._move(lambda admin: move_coordinator(admin, group, to))

    def _move(self, ask: Callable[[AsyncAdmin], Awaitable[int]]) -> int:
        try:
            self._let_brokers_agree()
            chosen = self._own.admin.call(ask)
        except OrderRefused as error:
            raise ClusterError(str(error)) from None
        self._let_brokers_agree()
        return chosen


def _name_of(given: object, names: Mapping[Any, str], what: str) -> str:
    """The name of an API or an error, also from its number."""
    if isinstance(given, int) and given in names:
        return names[given]
    if not isinstance(given, str):
        raise rules.wrong(given, what, "a name or a number from Kafka's protocol")
    return given


def _decoders(decoder: Decoder | None, name: str) -> tuple[Any, Any]:
    """The decoder for the consumer, and the one to call here. A function's errors then reach the test unwrapped."""
    if decoder is None or isinstance(decoder, RecordDeserializer):
        return decoder, None
    return None, rules.plain_function(decoder, name)


def _decoded(decode: Callable[[bytes], Any] | None, data: Any) -> Any:
    return data if decode is None or data is None else decode(data)


@contextmanager
def running_kafka(
    *,
    topics: Sequence[NewTopic],
    brokers: int,
    secure: bool,
    overrides: Mapping[str, str],
    directory: Path | str | None,
    kafka_version: str | float | None,
    tiered: bool = False,
    queues: Sequence[NewTopic] = (),
    registry: LastingRegistry | None = None,
) -> Iterator[Kafka]:
    """See `barnabas.testing.kafka`. `registry`: one that other clusters share."""
    with ExitStack() as stack:
        if registry is None and directory is None:  # a directory keeps the schemas with the records
            registry = stack.enter_context(closing(LastingRegistry()))
        if brokers == 1:
            from barnabas.local.in_thread import embedded  # noqa: PLC0415 - 170 ms, only for one broker

            settings = {**CONTROLS, **overrides}
            nodes = stack.enter_context(
                embedded(directory=directory, port=0, overrides=settings, secure=secure, tiered=tiered)
            )
            kafka = Kafka(
                nodes.bootstrap, [] if nodes.http is None else [nodes.http], access=nodes.access, registry=registry
            )
        else:
            processes = stack.enter_context(
                cluster(
                    brokers=brokers,
                    directory=directory,
                    settings={**(WRITE_CACHING if directory is None else {}), **overrides},
                    secure=secure,
                    tiered=tiered,
                )
            )
            access = processes.access if secure else None
            kafka = Kafka(
                processes.bootstrap,
                [node.http for node in processes.brokers],
                access=access,
                cluster=processes,
                registry=registry,
            )
        stack.callback(kafka.close)
        _ = kafka._first_state
        kafka.create_topics(topics)
        kafka.create_queues(queues)
        if kafka_version is not None:
            kafka.pretend(kafka_version)
        yield kafka
