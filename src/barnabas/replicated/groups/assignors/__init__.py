"""Server-side assignors (KIP-848): they decide which member of a group gets which partitions. Pure functions.

An assignor takes a `GroupSpec` and returns the partitions of each member. Every partition of a subscribed topic goes to
exactly one member, and that member subscribes to the topic. `ASSIGNORS` has the assignors by the names that
`group.consumer.assignors` and clients use. Only the group coordinator imports them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, TypeAlias

from barnabas.replicated.groups.assignors.range import assign_range
from barnabas.replicated.groups.assignors.spec import Assignment, GroupSpec, MemberSpec
from barnabas.replicated.groups.assignors.uniform import assign_uniform

Assignor: TypeAlias = Callable[[GroupSpec], Assignment]

ASSIGNORS: Final[Mapping[str, Assignor]] = {"uniform": assign_uniform, "range": assign_range}

__all__ = ["ASSIGNORS", "Assignment", "Assignor", "GroupSpec", "MemberSpec"]
