"""The state that results from replaying the command topic. No I/O.

Replay decides nothing and plans nothing, so servers of any release reach the same state. A server that meets a command
that it cannot read replays no later one. It would otherwise run queries on a catalog that no other server has.
"""

from __future__ import annotations

from itertools import pairwise
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.protocol.acls import AclOperation
from barnabas.service.access.permissions import Permission, on_topic
from barnabas.sql.catalog import Catalog, QueryPlan, plans
from barnabas.sql.engine.commands.records import COMMAND_PREFIX, SECRET_KEY, Command, Launch, Remedy, decode
from barnabas.streams.topology.timing import reachable


class Origin(msgspec.Struct, frozen=True):
    """How queries write a topic. The fields are those of a streams `Source`."""

    keeps_keys: bool
    has_held_results: bool
    is_shuffled: bool


def _holds_back(query: QueryPlan) -> bool:
    return any(
        (isinstance(it, plans.Join) and it.kind != "INNER" and it.within is not None and not it.within.is_eager)
        or (isinstance(it, plans.Aggregate) and it.is_final)
        for it in plans.all_steps(query.steps)
    )


def _moves_keys(query: QueryPlan) -> bool:
    """A grouping by the stream's own key does not."""
    steps = [it for it in plans.all_steps(query.steps) if isinstance(it, plans.Rekey | plans.Repartition)]
    return any(
        isinstance(step, plans.Rekey) and not (isinstance(after, plans.Repartition) and after.keeps_keys)
        for step, after in pairwise([*steps, None])
    )


class Persistent(msgspec.Struct, frozen=True):
    """A query that should run. `number` is that of the last command that has set its plan, owner or remedy."""

    plan: QueryPlan
    launch: Launch
    number: int
    is_paused: bool = False
    resumes: int = 0
    """How often RESUME has named it."""


class Outcome(msgspec.Struct, frozen=True):
    """Of the last command with some id. `topics` are those that it names."""

    message: str
    application: str | None
    topics: tuple[str, ...]


