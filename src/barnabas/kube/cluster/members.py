"""Which nodes a cluster has, and which of them are joining or leaving. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, count
from typing import Final, Literal, TypeAlias

from msgspec import Struct
from msgspec.structs import replace

Roles: TypeAlias = frozenset[str]
BROKER: Final = "broker"
CONTROLLER: Final = "controller"


class Member(Struct, frozen=True):
    """A node. It gains a role at once. It loses one in stages: out of `wanted`, from `roles` to `retired`, and gone."""

    id: int
    pool: str
    wanted: Roles
    roles: Roles
    """The roles that its pod runs with."""
    retired: Roles = frozenset()
    """Roles for which the cluster may still have it registered."""
    share: Literal["closed", "due", "moving", "done"] = "done"
    """How far it has got its partitions. A `closed` broker may be cordoned, as may a new one with a former one's id."""

    def sheds(self, role: str) -> bool:
        return role in self.roles - self.wanted


@dataclass(frozen=True, slots=True)
class Demand:
    """What a pool asks for, and the ids that it would rather add or remove first."""

    replicas: int
    roles: Roles
    add_first: Sequence[int] = ()
    remove_first: Sequence[int] = ()


def assign(members: Sequence[Member], pools: Mapping[str, Demand], *, has_data: bool) -> list[Member]:
    """The members that these pools need. A pool that grows first takes back the nodes that were leaving it."""
    found = {each.id: _wanting(each, frozenset()) for each in members}
    reserved = {node for pool in pools.values() for node in pool.add_first}
    for name, pool in sorted(pools.items()):
        rank = {node: len(pool.remove_first) - place for place, node in enumerate(pool.remove_first)}
        own = [each for each in members if each.pool == name]
        own.sort(key=lambda each: (not each.wanted, rank.get(each.id, 0), each.id))
        for each in own[: pool.replicas]:
            found[each.id] = _wanting(each, pool.roles)
        ids = chain(pool.add_first, (node for node in count() if node not in reserved))
        for _ in range(pool.replicas - len(own)):
            node = next(node for node in ids if node not in found)
            found[node] = Member(node, name, pool.roles, pool.roles, share="closed" if has_data else "done")
    return [found[node] for node in sorted(found)]


def _wanting(member: Member, wanted: Roles) -> Member:
    share = "closed" if BROKER in wanted ^ member.wanted else member.share
    return replace(member, wanted=wanted, roles=member.roles | wanted, retired=member.retired - wanted, share=share)
