"""The worker: all that a herder does with connectors on this machine.

No connector object runs here, only tasks. Whatever calls a plugin does so in a thread, and for a limited time.
"""

from __future__ import annotations

import json
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, asynccontextmanager
from inspect import iscoroutinefunction
from typing import Any, Final, Literal, Self

import trio

from barnabas.client.admin.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.security import SecuritySettings
from barnabas.connect.api import ConnectError, Connector, Definition, Offsets, SettingError, TopicPartition
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.api.signals import SignalledSource
from barnabas.connect.changes.headers import CapturedTable
from barnabas.connect.clients.settings import ClientSettings
from barnabas.connect.runtime.common_settings import SinkSettings, SourceSettings
from barnabas.connect.runtime.needs import Needs, needs_of, to_create
from barnabas.connect.runtime.offsets import requests
from barnabas.connect.runtime.offsets.file import FileStore
from barnabas.connect.runtime.offsets.table import OffsetStore
from barnabas.connect.runtime.offsets.topic import TopicStore
from barnabas.connect.runtime.plan import SHARE, Plan, Reading, common_settings_of, with_owner
from barnabas.connect.runtime.plugins import CONNECTORS, PluginError, Plugins
from barnabas.connect.runtime.secrets import Secrets
from barnabas.connect.runtime.services import Services
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.connect.runtime.source_loop import transactional_id
from barnabas.connect.runtime.statistics import add_metrics
from barnabas.connect.runtime.task import Listener, Task
from barnabas.connect.runtime.validation import Validation, validation_of
from barnabas.connect.runtime.verify.backlog import backlog
from barnabas.connect.runtime.verify.comparison import can_compare, signals_heard
from barnabas.connect.runtime.verify.verification import Verification
from barnabas.net.transport import Network
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.service.access.owners import OwnerRights
from barnabas.service.masking import shown_names
from barnabas.service.renamed_topics import belongs_to_service

