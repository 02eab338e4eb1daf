"""The pages and actions of groups and queues."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.console.groups import deletion, pages, reset

AREA: Final = Area(
    "groups",
    "Groups",
    pages=[
        Page("/groups", pages.group_list, AS_USER),
        Page("/groups/{group:name}", pages.offsets, AS_USER),
        Page("/groups/{group:name}/members", pages.members, AS_USER),
        Page("/groups/{group:name}/settings", pages.settings, AS_USER),
    ],
    actions=[reset.RESET, deletion.DELETE, deletion.DELETE_OFFSETS, deletion.REMOVE_MEMBER],
)
