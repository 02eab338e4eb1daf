"""The streams and tables beside the editor, and its completions."""

from __future__ import annotations

from itertools import islice
from typing import Final

from starlette.responses import JSONResponse, Response

from barnabas.client.admin import Admin
from barnabas.console.frame import Problem, Visit
from barnabas.console.frame.recent import recently
from barnabas.console.sql.editor import MAX_CHARACTERS
from barnabas.console.sql.history import keep_draft
from barnabas.console.sql.server import check_records, server_of
from barnabas.sql.client import Entity
from barnabas.sql.completion import DESCRIBE_SOURCES, Vocabulary
from barnabas.sql.language.printing import quote
from barnabas.sql.language.tokens import scan
from barnabas.sql.reports import type_text

_SECONDS: Final = 30.0
_MAX_SOURCES: Final = 100
_MAX_CHOICES: Final = 50


async def sources(visit: Visit) -> Response:
    """A part of the editor's page, which thus does not wait for the server."""

    async def ask(_: Admin) -> list[Entity]:
        entities = await (await server_of(visit)).execute(DESCRIBE_SOURCES)
        described = [each for entity in entities for each in entity["sourceDescriptions"]]
        return sorted(described, key=lambda it: (it["name"] == "KSQL_PROCESSING_LOG", it["name"]))

    check_records(visit)
    found, wanted = await recently(visit, "sql sources", ask), visit.query.text("q").casefold()
    if isinstance(found, Problem):
        return visit.render("sql/sources.html", problem=found)
    found = [each for each in found if any(wanted in it["name"].casefold() for it in (each, *each["fields"]))]
    return visit.render(
        "sql/sources.html",
        problem=None,
        sources=found[:_MAX_SOURCES],
        total=len(found),
        quote=quote,
        type_text=type_text,
    )


async def completions(visit: Visit) -> Response:
    """The editor sends the text on both sides of its cursor after each change, so this also keeps the draft."""

    async def ask(_: Admin) -> Vocabulary:
        vocabulary = Vocabulary()
        await vocabulary.refresh(await server_of(visit))
        return vocabulary

    check_records(visit)
    before, after = visit.form.raw("before"), visit.form.raw("after")
    nothing = JSONResponse({"begun": "", "choices": []})
    if visit.request.method != "POST" or len(before + after) > MAX_CHARACTERS:
        return nothing
    keep_draft(visit, before + after)
    *_, last = scan(f"{before}x")
    if last.kind != "NAME" and not (last.text[0] == "`" and last.text[1:].isidentifier()):
        return nothing
    found = await recently(visit, "sql vocabulary", ask, seconds=_SECONDS)
    known = Vocabulary() if isinstance(found, Problem) else found  # the list of sources shows the problem
    begun, choices = known.complete(before, after)
    return JSONResponse({"begun": begun, "choices": list(islice(choices.items(), _MAX_CHOICES))})
