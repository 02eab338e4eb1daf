"""The routes and actions of topics."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import Area, Page
from barnabas.console.topics import actions, pages

AREA: Final = Area(
    "topics",
    "Topics",
    pages=[
        Page("/topics", pages.topic_list),
        Page("/topics/{topic:name}", pages.topic_partitions),
        Page("/topics/{topic:name}/groups", pages.topic_groups),
        Page("/topics/{topic:name}/settings", pages.topic_settings),
        Page("/topics/{topic:name}/tiers", pages.topic_tiers),
        Page("/topics/{topic:name}/schema", pages.topic_schema),
        Page("/topics/{topic:name}/permissions", pages.topic_permissions),
    ],
    actions=[actions.CREATE, actions.GROW, actions.TRIM, actions.DELETE],
)
