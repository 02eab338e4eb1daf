"""The statements that a session has run, and the text in its editor."""

from __future__ import annotations

import re
import time
from typing import Final

from starlette.responses import Response

from barnabas.console.frame import Visit
from barnabas.console.frame.kept import Kept
from barnabas.service.masking import is_secret_name, may_have_secret

_MAX_SHOWN: Final = 50
_TAKES_SECRETS: Final = re.compile(r"\b(?:CONNECTOR|DEFINE)\b", re.IGNORECASE)
"""A connector's password or a variable can have any name."""


class _History(Kept[int]):
    """When each statement last ran."""


class _Texts(Kept[str]):
    pass


def is_sensitive(text: str) -> bool:
    return bool(_TAKES_SECRETS.search(text)) or may_have_secret(text) or any(map(is_secret_name, text.split("'")))


def remember(visit: Visit, statements: str) -> None:
    if not is_sensitive(statements):
        visit.shared(_History).put(visit, statements.strip(), int(time.time() * 1000), len(statements))


def keep_draft(visit: Visit, text: str) -> None:
    visit.shared(_Texts).put(visit, "", "" if is_sensitive(text) else text, len(text))


def draft_of(visit: Visit) -> str:
    return visit.shared(_Texts).of(visit).get("", "")


async def history(visit: Visit) -> Response:
    """A part of the editor's page. POST clears it."""
    kept = visit.shared(_History)
    if visit.request.method == "POST":
        kept.forget(visit)
    return visit.render("sql/history.html", entries=list(reversed(kept.of(visit).items()))[:_MAX_SHOWN])
