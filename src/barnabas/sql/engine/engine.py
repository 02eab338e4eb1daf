"""The engine as the REST API and the shell see it."""

from __future__ import annotations

import tempfile
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from functools import partial
from itertools import count
from types import TracebackType
from typing import Any, Final, Self, TypeVar

import trio

from barnabas import __version__
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.protocol.acls import AclOperation
from barnabas.runtime.environment import in_thread
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.service.access.audit import audit
from barnabas.service.access.callers import Caller
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.gate import Gate
from barnabas.service.masking import Masker
from barnabas.sql.catalog import Catalog
from barnabas.sql.engine import monitoring
from barnabas.sql.engine.ad_hoc import showing_ad_hoc
from barnabas.sql.engine.commands.log import CommandLog
from barnabas.sql.engine.context import Context, Request
from barnabas.sql.engine.facts import planning_properties
from barnabas.sql.engine.internal_listener import open_channel
from barnabas.sql.engine.open_queries import OpenQueries
from barnabas.sql.engine.persistent.cleanup import clean_up
from barnabas.sql.engine.persistent.supervisor import Supervisor
from barnabas.sql.engine.persistent.truncations import Truncations
from barnabas.sql.engine.placement import Placement
from barnabas.sql.engine.processing_log import ProcessingLog
from barnabas.sql.engine.progress import check_not_stopped, wait_for_input
from barnabas.sql.engine.refusals import translated
from barnabas.sql.engine.results import Entity, Rows
from barnabas.sql.engine.session import Session
from barnabas.sql.engine.settings import FUNCTION_LIMITS, WAITS_FOR_INPUT, EngineSettings, Properties
from barnabas.sql.engine.sizes import split_within
from barnabas.sql.engine.statements import changes
from barnabas.sql.engine.statements.auditing import audit_statement
from barnabas.sql.engine.statements.dispatch import Script
from barnabas.sql.engine.statements.inserts import RawProducer, Target, open_target
from barnabas.sql.engine.transient.printing import open_print
from barnabas.sql.engine.transient.pull import Lookup, Pull, Reader, Templates
from barnabas.sql.engine.transient.push import open_push
from barnabas.sql.engine.transient.routing import Routing
from barnabas.sql.engine.users import Link, Users, brokers_of
from barnabas.sql.engine.visibility import plan_for
from barnabas.sql.errors import SqlError
from barnabas.sql.functions import LIMITS
from barnabas.sql.language import statements as tree
from barnabas.sql.language.masking import masked_statement
from barnabas.sql.language.parser import Limits, parse, substitute
from barnabas.sql.language.scripts import Piece
from barnabas.sql.planning import Facts, PullQuery, PushQuery, plan
from barnabas.sql.types.inexact import INEXACT, inexact_results
from barnabas.streams.runtime.environment import Environment

T = TypeVar("T")

_LAST_WORDS: Final = 30.0
_SHORT_TEXT: Final = 4000
"""Characters. A longer text is parsed in a thread, so that it holds up no other client."""