Config = Mapping[str, str]
_TIMEOUT: Final = 60.0
"""Seconds for a plugin's response. Kafka's REST API waits for 90."""
_MAX_TASKS: Final = 10_000
_NOTHING_TO_DO: Final = (ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
"""The task never ran, or so long ago that the brokers have forgotten it."""


class Worker:
    """Open it with `async with`, which raises SettingError if the file of offsets cannot be used."""

    def __init__(
        self,
        settings: WorkerSettings,
        *,
        network: Network | None = None,
        rng: random.Random | None = None,
        plugins: Plugins | None = None,
        metrics: Metrics | None = None,
        security: SecuritySettings | None = None,
        threads: bool = True,
    ) -> None:
        """`security` is the login for the worker's own brokers, if the settings have none.

        Without `threads`, plugins run in the worker's own loop. That is for the simulation.
        """
        self.settings: Final = settings
        self.plugins: Final = plugins or Plugins()
        self._services: Final = Services(settings, self.plugins, network, rng, security, threads=threads)
        self.owners: Final = self._services.owners
        self._running: Final[set[Task]] = set()
        self._stack: Final = ExitStack()
        self._has_threads: Final = threads
        if metrics is not None:
            add_metrics(metrics, self._running)

    async def __aenter__(self) -> Self:
        if self._has_threads:
            await self._in_thread(self.plugins.all)  # so that no later search imports a package in the worker's loop
        for role in ("key", "value", "header"):
            with as_setting_error(f"{role}.converter", PluginError):
                self.plugins.find(self.settings.converter(role)[0], "converter", "header_converter")
        if isinstance(store := self._services.offsets, FileStore):
            self._stack.enter_context(store.opened())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._stack.close()

    def cluster(self, client_id: str) -> Cluster:
        """Connections with the worker's own login, not yet open."""
        return self._services.cluster(self.settings, client_id)

    def set_cluster_id(self, cluster_id: str | None) -> None:
        self._services.cluster_id = cluster_id

    async def create_offsets_topic(self) -> None:
        """Otherwise the first source creates it. Raises FatalError if it is not compacted, and ClientError."""
        if isinstance(store := self._services.offsets, TopicStore):
            await store.create()

    # Configurations

    def trust(self, config: Config) -> None:
        """The operator wrote exactly this configuration, so it may use any file."""
        self._services.trusted.append(dict(config))

    def kind(self, config: Config) -> Literal["source", "sink", "unknown"]:
        try:
            entry = self.plugins.find(config.get("connector.class", ""), *CONNECTORS)
        except PluginError:
            return "unknown"
        return "source" if entry.kind == "source" else "sink"

    def version(self, config: Config) -> str | None:
        try:
            return self.plugins.find(config.get("connector.class", ""), *CONNECTORS).version
        except PluginError:
            return None

    async def definitions(self, plugin: str) -> list[Definition]:
        """A plugin's settings, after the common ones if it is a connector. Raises PluginError."""
        found = await self._in_thread(self.plugins.load, plugin)
        common = common_settings_of(found).definitions() if issubclass(found, Connector) else ()
        return list({each.name: each for each in (*common, *found.settings_class.definitions())}.values())

    async def masked(self, config: Config) -> dict[str, str]:
        return (await self._secrets(config)).masked()

    async def unmasked(self, new: Config, stored: Config | None) -> dict[str, str]:
        """`new`, with the stored value for each masked one. Raises SettingError for a mask that stands for nothing."""
        return (await self._secrets(stored or {})).restored(new)

    def trace(self, error: BaseException, config: Config) -> str:
        """The error's traceback, without the configuration's secrets."""
        return self._known_secrets(config).trace(error)

    def scrubbed(self, text: str, config: Config) -> str:
        """An error's text, without the configuration's secrets and provided values."""
        return self._known_secrets(config).scrubbed(text)

    async def needs(self, config: Config) -> Needs | None:
        """None if the configuration is not valid."""
        reading: Reading = await self._in_thread(self._services.read, config)
        return None if reading.plan is None else needs_of(reading.plan, self.settings)

    async def validate(self, config: Config, authorise: Callable[[Needs], Awaitable[None]] | None = None) -> Validation:
        reading: Reading = await self._in_thread(self._services.read, config)
        if authorise is not None and reading.plan is not None:
            await authorise(needs_of(reading.plan, self.settings))
        problems = list(reading.problems)
        if SHARE in config:
            problems.append(SettingError(SHARE, "only the worker sets it"))
        if (plan := reading.plan) is not None:
            try:
                if plan.common.validate_copy and hasattr(plan.connector.plugin, "lacks_for_copy"):
                    problems += [SettingError("validate.copy", it) for it in await self._ask(plan, "lacks_for_copy")]
                elif plan.connector.plugin.validate is not Connector.validate:
                    await self._ask(plan, "validate")
            except SettingError as error:
                problems.append(error)
            except Exception as error:  # noqa: BLE001 - the response shows it
                problems.append(SettingError("connector.class", f"{type(error).__name__}: {error}"))
        secrets, name = await self._secrets(config), config.get("connector.class", "")
        shown = shown_names(config)
        errors = [
            SettingError(shown.get(each.name, each.name), secrets.scrubbed(each.problem, is_response=True))
            for each in problems
        ]
        full_name = name if self.kind(config) == "unknown" else self.plugins.find(name, *CONNECTORS).name
        return validation_of(full_name, reading.definitions, secrets.masked(), errors)

    async def task_configs(self, config: Config) -> list[dict[str, str]]:
        """A configuration for each task. Raises whatever the connector does."""
        plan = await self._plan(config)
        most = plan.common.tasks_max
        shares = list(await self._ask(plan, "split", min(most, _MAX_TASKS)))
        if len(shares) > most and plan.common.tasks_max_enforce:
            raise ConnectError(f"The connector {plan.name} has generated {len(shares)} tasks, but tasks.max is {most}")
        return [{**config} if share is None else {**config, SHARE: json.dumps(share)} for share in shares]

    # Tasks

    @property
    def tasks(self) -> Collection[Task]:
        """Those that run."""
        return self._running

    def task(self, number: int, config: Config, listener: Listener) -> Task:
        """A task that does not run yet. `config` is one of `task_configs`."""
        return Task(self._services, self._running, number, config, listener)

    def restart_pauses(self) -> Iterator[float]:
        """The seconds to wait after each of several failures in a row. There are none if restarts are off."""
        return self.settings.restart_pauses()

    async def fence(self, config: Config, task_count: int) -> None:
        """End the transactions of a source's first `task_count` tasks, and keep their producers from writing."""
        plan = await self._plan(config)
        identities = [transactional_id(self.settings.group_id, plan.name, number) for number in range(task_count)]
        is_beside = plan.admin.bootstrap_servers == plan.producer.bootstrap_servers
        async with self._admin(plan, plan.admin if is_beside else plan.producer) as admin:
            _raise_first(await admin.fence_producers(identities))

    # Offsets, in the form of the REST API. ValueError means that the request is wrong.

    async def takes_signals(self, config: Config) -> bool:
        return issubclass((await self._plan(config)).connector.plugin, SignalledSource)

    async def captures(self, config: Config) -> bool:
        """Whether it is a source whose events are a table's changes."""
        plan = (await self._in_thread(self._services.read, config)).plan
        return plan is not None and hasattr(plan.connector.plugin, "stored_tables") and not plan.sends_messages

    async def captured_tables(self, config: Config) -> list[CapturedTable] | None:
        """As of the source's stored offsets. Raises ClientError, ConnectError and ValueError."""
        plan = await self._plan(config)
        offsets = await (await self._store(plan)).read(plan.name)
        tables: list[CapturedTable] | None = await self._ask(plan, "stored_tables", plan.name, offsets)
        return tables

    async def verification(self, sink: Config, sources: Collection[Config], *, is_turn: bool = False) -> Verification:
        """Raises ValueError if these connectors cannot be compared."""
        plans = [await self._plan(each) for each in sources]
        if is_turn and not all(can_compare(each) and not each.sends_messages for each in plans):
            raise ValueError("its source does not capture a table of PostgreSQL, MySQL or MariaDB")
        stores = [(each, await self._store(each)) for each in plans if can_compare(each)]
        return Verification(self._services, await self._plan(sink), stores, is_turn=is_turn)

    async def backlog(self, sink: Config, topics: Collection[str]) -> dict[str, dict[int, range]]:
        plan = await self._plan(sink)
        async with self._admin(plan, plan.consumer) as admin:
            return await backlog(admin, plan.group, topics)

    async def signals_heard(self, source: Config) -> dict[str, bool]:
        """As of its stored offsets: the ids of the latest signals, and whether it has finished each."""
        plan = await self._plan(source)
        return dict(await self._in_thread(signals_heard, plan, await (await self._store(plan)).read(plan.name)))

    async def offsets(self, config: Config) -> list[dict[str, Any]]:
        plan = await self._plan(config)
        if isinstance(plan.common, SourceSettings):
            return requests.listed_source_offsets(await (await self._store(plan)).read(plan.name))
        async with self._admin(plan) as admin:
            committed = await admin.group_offsets(plan.group)
        return requests.listed_sink_offsets({partition: at.offset for partition, at in committed.items()})

    async def alter_offsets(self, config: Config, listed: requests.Listed) -> None:
        """The connector must be stopped, and its tasks fenced."""
        plan = await self._plan(config)
        if isinstance(plan.common, SourceSettings):
            await self._alter_source(plan, requests.source_offsets(listed))
        else:
            await self._alter_sink(plan, requests.sink_offsets(listed))

    async def reset_offsets(self, config: Config) -> None:
        """The connector must be stopped, and its tasks fenced."""
        plan = await self._plan(config)
        if isinstance(plan.common, SourceSettings):
            await self._alter_source(plan, None)
            return
        async with self._admin(plan) as admin:
            assert isinstance(plan.common, SinkSettings)
            reads, every = plan.common.reads, await admin.list_topics()
            topics = await self._in_thread(lambda: [topic for topic in every if reads(topic.name)])
            partitions = [(topic.name, number) for topic in topics for number in topic.partitions]
            await self._ask(plan, "check_offsets", dict.fromkeys([*partitions, *await admin.group_offsets(plan.group)]))
            _raise_first(await admin.delete_groups([plan.group]))

    async def _store(self, plan: Plan) -> OffsetStore:
        """A source's own topic passes the checks of its tasks. Even to read a missing one creates it."""
        for topic in {topic for _, topic in plan.common.named_topics()} - {self.settings.offset_storage_topic}:
            why = self.settings.why_closed(topic, to_write=True, trusted=plan.trusted, is_recognised=True)
            may_create = await OwnerRights(self.owners, plan.owner).granted(to_create(topic))
            async with self._admin(plan, plan.producer) as admin:
                if not may_create and isinstance((await admin.describe_topics([topic]))[topic], BrokerError):
                    raise ValueError(f"The topic {topic} is missing, and the connector's owner lacks CREATE on it.")
                is_here = self._services.cluster_id in (None, (await admin.cluster.refresh()).cluster_id)
                if why and is_here and await belongs_to_service(admin.cluster, topic, offsets=False):
                    raise ValueError(why)
        return self._services.offsets_of(plan)

    async def _alter_source(self, plan: Plan, offsets: Offsets | None) -> None:
        store = await self._store(plan)
        stored = await store.read(plan.name, strict=False)  # also teaches the store how Java spelled the keys
        if offsets is None:
            offsets = requests.reset_of(stored)
        await self._ask(plan, "check_offsets", offsets)
        await store.write(plan.name, offsets)
        if (secondary := self._services.secondary_store(plan)) is not None:
            await secondary.write(plan.name, offsets)
        async with self._services.witness_of(plan) as witness:
            if witness is not None:
                await witness.accept()

    async def _alter_sink(self, plan: Plan, offsets: Mapping[TopicPartition, int | None]) -> None:
        await self._ask(plan, "check_offsets", offsets)
        async with self._admin(plan) as admin:
            if altered := {partition: offset for partition, offset in offsets.items() if offset is not None}:
                _raise_first(await admin.alter_group_offsets(plan.group, altered))
            forgotten = offsets.keys() - altered.keys()
            if forgotten and await admin.group_offsets(plan.group):
                _raise_first(await admin.delete_group_offsets(plan.group, sorted(forgotten)))

    @asynccontextmanager
    async def _admin(self, plan: Plan, settings: ClientSettings | None = None) -> AsyncIterator[Admin]:
        """By default for the cluster that a sink reads from."""
        if settings is None:
            settings = plan.admin if plan.admin.bootstrap_servers == plan.consumer.bootstrap_servers else plan.consumer
        async with self._services.cluster(settings, f"connector-adminclient-{plan.name}") as cluster:
            yield Admin(cluster)

    # Calls of plugins

    async def _secrets(self, config: Config) -> Secrets:
        config = with_owner(config, None)
        if not self._has_threads:
            return Secrets(config, self.plugins)
        secrets: Secrets = await self._in_thread(Secrets, config, self.plugins)
        return secrets

    def _known_secrets(self, config: Config) -> Secrets:
        """Enough for an error, because a class that was never loaded has put nothing into it."""
        return Secrets(config, self.plugins, imports=False)

    async def _plan(self, config: Config) -> Plan:
        plan: Plan = await self._in_thread(self._services.plan, config)
        return plan

    async def _ask(self, plan: Plan, method: str, *arguments: object) -> Any:
        """Call a method of a spare instance."""
        with_loop = iscoroutinefunction(getattr(plan.connector.plugin, method))
        return await self._in_thread(lambda: getattr(plan.connector.make(), method)(*arguments), with_loop=with_loop)

    async def _in_thread(self, function: Callable[..., Any], *arguments: object, with_loop: bool = False) -> Any:
        async with self._services.runner("connector", with_loop=with_loop) as runner:
            with trio.move_on_after(_TIMEOUT):
                return await runner.call(function, *arguments)
        raise ConnectError(f"the connector gave no answer in {_TIMEOUT:g} s")


def _raise_first(outcomes: Mapping[Any, ClientError | None]) -> None:
    for error in outcomes.values():
        if isinstance(error, BrokerError) and error.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            raise ValueError(str(error))
        if error is not None and not (isinstance(error, BrokerError) and error.code in _NOTHING_TO_DO):
            raise error
