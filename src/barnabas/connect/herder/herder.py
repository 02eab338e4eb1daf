"""All that a user can ask of a worker. The same code serves a standalone worker and one in a group."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import Any, Final, Self

import trio

from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.connect.api import ConnectError, SettingError
from barnabas.connect.herder import decisions
from barnabas.connect.herder.comparer import Comparer, hurry, record_verdicts
from barnabas.connect.herder.config_records import Config, LoggerLevel, Record, Restart, Target
from barnabas.connect.herder.config_state import ConfigState, Connector
from barnabas.connect.herder.config_store import ConfigStore
from barnabas.connect.herder.groups import Alone, Distributed, Group
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.loggers import Loggers
from barnabas.connect.herder.refusals import BadRequest, Conflict, Forbidden, Refusal
from barnabas.connect.herder.rights import Rights
from barnabas.connect.herder.runner import Runner
from barnabas.connect.herder.runs import Parts
from barnabas.connect.herder.settings import HerderSettings
from barnabas.connect.herder.status_board import StatusBoard
from barnabas.connect.herder.statuses import Status
from barnabas.connect.herder.table_claims import TableClaims
from barnabas.connect.runtime.offsets.requests import sink_offsets
from barnabas.connect.runtime.verify.comparison import Verdict
from barnabas.connect.runtime.verify.verification import Tell, Verification
from barnabas.connect.runtime.worker import Worker
from barnabas.protocol.acls import AclOperation
from barnabas.runtime.logging import get_logger
from barnabas.service.access.callers import NOBODY, Caller
from barnabas.service.changes import Changes
from barnabas.service.masking import shown_names
from barnabas.service.renamed_topics import mark_if_empty
from barnabas.service.topic_log import Log, MemoryLog, TopicLog
from barnabas.service.witness import Witness

log = get_logger(__name__)

_FRESH_SECONDS: Final = 2.0
_LAST_WORDS_SECONDS: Final = 5.0


class Herder:
    """Get one from `open`. Methods raise Refusal, AccessError and ClientError. They set no time limit."""

    def __init__(self, parts: Parts, settings: HerderSettings, cluster_id: str | None, witness: Witness | None) -> None:
        self.worker: Final = parts.worker
        self.group: Final = parts.group
        self.claims: Final = parts.claims
        self.settings: Final = settings
        self.cluster_id: Final = cluster_id
        self.loggers: Final = Loggers()
        self._parts: Final = parts
        self._witness: Final = witness
        self._configs: Final = parts.configs
        self._runner: Final = Runner(parts)

    @classmethod
    @asynccontextmanager
    async def open(cls, worker: Worker, settings: HerderSettings, worker_id: str) -> AsyncIterator[Self]:
        """The block begins once the worker has joined its group. Its end drops the jobs, unless `stop` comes first."""
        async with worker.cluster(f"connect-{worker_id}") as cluster:
            parts, witness = _parts_of(worker, settings, worker_id, cluster)
            herder = cls(parts, settings, (await cluster.refresh()).cluster_id, witness)
            async with Background() as nursery:
                await herder._start(nursery, cluster)
                yield herder

    async def _start(self, nursery: trio.Nursery, cluster: Cluster) -> None:
        self.worker.set_cluster_id(self.cluster_id)
        if self._witness is not None:
            await nursery.start(self._witness.watch)
        await self.worker.create_offsets_topic()
        await nursery.start(self._configs.follow)
        await nursery.start(self._parts.board.follow)
        for kind in ("config", "offset", "status"):
            if self.settings.group() and (topic := getattr(self.worker.settings, f"{kind}_storage_topic")):
                await mark_if_empty(cluster, topic, kind)
        self._configs.on_record = self._obey
        nursery.start_soon(self._runner.run)
        nursery.start_soon(self._parts.board.publish)
        nursery.start_soon(Comparer(self._parts).run)
        nursery.start_soon(self.group.take_part, self._runner.settle)
        await self.wait_until_member()

    def _obey(self, record: Record) -> None:
        if isinstance(record.value, LoggerLevel):
            try:
                self.loggers.set(record.name, record.value.level)
            except Refusal as refusal:
                log.warning("the level of a logger stays", logger=record.name, reason=str(refusal))
        self._runner.obey(record)

    async def stop(self) -> None:
        """Let the tasks finish and commit. The other workers get them when the block ends."""
        await self._runner.stop()
        with trio.move_on_after(_LAST_WORDS_SECONDS):
            await self._parts.board.flush()
            if self._witness is not None:
                await self._witness.record()

    async def wait_until_member(self) -> None:
        await self._parts.changes.until(lambda: self.group.assignment)

    # Questions

    async def state(self) -> ConfigState:
        """With all changes that any worker has confirmed. While the brokers are away, it is the last known state."""
        with trio.move_on_after(_FRESH_SECONDS), suppress(ClientError):
            await self._configs.catch_up()
        return self._configs.state

    @property
    def known_state(self) -> ConfigState:
        return self._configs.state

    @property
    def own_jobs(self) -> Mapping[Job, Status]:
        return self._parts.board.own

    def status_of(self, job: Job) -> Status | None:
        return self._parts.board.statuses.jobs.get(job) if self._configs.state.has(job) else None

    def topics_of(self, name: str) -> list[str]:
        return sorted(self._parts.board.statuses.topics.get(name, ()))

    async def authorised(self, name: str, caller: Caller, *, may_create: bool = False) -> Rights:
        """Returns if the caller may see the connector as it is in `known_state`."""
        rights = await Rights.of(self.worker, caller)
        while True:
            version = self._version(name)
            await rights.require(name, self.known_state.connectors.get(name), may_create=may_create)
            if version == self._version(name):
                return rights

    def _version(self, name: str) -> int | None:
        connector = self.known_state.connectors.get(name)
        return None if connector is None else connector.version

    async def _open(self, name: str, caller: Caller, *, may_create: bool = False) -> tuple[Rights, Connector | None]:
        """For a change."""
        await self._configs.catch_up()
        rights = await self.authorised(name, caller, may_create=may_create)
        connector = self.known_state.connectors.get(name)
        rights.require_ownership(name, connector)
        return rights, connector

    async def offsets(self, name: str, caller: Caller = NOBODY) -> Sequence[Mapping[str, Any]]:
        """A sink's group may also have offsets of topics that the caller may not see."""
        await self._configs.catch_up()
        rights = await self.authorised(name, caller)
        config = decisions.existing(self.known_state, name).config
        with self._without_secrets(config):
            offsets = await self.worker.offsets(config)
        if not rights.is_limited or self.worker.kind(config) != "sink":
            return offsets
        seen = await rights.topics(AclOperation.DESCRIBE, (each["partition"]["kafka_topic"] for each in offsets))
        return [each for each in offsets if each["partition"]["kafka_topic"] in seen]

    async def verify(
        self, sink: str, verification: Verification, tables: Sequence[str], most_keys: int, tell: Tell
    ) -> list[Verdict]:
        """Runs a comparison that a user has asked for. Its results count for the tables' states."""
        copies = self.claims.copies(sink)
        turns = {it: self.claims.standing(sink, it).hearing(copy.claim).turn for it, copy in copies.items()}
        verdicts = await verification.run(tables, most_keys, tell, self.claims.is_running, partial(hurry, self._parts))
        harms = verification.harms({table for table, copy in copies.items() if copy.keeps_rows})
        await record_verdicts(self._parts, sink, turns, verdicts, harms)
        return verdicts

    # Changes

    async def create(self, name: str, config: Config, target: Target | None = None, caller: Caller = NOBODY) -> Config:
        """Returns the config as it is stored."""
        config = await self._checked(config, None, await self.authorised(name, caller, may_create=True))
        await self._configs.write(partial(decisions.create, name, config, target))
        return config

    async def put(self, name: str, config: Config, caller: Caller = NOBODY) -> tuple[Config, Connector | None]:
        """Returns the config as it is stored, and the connector as it was before."""
        rights, before = await self._open(name, caller, may_create=True)
        whole = await self._checked(config, before, rights)
        await self._write(
            name, before, rights, partial(decisions.put, name, whole, None if whole == config else before)
        )
        return whole, before

    async def patch(
        self, name: str, changes: Mapping[str, str | None], caller: Caller = NOBODY
    ) -> tuple[Config, Connector]:
        """Like `put`. None removes a setting."""
        rights, _ = await self._open(name, caller)
        before = decisions.existing(self.known_state, name)
        if changes.get("name", name) != name:
            raise BadRequest("The name of a connector cannot be changed")
        salted = {shown: None for real, shown in shown_names(before.config).items() if real in changes}
        patched = {**await self.worker.masked(before.config), **salted, **changes}
        whole = await self._checked({key: value for key, value in patched.items() if value is not None}, before, rights)
        await self._configs.write(partial(decisions.put, name, whole, before))
        return whole, before

    async def _checked(self, config: Config, before: Connector | None, rights: Rights) -> Config:
        """The config with its owner, and with the stored secrets in place of masks, if it is valid."""
        if "connector.class" not in config:
            raise BadRequest("Connector config contains no connector type")
        try:
            config, validation = await rights.validated(await rights.unmasked(config, before), before)
        except SettingError as error:
            raise _invalid([error]) from None
        if validation.errors:
            raise _invalid(validation.errors)
        return config

    async def delete(self, name: str, caller: Caller = NOBODY) -> None:
        await self._change(name, caller, partial(decisions.delete, name))

    async def set_target(self, name: str, target: Target, caller: Caller = NOBODY) -> None:
        await self._change(name, caller, partial(decisions.set_target, name, target))

    async def restart(self, name: str, request: Restart, caller: Caller = NOBODY) -> None:
        await self._change(name, caller, partial(decisions.restart, name, request))

    async def signal(self, name: str, message: str, caller: Caller = NOBODY) -> None:
        rights, before = await self._open(name, caller)
        config = decisions.existing(self.known_state, name).config
        with self._without_secrets(config):
            if not await self.worker.takes_signals(config):
                raise ValueError(f"Connector {name} takes no signals, because it does not capture changes")
        await self._write(name, before, rights, partial(decisions.signal, name, message))

    async def _change(self, name: str, caller: Caller, decide: decisions.Decision) -> None:
        if not caller.is_kafka_user:
            await self._configs.write(decide)
            return
        rights, before = await self._open(name, caller)
        await self._write(name, before, rights, decide)

    async def _write(self, name: str, before: Connector | None, rights: Rights, decide: decisions.Decision) -> None:
        def if_unchanged(state: ConfigState) -> Sequence[Record]:
            self._check_unchanged(name, before, rights)
            return decide(state)

        await self._configs.write(if_unchanged)

    def _check_unchanged(self, name: str, before: Connector | None, rights: Rights) -> None:
        """The caller was authorised only for the connector as it was `before`."""
        if rights.is_limited and self._version(name) != (before.version if before else None):
            raise Conflict(f"Connector {name} was changed by another request; try again")

    async def forget_topics(self, name: str, caller: Caller = NOBODY) -> None:
        if caller.is_kafka_user:
            await self._open(name, caller)
        await self._parts.board.forget_topics(name)

    async def set_level_everywhere(self, namespace: str, level: str) -> None:
        self.loggers.check(level)
        await self._configs.write(lambda _: [Record(namespace, LoggerLevel(level))])

    async def change_offsets(
        self, name: str, offsets: Sequence[Mapping[str, Any]] | None, caller: Caller = NOBODY
    ) -> None:
        """None resets them all. It waits until no task of the connector can commit an offset any more."""
        rights, before = await self._open(name, caller)
        config = self._stopped(name).config
        if rights.is_limited and self.worker.kind(config) == "sink":
            with self._without_secrets(config):
                topics = {topic for topic, _ in sink_offsets(offsets or await self.worker.offsets(config))}
            if await rights.topics(AclOperation.READ, topics) != topics:
                raise Forbidden(f"{caller.name} may not read all topics whose offsets would change.")
            config = self._stopped(name).config
        while not self._parts.predecessors_have_stopped(name) or self._parts.awaits_fencing(name):
            await self._parts.changes.next()
            config = self._stopped(name).config
        self._check_unchanged(name, before, rights)
        with self._without_secrets(config):
            await (self.worker.reset_offsets(config) if offsets is None else self.worker.alter_offsets(config, offsets))
        if self._witness is not None:
            await self._witness.record()

    @contextmanager
    def _without_secrets(self, config: Config) -> Iterator[None]:
        """An error of a plugin or of its clients may quote a password, or what a provider gave."""
        try:
            yield
        except ValueError as error:
            raise BadRequest(self.worker.scrubbed(str(error), config)) from None
        except Exception as error:  # noqa: BLE001 - the response shows it
            raise ConnectError(self.worker.scrubbed(str(error) or type(error).__name__, config)) from None

    def _stopped(self, name: str) -> Connector:
        connector = decisions.existing(self._configs.state, name)
        if self._configs.state.target_of(name) != "STOPPED" or connector.tasks.configs:
            raise BadRequest(
                "Connectors must be in the STOPPED state before their offsets can be modified. This can be done for "
                f"the specified connector by issuing a 'PUT' request to the '/connectors/{name}/stop' endpoint"
            )
        return connector


