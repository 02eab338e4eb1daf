"""The routes of SQL's pages."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.console.sql import catalog, editor, history, queries

AREA: Final = Area(
    "sql",
    "SQL",
    [
        Page("/sql", editor.editor_page, AS_USER),
        Page("/sql/results", editor.results, AS_USER, post=True),
        Page("/sql/sources", catalog.sources, AS_USER),
        Page("/sql/completions", catalog.completions, AS_USER, post=True),
        Page("/sql/history", history.history, AS_USER, post=True),
        Page("/sql/queries", queries.query_list, AS_USER),
        Page("/sql/queries/{id:name}", queries.query_page, AS_USER),
    ],
    [editor.RUN, *queries.ACTIONS],
)
