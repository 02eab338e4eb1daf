"""The list of queues, which has an entry of its own in the navigation. One queue has the pages of a group."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.console.groups.pages import queue_list

AREA: Final = Area("queues", "Queues", pages=[Page("/queues", queue_list, AS_USER)])