def _parts_of(
    worker: Worker, settings: HerderSettings, worker_id: str, cluster: Cluster
) -> tuple[Parts, Witness | None]:
    """Statuses need no witness, because their workers write them again."""
    changes, witness = Changes(), None
    group: Group
    statuses: Log
    if (membership := settings.group()) is None:
        configs, statuses = ConfigStore(MemoryLog(), changes), MemoryLog()
        group = Alone(configs, changes)
    else:
        decided = TopicLog(cluster, settings.config_topic(), f"connect-cluster-{membership.name}")
        witness = Witness(cluster, decided.topic, offsets=worker.settings.offset_storage_topic)
        decided.after_commit = witness.record
        configs = ConfigStore(decided, changes)
        statuses = TopicLog(cluster, settings.status_topic())
        group = Distributed(cluster, membership, worker_id, configs, changes)
    board = StatusBoard(statuses, worker_id, configs.state, group, changes, tracks_topics=settings.tracks_topics)
    compares, interval = worker.settings.compares, worker.settings.compare_interval_ms
    claims = TableClaims(configs.state, board.statuses, worker.kind, compares=compares, interval=interval)
    return Parts(worker, configs, group, board, changes, claims), witness


def _invalid(errors: Sequence[SettingError]) -> BadRequest:
    lines = [
        f"Connector configuration is invalid and contains the following {len(errors)} error(s):",
        *map(str, errors),
        "You can also find the above list of errors at the endpoint "
        "`/connector-plugins/{connectorType}/config/validate`",
    ]
    return BadRequest("\n".join(lines))
