"""The routes of SQL's pages."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import Area, Page
from barnabas.console.sql import editor, queries

AREA: Final = Area(
    "sql",
    "SQL",
    [
        Page("/sql", editor.editor_page),
        Page("/sql/results", editor.results, post=True),
        Page("/sql/queries", queries.query_list),
        Page("/sql/queries/{id:name}", queries.query_page),
    ],
    [editor.RUN, *queries.ACTIONS],
)
