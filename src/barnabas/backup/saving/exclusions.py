"""Warns of a pattern that excludes nothing. If it is misspelt, the backup has what should have stayed out."""

from __future__ import annotations

import re
from collections.abc import Sequence

from barnabas.client.admin import Admin
from barnabas.operations.events import Notice, Report


async def name_idle_patterns(admin: Admin, patterns: Sequence[str], report: Report) -> None:
    """A pattern for all other topics, such as `(?!orders).*`, names none, and may well match none."""
    if naming := [each for each in patterns if not re.fullmatch(each, "")]:
        topics = [topic.name for topic in await admin.list_topics()]
        for each in naming:
            if not any(map(re.compile(each).fullmatch, topics)):
                report(Notice(f"{each!r} excludes nothing: it matches the whole name of no topic that this user sees"))
