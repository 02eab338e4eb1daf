"""The pages and actions of groups and queues."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import Area, Page
from barnabas.console.groups import deletion, pages, reset

AREA: Final = Area(
    "groups",
    "Groups",
    pages=[
        Page("/groups", pages.group_list),
        Page("/groups/{group:name}", pages.offsets),
        Page("/groups/{group:name}/members", pages.members),
        Page("/groups/{group:name}/settings", pages.settings),
    ],
    actions=[reset.RESET, deletion.DELETE, deletion.DELETE_OFFSETS, deletion.REMOVE_MEMBER],
)
