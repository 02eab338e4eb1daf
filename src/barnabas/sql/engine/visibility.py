"""Plans a statement for a user. An error tells only of the streams, tables and queries that the user may see."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from barnabas.protocol.acls import AclOperation
from barnabas.service.access.brokers import granted_to
from barnabas.service.access.owners import ADMINISTER
from barnabas.sql.catalog import Catalog, Change, QueryPlan
from barnabas.sql.engine.commands.state import needs_of
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import find_facts
from barnabas.sql.engine.refusals import forbidden
from barnabas.sql.engine.users import Link
from barnabas.sql.errors import SqlError, did_you_mean
from barnabas.sql.execution.guesses import check_comparisons
from barnabas.sql.formats.guessed import shadowed
from barnabas.sql.language import statements as tree
from barnabas.sql.language.tokens import scan, unquoted
from barnabas.sql.planning import Facts, NewRow, PullQuery, PushQuery, needs, plan
from barnabas.sql.types import StructType


async def visible_plans(link: Link, plans: Iterable[QueryPlan]) -> dict[str, QueryPlan]:
    """Those that the user could have started, by their ids. An administrator sees all."""
    found = {each.id: each for each in plans}
    if link.user is None:
        return found
    granted = await granted_to(link.cluster, {ADMINISTER}.union(*map(needs_of, found.values())))
    return {id: each for id, each in found.items() if ADMINISTER in granted or needs_of(each) <= granted}


async def is_administrator(link: Link) -> bool:
    return link.user is None or bool(await granted_to(link.cluster, [ADMINISTER]))


async def controlled_plans(request: Request, plans: Iterable[QueryPlan]) -> dict[str, QueryPlan]:
    """Those that the user may change: as their owner, or as an administrator."""
    link, running = request.link, dict(request.context.commands.state.queries)
    visible = await visible_plans(link, plans)
    if link.user is None or await is_administrator(link):
        return visible
    owned = {id for id, it in running.items() if it.launch.owner and it.launch.owner.name == link.user.name}
    return {id: each for id, each in visible.items() if id in owned}


async def visible_part(link: Link, catalog: Catalog) -> Catalog:
    if link.user is None:
        return catalog
    topics = [source.topic for source in catalog.sources.values()]
    allowed = await link.allowed(AclOperation.DESCRIBE, topics)
    return Catalog(
        {name: source for name, source in catalog.sources.items() if source.topic in allowed},
        catalog.types,
        await visible_plans(link, catalog.queries.values()),
    )


async def plan_for(
    request: Request, statement: tree.Statement, catalog: Catalog, number: int
) -> Change | NewRow | PushQuery | PullQuery:
    """Raises SqlError, Refused and ClientError. The caller authorises what the plan does."""
    if isinstance(statement, tree.Terminate) and statement.query_id is None:
        seen = await visible_part(request.link, catalog)
        catalog = Catalog(seen.sources, seen.types, await controlled_plans(request, seen.queries.values()))
    if await _sees_all_named(request.link, statement, catalog):
        try:
            return await _plan(request, statement, catalog, number)
        except SqlError:
            if (visible := await visible_part(request.link, catalog)) == catalog:
                raise
    else:
        visible = await visible_part(request.link, catalog)
    planned = await _plan(request, statement, visible, number)
    if isinstance(planned, PushQuery) or (isinstance(planned, Change) and planned.is_warning):
        return planned  # it changes nothing in the catalog
    raise forbidden("The statement conflicts with a stream, a table or a query that you may not see.")


async def _sees_all_named(link: Link, statement: tree.Statement, catalog: Catalog) -> bool:
    if isinstance(statement, tree.Terminate) and (query := catalog.queries.get((statement.query_id or "").upper())):
        return bool(await visible_plans(link, [query]))
    topics = {catalog.sources[name].topic for name in _sources_in(statement) if name in catalog.sources}
    return topics == await link.allowed(AclOperation.DESCRIBE, topics)


def _sources_in(statement: tree.Statement) -> list[str]:
    match statement:
        case tree.Query():
            return [source.name for source in statement.sources]
        case tree.CreateAsSelect():
            return [statement.name, *_sources_in(statement.query)]
        case tree.InsertInto():
            return [statement.target, *_sources_in(statement.query)]
        case tree.CreateSource() | tree.AlterSource() | tree.DropSource():
            return [statement.name]
        case _:
            return []


async def _plan(
    request: Request, statement: tree.Statement, catalog: Catalog, number: int
) -> Change | NewRow | PushQuery | PullQuery:
    """The planner cannot suggest a topic, because it knows only those that the statement names."""
    facts = await find_facts(request, statement, catalog, number)
    _check_spellings(request.sql, facts)
    try:
        planned = plan(statement, catalog, facts)
    except SqlError as error:
        if missing := _missing_topic(error, statement, catalog, facts):
            names = [topic.name for topic in await request.link.admin.list_topics()]
            if not isinstance(statement, tree.CreateSource):
                names = [name if name.isidentifier() else f"`{name}`" for name in names]
            error.message += did_you_mean(missing, names)
        error.message = " ".join([error.message, *_doubts_about(request.sql, error.message, facts)])
        raise
    query = planned.plan if isinstance(planned, PushQuery) else planned.query if isinstance(planned, Change) else None
    if query is not None:
        check_comparisons(query)
    return planned


def _check_spellings(sql: str, facts: Facts) -> None:
    """Raises SqlError for the name of a guessed field that would read another field."""
    for sample in facts.samples.values():
        names = set(shadowed(StructType(sample.value_columns))) if sample.is_guessed else ()
        if names and (name := next((word.text for word in scan(sql) if word.text in names), None)):
            upper = name.upper()
            raise SqlError(f"The topic {sample.topic} has the fields {name} and {upper}. Write `{name}` or {upper}.")


def _doubts_about(sql: str, refusal: str, facts: Facts) -> Iterator[str]:
    """A guess may be why a statement is refused: a field has become text, or a schema has given no columns."""
    names = {(unquoted(word.text) if word.kind == "QUOTED_NAME" else word.text).upper() for word in scan(sql)}
    for sample in facts.samples.values():
        yield from (text for path, text in sample.doubts if path[-1].upper() in names or not sample.is_guessed)
        if sample.is_guessed and refusal.endswith("which does not exist."):
            if [(it.name, it.type.kind) for it in sample.value_columns] == [("ROWVAL", "MAP")]:
                yield f"The values of {sample.topic} are read as a map. Write ROWVAL['name'], or declare a stream."
            else:
                yield f"The columns of {sample.topic} come from a sample. For a rare field, declare a stream."


def _missing_topic(error: SqlError, statement: tree.Statement, catalog: Catalog, facts: Facts) -> str | None:
    if not error.message.startswith(("There is no topic", "The stream or table")) or "Did you mean" in error.message:
        return None
    wanted = needs(statement, catalog, facts.properties)
    names = wanted.topics if isinstance(statement, tree.CreateSource) else wanted.samples
    return next((name for name in names if name not in facts.samples), None)