class Engine:
    """Open it with `async with`, which raises ClientError. Its methods raise SqlError and Refused."""

    def __init__(
        self, settings: EngineSettings, environment: Environment | None = None, *, metrics: Metrics | None = None
    ) -> None:
        """It adds its figures to `metrics`."""
        self.settings: Final = settings
        self._environment: Final = environment or Environment()
        self._metrics: Final = metrics
        self._limits: Final = Limits(
            *(settings.properties[f"barnabas.sql.statement.max.{what}"] for what in ("characters", "depth"))
        )
        self._plain: Final = settings.properties.overridden({})
        self._token: Final = self._environment.rng.randbytes(4).hex()
        self._numbers: Final = count()
        self._templates: Final = Templates()
        self._stack = AsyncExitStack()
        self.context: Context
        self._routing: Routing

    async def __aenter__(self) -> Self:
        async with AsyncExitStack() as stack:
            await self._open(stack)
            self._stack = stack.pop_all()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        return await self._stack.__aexit__(kind, error, tb)

    # Statements

    async def log_in(self, name: str, password: str) -> Caller:
        """Have the cluster check a Kafka login."""
        with translated():
            return await Gate("SQL", {}, brokers_of(self.settings)).verify(Credentials(name, password))

    async def execute(self, session: Session, text: str, into: list[Entity] | None = None) -> list[Entity]:
        """Run a script without SELECT and PRINT. After an error, `into` has the results of the statements before it."""
        results = [] if into is None else into
        session.statement = ""
        with translated():
            async with (
                showing_ad_hoc(self.context, session),
                self.context.users.acting_as(session.user) as link,
                _producer(link) as producer,
            ):
                script = Script(producer)
                for piece in await _for_text(partial(split_within, text, self._limits.characters), text):
                    session.statement = piece.text
                    properties = self._properties(session)
                    statement, sql = await _for_text(partial(self._parse, piece, session, properties), piece.text)
                    try:
                        with audit_statement(session, statement):
                            result = await script.run(Request(self.context, session, link, properties, sql), statement)
                    except SqlError as error:
                        error.position = error.position or statement.position
                        raise
                    if result is not None:
                        config = result["info"].get("config", {}) if result["@type"] == "connector_info" else {}
                        public = Masker({name: value or "" for name, value in config.items()}).masked()
                        results.append(result | {"statementText": masked_statement(sql, public)})
                    await trio.lowlevel.checkpoint()
        return results

    @asynccontextmanager
    async def query(self, session: Session, text: str) -> AsyncIterator[Rows]:
        """Run one SELECT or PRINT during the block."""
        context, properties, session.statement = self.context, self._properties(session), text
        id = f"TRANSIENT_{self._token.upper()}_{next(self._numbers)}"
        with translated():
            known = self._templates.find(text, context.commands.state.catalog)
            if known and known.reader.query.dialect != properties.dialect:
                known = None
            if known and not await context.users.admits_reader(session.user, known.reader.query.source.topic):
                known = None
            prepared: Lookup | tuple[tree.Query | tree.Print, str] | None = known
            if prepared is None:
                async with showing_ad_hoc(context, session):
                    prepared = await self._prepare(session, text, properties)
            if isinstance(prepared, Lookup):
                with context.open_queries.slot("pull"):
                    topics, waits = [prepared.reader.query.source.topic], properties[WAITS_FOR_INPUT]
                    if waits:
                        await wait_for_input(context, topics, properties)
                    check_not_stopped(context, context.supervisor.runs.get(prepared.reader.search.application))
                    rows = Pull(id, prepared.reader, prepared.keys, self._routing, properties).rows
                    rows.doubts.append(await context.truncations.doubt(topics, afresh=waits))
                    yield rows
                return
            statement, sql = prepared
            with context.open_queries.slot("push"):
                async with context.users.acting_as(session.user) as link:
                    async with showing_ad_hoc(context, session):
                        opening = await _reading(Request(context, session, link, properties, sql), statement, id)
                    async with opening as rows:
                        with context.open_queries.listing(rows, session.user, sql):
                            yield rows

    @asynccontextmanager
    async def inserts(self, session: Session, target: str) -> AsyncIterator[Target]:
        """Write rows to a stream or table during the block."""
        with audit("sql", session.caller.name, "InsertStream", name=target[:1000]), translated():
            await self.context.commands.catch_up()
            async with self.context.users.acting_as(session.user) as link, _producer(link) as producer:
                request = Request(self.context, session, link, self._properties(session), "")
                yield await open_target(request, target, producer)

    def close_query(self, session: Session, id: str) -> None:
        """End a push query or a PRINT of this user on this server."""
        if not self.context.open_queries.close(session.user, id):
            raise SqlError(f"You have no open query {id:.200} on this server.")

    async def wait_for(self, number: int) -> None:
        """Until this server has replayed the command with this `commandSequenceNumber`."""
        await self.context.commands.wait_for(number)

    async def wait_for_queries(self) -> None:
        """Until the persistent queries have written the results for what their inputs have now."""
        queries = self.context.commands.state.catalog.queries.values()
        with translated():
            await wait_for_input(self.context, [each.target.topic for each in queries if each.target], self._plain)

    async def terminate_cluster(self, session: Session, topics: Sequence[str] = ()) -> Entity:
        """End all persistent queries, and empty the catalog. `topics` are patterns for those of AS SELECT to delete."""
        with audit("sql", session.caller.name, "TerminateCluster"), translated():
            async with self.context.users.acting_as(session.user) as link:
                request = Request(self.context, session, link, self._plain, "TERMINATE CLUSTER;")
                return await changes.clear(request, topics) | {"statementText": request.sql}

    # Reports

    async def statuses(self, session: Session) -> dict[str, dict[str, str]]:
        """The `status` and `message` of each command that the user may see, by its id."""
        state = self.context.commands.state
        with translated():
            await self.context.commands.catch_up()
            outcomes = dict(state.outcomes)
            async with self.context.users.acting_as(session.user) as link:
                allowed = await link.allowed(AclOperation.DESCRIBE, (t for it in outcomes.values() for t in it.topics))
        return {
            id: {"status": "TERMINATED" if each.application in state.ended else "SUCCESS", "message": each.message}
            for id, each in outcomes.items()
            if allowed.issuperset(each.topics)
        }

    def info(self) -> dict[str, Any]:
        """The fields of `KsqlServerInfo`."""
        return {
            "version": __version__,
            "kafkaClusterId": self.context.own.cluster.view.cluster_id,
            "ksqlServiceId": self.settings.service_id,
            "serverStatus": "DEGRADED" if self.context.commands.state.corruption else "RUNNING",
        }

    async def health(self) -> dict[str, Any]:
        """The response of /healthcheck."""
        return await monitoring.health(self.context)

    async def cluster_status(self, session: Session) -> dict[str, Any]:
        """The response of /clusterStatus."""
        with translated():
            async with self.context.users.acting_as(session.user) as link:
                return await monitoring.cluster_status(Request(self.context, session, link, self._plain, ""))

    async def _open(self, stack: AsyncExitStack) -> None:
        settings, environment = self.settings, self._environment
        stack.enter_context(inexact_results(settings.properties[INEXACT]))
        for name in FUNCTION_LIMITS.keys() & settings.properties.given.keys():
            stack.callback(setattr, LIMITS, FUNCTION_LIMITS[name], getattr(LIMITS, FUNCTION_LIMITS[name]))
            setattr(LIMITS, FUNCTION_LIMITS[name], settings.properties[name])
        prefix, state_dir = f"_barnabas-sql-{settings.service_id}", settings.properties["ksql.streams.state.dir"]
        if not settings.is_server:
            prefix = f"_barnabas-sql-shell-{self._token}_"
            state_dir = stack.enter_context(tempfile.TemporaryDirectory(prefix="barnabas-sql-"))
        cluster = Cluster(
            settings.connections.bootstrap,
            client_id="barnabas-sql",
            network=environment.network,
            rng=environment.rng,
            **settings.connections.security,
        )
        own = Link(None, await stack.enter_async_context(cluster), settings)
        commands, processing_log = CommandLog(settings, cluster, prefix), ProcessingLog(settings, environment, cluster)
        supervisor = Supervisor(settings, environment, own, commands, processing_log, state_dir)
        self._routing = Routing(supervisor)
        self.context = Context(
            settings=settings,
            environment=environment,
            own=own,
            users=Users(settings, environment, own),
            commands=commands,
            supervisor=supervisor,
            truncations=Truncations(own, commands, supervisor),
            processing_log=processing_log,
            open_queries=OpenQueries(settings.properties),
            placement=Placement(own.cluster),
            state_dir=state_dir,
        )
        nursery = await stack.enter_async_context(Background())
        await nursery.start(commands.follow)
        await nursery.start(processing_log.run)
        nursery.start_soon(self.context.truncations.follow)
        if settings.is_server:
            supervisor.address = await open_channel(self.context, self._routing, nursery)
        else:
            stack.push_async_callback(self._remove_queries)
        await (await stack.enter_async_context(Background())).start(supervisor.run)  # the queries stop first
        wants_stream = processing_log.has_topic and settings.properties["ksql.logging.processing.stream.auto.create"]
        if wants_stream and commands.state.next_number == 0 and not commands.state.corruption:
            await self.execute(Session(), processing_log.declaration)
        if self._metrics is not None:
            monitoring.register(self._metrics, self.context, self._routing)

    async def _remove_queries(self) -> None:
        """Without a server, nobody could go on with them."""
        with trio.move_on_after(_LAST_WORDS, shield=True):
            for application in self.context.supervisor.runs:
                await clean_up(self.context.own.admin, application, self.context.state_dir)

    def _properties(self, session: Session) -> Properties:
        return self.settings.properties.overridden(session.properties) if session.properties else self._plain

    def _parse(self, piece: Piece, session: Session, properties: Properties) -> tuple[tree.Statement, str]:
        """Also returns the text with the values of its variables."""
        variables = session.variables if properties["ksql.variable.substitution.enable"] else None
        statement = parse(piece, variables, self._limits)
        has_variables = variables is not None and "${" in piece.text
        return statement, substitute(piece.text, session.variables, self._limits) if has_variables else piece.text

    async def _prepare(
        self, session: Session, text: str, properties: Properties
    ) -> Lookup | tuple[tree.Query | tree.Print, str]:
        """Plans a pull query on a table that the user may read. Returns any other statement with its text."""
        pieces, commands = (
            await _for_text(partial(split_within, text, self._limits.characters), text),
            self.context.commands,
        )
        if len(pieces) != 1:
            raise SqlError(f"A query is one SELECT or PRINT, but the text has {len(pieces)} statements.")
        statement, sql = await _for_text(partial(self._parse, pieces[0], session, properties), text)
        if not isinstance(statement, tree.Query | tree.Print):
            raise SqlError("This is neither SELECT nor PRINT. Send it to /ksql.", statement.position)
        if isinstance(statement, tree.Print):
            return statement, sql
        if not _reads_state(statement, commands.state.catalog):
            await commands.catch_up()
        while _reads_state(statement, catalog := commands.state.catalog):
            if not await self.context.users.admits_reader(session.user, catalog.sources[statement.source.name].topic):
                break
            if catalog is commands.state.catalog:
                return await self._plan_pull(statement, text, session, properties)
        return statement, sql

    async def _plan_pull(self, statement: tree.Query, text: str, session: Session, properties: Properties) -> Lookup:
        """In a thread, because the planner works out the keys, and a function may take seconds."""
        catalog, queries = self.context.commands.state.catalog, dict(self.context.commands.state.queries)
        facts = Facts(properties=planning_properties(properties), sql=text)
        query = await in_thread(partial(plan, statement, catalog, facts))
        assert isinstance(query, PullQuery)
        serving = queries[query.query_id]
        run = self.context.supervisor.runs.get(serving.launch.application)
        topology = run.topology if run is not None and run.query is serving else None
        request = Request(self.context, session, self.context.own, properties, text)
        reader = Reader(query, serving, (topology or changes.topology_of(request, serving.plan)).stores[query.store])
        self._templates.remember(text, catalog, reader)
        return Lookup(reader, query.keys)