class State:
    """Only `replay` changes it."""

    def __init__(self) -> None:
        self.catalog = Catalog()
        self.queries: Final[dict[str, Persistent]] = {}
        self.creators: Final[dict[str, str | None]] = {}
        """The user who has declared each source."""
        self.type_creators: Final[dict[str, str | None]] = {}
        self.origins: Final[dict[str, QueryPlan]] = {}
        """The query of each source from AS SELECT, also after its end."""
        self._writers: Final[dict[str, dict[str, QueryPlan]]] = {}
        """By topic and application, also after a query's end: its records stay as mixed as it has written them."""
        self.ended: Final[set[str]] = set()
        """The applications of terminated queries. None of them runs again."""
        self.outcomes: Final[dict[str, Outcome]] = {}
        self.tokens: Final[list[str]] = []
        """Of all commands, by their number."""
        self.secret: str | None = None
        self.corruption = ""
        """Why replay has stopped, if it has."""

    @property
    def next_number(self) -> int:
        return len(self.tokens)

    def derived_inputs(self, plan: QueryPlan) -> dict[str, Origin]:
        """Its topics that queries have written."""
        return {
            it.topic: Origin(
                self._keeps_keys(it.topic, ()),
                any(map(_holds_back, self.queries_before(it.topic))),
                self._is_shuffled(it.topic),
            )
            for it in plan.sources
            if it.topic in self._writers
        }

    def queries_before(self, topic: str) -> list[QueryPlan]:
        """All that have led to this topic."""

        def writers(topic: str) -> list[QueryPlan]:
            return list(self._writers.get(topic, {}).values())

        topics = {topic} | reachable([topic], lambda to: (it.topic for plan in writers(to) for it in plan.sources))
        return [plan for each in sorted(topics) for plan in writers(each)]

    def _is_shuffled(self, topic: str, later: tuple[str, ...] = ()) -> bool:
        """One task writes all updates of a table's key, wherever its rows have come from."""
        writers = self._writers.get(topic, {}).values()
        return topic not in later and any(
            len(writers) > 1
            or _moves_keys(plan)
            or any(self._is_shuffled(source.topic, (*later, topic)) for source in plan.sources)
            for plan in writers
            if plan.target is not None and plan.target.kind == "STREAM"
        )

    def _keeps_keys(self, topic: str, later: tuple[str, ...]) -> bool:
        writers = self._writers.get(topic, {}).values()
        return (
            len(writers) <= 1
            and topic not in later
            and all(
                not plan.is_insert
                and not _moves_keys(plan)
                and all(self._keeps_keys(source.topic, (*later, topic)) for source in plan.sources)
                for plan in writers
            )
        )

    def replay(self, key: bytes | None, value: bytes | None, offset: int) -> None:
        """Records with other keys are ignored."""
        if key == SECRET_KEY and value:
            self.secret = self.secret or value.hex()
        elif key is not None and key.startswith(COMMAND_PREFIX) and not self.corruption:
            try:
                command = decode(value or b"")
            except ValueError as error:
                self.corruption = f"The command at offset {offset} cannot be read: {error}."
                return
            if command.number == self.next_number:
                self._apply(command)
            else:
                self.corruption = (
                    f"The command at offset {offset} has the number {command.number}, not {self.next_number}."
                )

    def _apply(self, command: Command) -> None:
        change, launch, types_before = command.change, command.launch, self.catalog.types
        self.tokens.append(command.token)
        self.outcomes[command.id] = Outcome(
            change.message, launch.application if launch else None, self._topics(command)
        )
        self.catalog = Catalog() if command.clears else self.catalog.apply(change)
        for id in [id for id in self.queries if id not in self.catalog.queries]:
            self.ended.add(self.queries.pop(id).launch.application)
        self._writers.pop(change.delete_topic or "", None)
        if change.query is not None and launch is not None:
            is_paused = change.query.id in self.queries and self.queries[change.query.id].is_paused
            self.queries[change.query.id] = Persistent(change.query, launch, command.number, is_paused)
            if change.query.target is not None:
                self._writers.setdefault(change.query.target.topic, {})[launch.application] = change.query
        for id in (*command.paused, *command.resumed):
            query = self.queries[id]
            self.queries[id] = replace(
                query, is_paused=id in command.paused, resumes=query.resumes + (id in command.resumed)
            )
        for id, remedy in command.remedies.items():
            query = self.queries[id]
            mended = replace(query.launch, remedy=remedy.after(query.launch.remedy))
            self.queries[id] = replace(query, launch=mended, number=command.number)
        for id, owner in command.owners.items():
            query = self.queries[id]
            self.queries[id] = replace(query, launch=replace(query.launch, owner=owner), number=command.number)
        for name in self.catalog.types.keys() - types_before.keys():
            self.type_creators[name] = command.user
        for name in [name for name in self.creators if name not in self.catalog.sources]:
            del self.creators[name]
            self.origins.pop(name, None)
        if change.source is not None:
            self.creators.setdefault(change.source.name, command.user)
            if change.source.is_derived and change.query is not None:
                self.origins[change.source.name] = change.query

    def _topics(self, command: Command) -> tuple[str, ...]:
        change = command.change
        ids = (*change.terminated, *command.paused, *command.resumed, *command.owners, *command.remedies)
        plans = [self.queries[id].plan for id in ids]
        topics = {topic for plan in (*plans, change.query) if plan is not None for topic in topics_of(plan)}
        sources = (change.source, self.catalog.sources.get(change.dropped_source or ""))
        return tuple(sorted(topics | {source.topic for source in sources if source is not None}))


def needs_of(plan: QueryPlan) -> set[Permission]:
    """To start or see it."""
    reads = {on_topic(AclOperation.READ, source.topic) for source in plan.sources}
    return reads if plan.target is None else reads | {on_topic(AclOperation.WRITE, plan.target.topic)}


def needs_of_owner(plan: QueryPlan, remedy: Remedy) -> set[Permission]:
    """To keep it running."""
    return needs_of(plan) | ({on_topic(AclOperation.WRITE, remedy.dead_letters)} if remedy.dead_letters else set())


def topics_of(plan: QueryPlan) -> list[str]:
    """Those that it reads and writes."""
    return [source.topic for source in (*plan.sources, plan.target) if source is not None]
