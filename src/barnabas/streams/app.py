"""An application: its name, its inputs, and the steps that follow from them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextvars import ContextVar
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, Literal, Unpack

from barnabas.streams.driver import TestDriver, check_loop
from barnabas.streams.dsl.flow import Flow, plain
from barnabas.streams.dsl.stream import Stream
from barnabas.streams.dsl.table import GlobalTable, Table, materialized
from barnabas.streams.errors import QueryError, TopologyError
from barnabas.streams.policies import DeadLetterTopic, Policies, Policy
from barnabas.streams.runtime.settings import Options, split_options
from barnabas.streams.serdes import JSON, TEXT, Declared, serde_of
from barnabas.streams.topology.description import Description, describe
from barnabas.streams.topology.graph import Graph, check_name
from barnabas.streams.topology.nodes import Source
from barnabas.streams.topology.topology import Topology
from barnabas.streams.windows import Duration

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    from barnabas.streams.queries.handle import StoreQueries
    from barnabas.streams.runtime.environment import Environment
    from barnabas.streams.runtime.hosting import Hosted
    from barnabas.streams.runtime.instance import Instance

    K = TypeVar("K", default=str)
    V = TypeVar("V", default=Any)
else:
    from typing import TypeVar

    K, V = TypeVar("K"), TypeVar("V")

deferred_runs: Final[ContextVar[dict[App, str] | None]] = ContextVar("deferred_runs", default=None)
"""Set while `barnabas streams run` imports a script. `App.run` then only stores its loop here."""


class App:
    """A streams application. Say what it reads and does, and then run it, or test it.

    Args:
        name: the consumer group's name, and the beginning of the internal topics' names.
        bootstrap: the addresses of some brokers. By default 127.0.0.1:9092, but `barnabas streams run` prefers
            the cluster that `barnabas dev` runs in the current directory.
        on_undecodable: the policy for a record whose key, value or timestamp cannot be read.
        on_error: the policy for a record on which your code raises an exception.
        on_late: the policy for a record that belongs in a closed window. By default it goes to the topic
            `<name>-dead-letters`.
        on_null: the policy for a record without a key or a value in a table, an aggregate or a join. By default None
            is a group, a table's record without a key is a dead letter, and the others are skipped.
        on_future: the policy for a timestamp beyond `max_ahead`. By default it is that of `on_undecodable` or else of
            `on_late`, but it never stops.
        retired: the names of stores and repartition topics that an edit has given up on purpose.
        migrations: by a store's name, the functions that convert its earlier values, oldest first.
        options: how it runs, such as `guarantee` and `standbys`, and the client's settings for TLS and SASL.
    """

    def __init__(
        self,
        name: str,
        bootstrap: str | Iterable[str] | None = None,
        *,
        on_undecodable: Policy = "stop",
        on_error: Policy = "stop",
        on_late: Policy | None = None,
        on_null: Policy | None = None,
        on_future: Policy | None = None,
        retired: Iterable[str] = (),
        migrations: Mapping[str, Sequence[Callable[[Any], Any]]] | None = None,
        **options: Unpack[Options],
    ) -> None:
        self._graph: Final = Graph(name, migrations, groups_none=on_null is None)
        self.name: Final = name
        self.bootstrap = "127.0.0.1:9092" if bootstrap is None else bootstrap
        self.names_cluster: Final = bootstrap is not None
        own = DeadLetterTopic()
        on_late = own if on_late is None else on_late
        if on_future is None:
            on_future = on_undecodable if on_undecodable != "stop" else on_late if on_late != "stop" else own
        self.policies: Final = Policies(
            on_undecodable,
            on_error,
            on_late,
            "skip" if on_null is None else on_null,
            on_future,
            own if on_null is None else on_null,
        ).named_for(name)
        self.retired: Final = frozenset([retired] if isinstance(retired, str) else retired)
        self.settings, self.security = split_options(options)
        self._ahead_in_tests: Final = options.get("max_ahead")
        self._latest: Instance | None = None

    def stream(
        self,
        topic: str,
        *,
        key: Declared[K] | None = None,
        value: Declared[V] | None = None,
        timestamp: Callable[[V], int | datetime] | None = None,
        written_by: str | Iterable[str] = (),
    ) -> Stream[K, V]:
        """Read a topic whose records are events.

        Args:
            key: the keys' type or Serde. The default is text.
            value: the values' type or Serde. The default is any JSON.
            timestamp: finds the event's time in a value, as a datetime or in ms. The default is the record's timestamp.
            written_by: the streams applications that write the topic. The watermark then waits for their tasks.
        """
        flow = self._read(topic, key, value, timestamp, written_by)
        return Stream(flow.but(is_rekeyed=self.settings.input_keys == "repartition"))

    def table(
        self,
        topic: str,
        *,
        key: Declared[K] | None = None,
        value: Declared[V] | None = None,
        timestamp: Callable[[V], int | datetime] | None = None,
        name: str | None = None,
        history: Duration | None = None,
        written_by: str | Iterable[str] = (),
        whole_records: bool = False,
        load_first: bool = False,
    ) -> Table[K, V]:
        """Read a topic in which each record replaces its key's value. A tombstone deletes the key.

        Args:
            name: the store's name. The default is the topic's.
            history: also keep older values for this long. A join then finds the one that was valid at its record's
                time, and a record that is out of order does not replace a newer one.
            whole_records: also store the JSON fields that `value` lacks, so that it can gain them later. Whoever can
                read the changelog then sees them.
            load_first: read the table to its end before a stream looks it up. A join then finds the latest row,
                whatever its timestamp.
        """
        if load_first and self.settings.max_task_idle is None:
            raise TopologyError(f"max_task_idle=None turns all waiting off, so {topic} cannot have load_first=True")
        if load_first and history is not None:
            raise TopologyError(f"the table {topic} has history= for rows by time, so it cannot have load_first=True")
        flow = self._read(topic, key, value, timestamp, written_by, is_table=True, is_loaded_first=load_first)
        if self.settings.input_keys == "repartition":
            flow = flow.gathered(name or topic)
        return materialized(flow, name or topic, f"table of {topic}", history, is_whole=whole_records)

    def global_table(
        self, topic: str, *, key: Declared[K] | None = None, value: Declared[V] | None = None, name: str | None = None
    ) -> GlobalTable[K, V]:
        """Like `table`, but every process reads all partitions. A stream can then join it by any key."""
        flow = self._read(topic, key, value, None, is_table=True, is_global=True)
        table = materialized(flow, name or topic, f"table of {topic}")
        return GlobalTable(table._flow, table._view)

    def topology(self) -> Topology:
        """The steps so far, in the form that the runtime uses."""
        topology = Topology(self._graph)
        topology.ledger.check_migrations()
        for topic in self.policies.topics:
            if check_name(topic, "a dead-letter topic's name") in topology.inputs:
                raise TopologyError(f"the application reads {topic}, so its dead letters there could fail without end")
        if used := sorted(self.retired & topology.stores.keys()):
            raise TopologyError(f"the store {used[0]} is retired, but a step uses it: give that step another name=")
        return topology

    def describe(self) -> Description:
        """The steps, stores and topics as data. Print it to read it."""
        return describe(self.topology())

    def test(self, *, now: float = 0.0, loop: Literal["trio", "asyncio"] = "trio", registry: bool = True) -> TestDriver:
        """Run the application without a broker: `with app.test() as t`. Each test starts with empty stores.

        Args:
            now: the time at which its clock starts, in seconds since 1970. `max_ahead` applies only if you set it.
            loop: the event loop on which it runs the functions of `map_async`.
            registry: False passes objects through topics with registered schemas unchecked, and asks no registry.
        """
        return TestDriver(self.topology(), self.policies, now, loop, registry=registry, max_ahead=self._ahead_in_tests)

    def run(self, *, loop: Literal["trio", "asyncio"] = "trio") -> None:
        """Run until SIGINT or SIGTERM, and then commit and leave the group. Raises the error that stops it earlier.

        It raises StreamsError if the stop takes longer than `close_timeout`.

        Args:
            loop: the event loop on which it runs the functions of `map_async`.
        """
        from barnabas.streams.runtime.hosting import run_as_program  # noqa: PLC0415 - tests need no client

        check_loop(loop)
        if (deferred := deferred_runs.get()) is not None:
            deferred[self] = loop
        else:
            run_as_program(self._instance(), loop)

    def running(self, *, loop: Literal["trio", "asyncio"] = "trio") -> Hosted:
        """Run beside a block: `async with app.running() as instance` under trio or asyncio, or `with` in plain code.

        Args:
            loop: for a plain `with`, as for `run`. With `async with`, the functions of `map_async` run on your loop.
        """
        from barnabas.streams.runtime.hosting import Hosted  # noqa: PLC0415 - tests need no client

        check_loop(loop)
        return Hosted(self._instance(), loop)

    def store(self, name: str, *, timeout: float = 10.0) -> StoreQueries[Any, Any]:
        """Query a store while the application runs: `await app.store("spent").windows("DE")`.

        Args:
            timeout: the seconds for which a query waits while a partition moves or restores.
        """
        from barnabas.streams.queries.handle import Queries, StoreQueries  # noqa: PLC0415 - tests need no client

        stores = self._graph.stores
        if name not in stores:
            raise QueryError(f"there is no store {name}, only {', '.join(stores) or 'none'}")
        return StoreQueries(Queries(stores[name], lambda: self._latest.router if self._latest else None, timeout))

    def _instance(self, environment: Environment | None = None) -> Instance:
        from barnabas.streams.runtime.instance import Instance  # noqa: PLC0415 - tests need no client
        from barnabas.streams.runtime.topics import Program  # noqa: PLC0415 - tests need no client

        program = Program(self.topology(), self.policies, self.retired, self.settings)
        self._latest = Instance(program, self.bootstrap, self.security, environment)
        return self._latest

    def _read(
        self,
        topic: str,
        key: Declared[Any] | None,
        value: Declared[Any] | None,
        timestamp: Callable[[Any], Any] | None,
        written_by: str | Iterable[str] = (),
        *,
        is_table: bool = False,
        is_global: bool = False,
        is_loaded_first: bool = False,
    ) -> Flow:
        of_keys = TEXT if key is None else serde_of(key, is_key=True)
        of_values = JSON if value is None else serde_of(value)
        writers = [written_by] if isinstance(written_by, str) else list(written_by)
        self._graph.formats_read.append(of_values)
        source = Source(
            topic,
            of_keys.for_topic(topic, is_key=True),
            of_values.for_topic(topic, is_key=False),
            timestamp and plain(timestamp, "timestamp"),
            is_table,
            is_global,
            is_loaded_first=is_loaded_first,
            is_derived=bool(writers),
            has_held_results=bool(writers),
            written_by=tuple(check_name(name, "an application's name") for name in writers),
        )
        return Flow(self._graph, self._graph.add_source(source), topic, of_keys, of_values)