async def _for_text(work: Callable[[], T], text: str) -> T:
    return work() if len(text) <= _SHORT_TEXT else await in_thread(work)


def _reads_state(query: tree.Query, catalog: Catalog) -> bool:
    source = catalog.sources.get(query.source.name)
    return query.emit is None and not query.joins and source is not None and source.kind == "TABLE"


async def _reading(request: Request, statement: tree.Query | tree.Print, id: str) -> AbstractAsyncContextManager[Rows]:
    """A query that reads topics."""
    if isinstance(statement, tree.Print):
        return open_print(request, statement, id)
    catalog, names = request.catalog, [source.name for source in statement.sources]
    topics = [catalog.sources[name].topic for name in names if name in catalog.sources]
    await request.link.require(AclOperation.READ, await request.link.allowed(AclOperation.DESCRIBE, topics))
    query = await plan_for(request, statement, catalog, 0)
    if not isinstance(query, PushQuery):
        raise SqlError(f"{statement.source.name} has just become a table. Send the query again.")
    await request.link.require(AclOperation.READ, [source.topic for source in query.plan.sources])
    if query.stops_at_end and request.properties[WAITS_FOR_INPUT]:
        await wait_for_input(request.context, [source.topic for source in query.plan.sources], request.properties)
    return open_push(request, query, id)


def _producer(link: Link) -> RawProducer:
    return RawProducer(link.cluster, delivery_timeout=link.cluster.request_timeout, tracing=False)
