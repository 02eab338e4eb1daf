"""What all tasks of a worker share: its settings, plugins, network, threads and store of offsets."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from typing import Final

from barnabas.client.admin.admin import Admin
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.client.security import SecuritySettings
from barnabas.connect.api import SettingError
from barnabas.connect.clients.settings import ClientSettings
from barnabas.connect.runtime.allowed_paths import EVERYWHERE, AllowedPaths
from barnabas.connect.runtime.common_settings import SourceSettings
from barnabas.connect.runtime.offsets.file import FileStore, MemoryStore
from barnabas.connect.runtime.offsets.table import OffsetStore
from barnabas.connect.runtime.offsets.topic import TopicStore
from barnabas.connect.runtime.plan import SHARE, Plan, Reading
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.secrets import Secrets
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.connect.runtime.threads import Inline, PlainThread, Runner, TrioThread, is_async
from barnabas.net.transport import Network
from barnabas.protocol.acls import Acl
from barnabas.runtime.logging import get_logger
from barnabas.service.access.owners import Owners
from barnabas.service.witness import Witness

_log: Final = get_logger(__name__)


class Services:
    def __init__(
        self,
        settings: WorkerSettings,
        plugins: Plugins,
        network: Network | None,
        rng: random.Random | None,
        security: SecuritySettings | None,
        *,
        threads: bool,
    ) -> None:
        self.settings: Final = settings
        self.plugins: Final = plugins
        self.trusted: Final[list[Mapping[str, str]]] = []
        """Configurations that the operator wrote."""
        self._network, self._rng, self._security, self._threads = network, rng, security, threads
        self._named_idle: Final[set[tuple[str, str]]] = set()
        self._paths: Final = AllowedPaths(settings.allowed_paths, settings.denied_paths)
        self.offsets: Final = self._own_store()
        self.owners: Final = Owners(self._list_acls, self._list_users)
        self.cluster_id: str | None = None

    async def _list_acls(self) -> list[Acl]:
        async with self.cluster(self.settings, "connect-acls") as cluster:
            return await Admin(cluster).describe_acls()

    async def _list_users(self) -> set[str]:
        async with self.cluster(self.settings, "connect-acls") as cluster:
            return set(await Admin(cluster).describe_users())

    def _own_store(self) -> OffsetStore:
        settings = self.settings
        if topic := settings.offset_storage_topic:
            return TopicStore(topic, settings, lambda _: self.cluster(settings, f"{settings.group_id}-offsets"))
        file = settings.offset_storage_file_filename
        return MemoryStore() if file is None else FileStore(file)

    def offsets_of(self, plan: Plan) -> OffsetStore:
        """A source's store. A transaction can only write offsets to the cluster that gets its records."""
        assert isinstance(plan.common, SourceSettings)
        settings, topic = self.settings, plan.common.offsets_storage_topic
        is_elsewhere = plan.producer.bootstrap_servers != settings.bootstrap_servers
        if not topic and is_elsewhere and settings.exactly_once:
            topic = settings.offset_storage_topic
        if not topic or (topic == settings.offset_storage_topic and not is_elsewhere):
            return self.offsets

        def connect(role: str) -> Cluster:
            own: ClientSettings = getattr(plan, role)
            is_beside = own.bootstrap_servers == plan.producer.bootstrap_servers
            return self.cluster(own if is_beside else plan.producer, f"connector-{role}-{plan.name}")

        return TopicStore(topic, settings, connect, behind=self.offsets)

    @asynccontextmanager
    async def witness_of(self, plan: Plan) -> AsyncIterator[Witness | None]:
        """None for a source that uses the worker's store, which the herder watches."""
        if (store := self.offsets_of(plan)) is self.offsets:
            yield None
            return
        assert isinstance(store, TopicStore)
        async with self.cluster(self.settings, "connect-witness") as own, store.witness(plan.name, own) as witness:
            yield witness

    @asynccontextmanager
    async def witnessed(self, plan: Plan) -> AsyncIterator[None]:
        """Around a source's task. Raises RecordsLost if its own topic has lost offsets."""
        async with self.witness_of(plan) as witness:
            if witness is None:
                yield
                return
            async with Background() as nursery:
                await nursery.start(witness.watch)
                yield
                await witness.record()

    def secondary_store(self, plan: Plan) -> OffsetStore | None:
        """Where a source's offsets are copied.

        A topic with the name of the worker's may be the very same, at another address. A late copy would set it back.
        """
        assert isinstance(plan.common, SourceSettings)
        topic = plan.common.offsets_storage_topic
        return self.offsets if topic and topic != self.settings.offset_storage_topic else None

    def cluster(self, settings: ClientSettings, client_id: str) -> Cluster:
        is_plain = settings.bootstrap_servers == self.settings.bootstrap_servers and not settings.security_properties()
        security = self._security if self._security and is_plain else settings.secured()
        return settings.cluster(client_id, self._network, self._rng, security)

    def read(self, config: Mapping[str, str]) -> Reading:
        trusted = {name: value for name, value in config.items() if name != SHARE} in self.trusted
        reading = Reading(config, self.settings, self.plugins, EVERYWHERE if trusted else self._paths, trusted=trusted)
        if reading.plan is not None:
            Secrets(config, self.plugins, imports=False).hide_provided_in_logs()
        return reading

    def plan(self, config: Mapping[str, str]) -> Plan:
        """Raises SettingError."""
        reading = self.read(config)
        if reading.plan is None:
            raise SettingError(reading.problems[0].name, "; ".join(map(str, reading.problems)))
        if new := sorted(name for name in reading.idle if (reading.plan.name, name) not in self._named_idle):
            self._named_idle.update((reading.plan.name, name) for name in new)
            _log.warning("settings have no effect", connector=reading.plan.name, settings=new)
        return reading.plan

    @asynccontextmanager
    async def runner(self, name: str, *, with_loop: bool = False) -> AsyncIterator[Runner]:
        if not self._threads:
            async with Background() as nursery:
                inline = Inline()
                await nursery.start(inline.host)
                yield inline
            return
        thread = TrioThread(name) if with_loop else PlainThread(name)
        try:
            yield thread
        finally:
            thread.close()

    def runner_for(self, plugin: type, name: str, plain: Runner) -> AbstractAsyncContextManager[Runner]:
        """A runner that suits the plugin's methods: `plain`, unless some are async."""
        return self.runner(name, with_loop=True) if is_async(plugin) else nullcontext(plain)
