"""The routes and actions of topics."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.console.topics import actions, pages

AREA: Final = Area(
    "topics",
    "Topics",
    pages=[
        Page("/topics", pages.topic_list, AS_USER),
        Page("/topics/{topic:name}", pages.topic_partitions, AS_USER),
        Page("/topics/{topic:name}/groups", pages.topic_groups, AS_USER),
        Page("/topics/{topic:name}/settings", pages.topic_settings, AS_USER),
        Page("/topics/{topic:name}/tiers", pages.topic_tiers, AS_USER),
        Page("/topics/{topic:name}/schema", pages.topic_schema, AS_USER),
        Page("/topics/{topic:name}/permissions", pages.topic_permissions, AS_USER),
    ],
    actions=[actions.CREATE, actions.GROW, actions.TRIM, actions.DELETE],
)
