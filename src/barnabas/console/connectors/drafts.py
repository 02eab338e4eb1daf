"""A connector's settings while the user edits them. Pages carry only a draft's key, and so none of its secrets."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from starlette.responses import JSONResponse, Response

from barnabas.connect.client import ConnectClient
from barnabas.console.connectors.pasted import read_pasted
from barnabas.console.connectors.worker import all_definitions, masker_of, worker_of
from barnabas.console.frame import Form, Problem, Visit, explain
from barnabas.console.frame.kept import Kept
from barnabas.console.frame.problems import EXPECTED
from barnabas.service.masking import Masker
from barnabas.service.web.sessions import new_token

_MAX_CHARACTERS: Final = 200_000
_MAX_SETTINGS: Final = 500


@dataclass(frozen=True, slots=True, repr=False)
class Draft:
    config: dict[str, str]
    stored: dict[str, str]
    """Empty for a new connector."""
    definitions: Sequence[Any]
    initial_state: str = "RUNNING"
    notes: Sequence[str] = ()
    secret: frozenset[str] = frozenset()
    """A setting stays secret when the class that declared it is replaced."""

    @property
    def masker(self) -> Masker:
        return masker_of(self.definitions, self.config, self.secret)

    def scrubbed(self, text: str) -> str:
        return masker_of(self.definitions, self.stored, self.secret).scrubbed(self.masker.scrubbed(text))


class _Drafts(Kept[Draft]):
    pass


def keep(visit: Visit, draft: Draft) -> str:
    """Each step gets a new key, so the browser's Back finds the draft that its page showed."""
    key = new_token()
    visit.shared(_Drafts).put(visit, key, draft, len(str((draft.config, draft.stored, draft.definitions))))
    return key


def draft_of(visit: Visit, form: Form) -> Draft:
    if (draft := visit.shared(_Drafts).of(visit).get(form.raw("draft"))) is None:
        raise Problem("This form is too old, or belongs to another session.", 409, "Begin again in the list.")
    return draft


async def worker_for_edits(visit: Visit) -> ConnectClient:
    if visit.read_only:
        raise Problem("This console is read-only.", 403, "Use `barnabas connector create`.")
    if visit.console.settings.withholds:
        advice = "A connector could copy them elsewhere. Use `barnabas connector create`."
        raise Problem("This console hides some records, so it configures no connectors.", 403, advice)
    return await worker_of(visit)


async def paste(visit: Visit) -> Response:
    """No response repeats the text. The page's script gets JSON, so that the text stays in its input after a
    mistake.
    """
    is_script = visit.form.flag("script")
    try:
        url = visit.action_url("connector-create", draft=keep(visit, await _pasted(visit)))
    except EXPECTED as error:
        if not is_script:
            raise
        return Response(json.dumps({"problem": explain(error).text}), media_type="application/json")
    return JSONResponse({"url": url}) if is_script else visit.redirect(url)


async def _pasted(visit: Visit) -> Draft:
    worker, text = await worker_for_edits(visit), visit.form.raw("json")
    try:
        found = read_pasted(text) if len(text) <= _MAX_CHARACTERS else None
    except json.JSONDecodeError as error:
        raise Problem(f"Line {error.lineno}, column {error.colno}: {error.msg}.") from None
    if found is None or len(found.config) > _MAX_SETTINGS:
        raise Problem("This is too much for a form. Use `barnabas connector create --file`.", 413)
    await worker.definitions(found.config["connector.class"])  # the form cannot mend an unknown class
    definitions = await all_definitions(worker, found.config)
    return Draft(found.config, {}, definitions, found.initial_state or "RUNNING", list(found.warnings))
