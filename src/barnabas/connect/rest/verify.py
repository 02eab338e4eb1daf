"""`POST /connectors/NAME/verify`. The response is a stream of events, and the work ends if the caller leaves."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from barnabas.connect.api.tables import TableState, TableSummary
from barnabas.connect.herder.config_records import Config
from barnabas.connect.herder.decisions import existing
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.refusals import BadRequest, Forbidden, NotFound
from barnabas.connect.rest.calls import Call, Handler, RestResponse
from barnabas.connect.runtime.verify.comparison import Progress, Verdict
from barnabas.runtime.logging import get_logger
from barnabas.service.access.permissions import AccessError
from barnabas.service.web.events import EventStream, SendEvent

_log: Final = get_logger(__name__)


class _Request(Struct, forbid_unknown_fields=True):
    tables: list[str] = []
    sources: list[str] = []
    max_keys: Annotated[int, Meta(ge=0, le=10_000)] = 10


async def verify(call: Call) -> RestResponse:
    herder, sink = call.herder, await _owned(call, call.name)
    try:
        request = msgspec.convert(await call.body(), _Request)
    except msgspec.ValidationError as error:
        raise BadRequest(f"The request's body is not valid: {error}") from None
    sources = {name: await _owned(call, name) for name in request.sources}
    for name in _feeders(herder, call.name):
        try:
            sources[name] = await _owned(call, name)
        except (AccessError, NotFound):  # their texts would name a connector that the caller may not see
            raise Forbidden(
                f"Only an administrator may verify {call.name}, since its source has another owner."
            ) from None

    def scrubbed(text: str) -> str:
        for config in (sink, *sources.values()):
            text = herder.worker.scrubbed(text, config)
        return text

    try:
        only_sources = [each for each in sources.values() if herder.worker.kind(each) == "source"]
        verification = await herder.worker.verification(sink, only_sources)
    except ValueError as error:
        raise BadRequest(scrubbed(str(error))) from None
    if unfit := set(request.sources).difference(verification.sources):
        raise BadRequest(f"{min(unfit)} does not capture the changes of a database")

    async def work(send: SendEvent) -> None:
        async def tell(progress: Progress) -> None:
            await send(msgspec.json.encode({"progress": progress}).decode())

        names, last = [call.name, *verification.sources], dict[str, object]()
        before = list(_troubles(herder, names))
        try:
            verdicts = await herder.verify(call.name, verification, request.tables, request.max_keys, tell)
        except Exception as error:  # noqa: BLE001 - the response shows it
            last["error"] = scrubbed(str(error) or type(error).__name__)
            _log.warning("a comparison has failed", connector=call.name, reason=last["error"])
        else:
            troubles = [*before, *_troubles(herder, names)]
            for each in verdicts:
                _doubt(each, herder, call.name, troubles)
                each.reason = scrubbed(each.reason)
            last["tables"] = verdicts
        await send(msgspec.json.encode(last).decode())

    return RestResponse(200, EventStream(work))


async def _owned(call: Call, name: str) -> Config:
    """A comparison uses the connector's own logins, so it is for those who may change the connector."""
    await call.herder.state()
    rights = await call.herder.authorised(name, call.caller)
    connector = existing(call.herder.known_state, name)
    rights.require_ownership(name, connector)
    return connector.config


def _feeders(herder: Herder, sink: str) -> list[str]:
    topics, connectors = set(herder.topics_of(sink)), herder.known_state.connectors
    topics.update(map(str.strip, connectors[sink].config.get("topics", "").split(",")))
    sources = (name for name, each in connectors.items() if herder.worker.kind(each.config) == "source")
    return [name for name in sources if not topics.isdisjoint(herder.topics_of(name))]


def _troubles(herder: Herder, names: list[str]) -> Iterator[tuple[str, str, TableState]]:
    for name in (each for each in names if each in herder.known_state.connectors):
        for status in filter(None, map(herder.status_of, herder.known_state.jobs_of(name))):
            if isinstance(status.tables, TableSummary):
                yield from ((name, table, state) for table, state in status.tables.tables.items())


def _doubt(verdict: Verdict, herder: Herder, sink: str, troubles: list[tuple[str, str, TableState]]) -> None:
    """A repair that is under way is lag too. And rows that the sink does not take are no longer in flight."""
    own = {(sink, verdict.copy), *((each.connector, each.table) for each in verdict.sources)}
    own |= {(sink, topic) for topic in herder.topics_of(sink)}  # for a table that the sink cannot name yet
    states = {state.state for connector, table, state in troubles if (connector, table) in own}
    if verdict.state == "different" and "copying" in states:
        verdict.give_up("it is being copied; try again when its state is in sync")
    elif verdict.state == "equal" and verdict.in_flight and ("waiting" in states or not herder.claims.is_running(sink)):
        verdict.give_up(f"{verdict.in_flight} rows wait for {sink}, which does not take them; see its status")


ROUTES: Final[Mapping[str, Mapping[str, Handler]]] = {"/connectors/{name}/verify": {"POST": verify}}
