"""Compares a wanted user, with its password, ACLs and quotas, with the real one. Pure.

Nobody can read a password back. Declared passwords are stored with an unusual number of iterations, so that one which
another tool has set shows as drift. The caller must know by itself when the declared password has changed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from barnabas.operations.access.acls import without_effect
from barnabas.protocol.acls import Acl, AclPattern

MECHANISM: Final = "SCRAM-SHA-512"
MECHANISMS: Final = ("SCRAM-SHA-256", MECHANISM)
ITERATIONS: Final = 4099


@dataclass(frozen=True, slots=True)
class WantedUser:
    """All that the user is to have, so a name alone removes the user. The name is the principal without `User:`."""

    name: str
    password: str | None = field(default=None, repr=False)
    acls: frozenset[Acl] = frozenset()
    quotas: Mapping[str, float] = field(default_factory=dict)
    password_is_new: bool = False
    mechanisms: Sequence[str] = (MECHANISM,)


@dataclass(frozen=True, slots=True)
class RealUser:
    """`passwords` has the iterations for each mechanism. `acls` is None if the cluster has no authorizer."""

    passwords: Mapping[str, int] = field(default_factory=dict)
    acls: frozenset[Acl] | None = frozenset()
    quotas: Mapping[str, float] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class UserPlan:
    """A quota that is None goes."""

    wanted: WantedUser
    new_acls: Sequence[Acl] = ()
    old_acls: Sequence[Acl] = ()
    quotas: Mapping[str, float | None] = field(default_factory=dict)
    old_mechanisms: Sequence[str] = ()
    password: str | None = field(default=None, repr=False)
    refusals: Sequence[str] = ()

    def changes(self) -> Iterator[str]:
        """A line for each change."""
        yield from (f"add the ACL `{_as_declared(acl)}`" for acl in self.new_acls)
        yield from (f"remove the ACL `{_as_declared(acl)}`" for acl in self.old_acls)
        yield from quota_lines(self.quotas)
        yield from (f"remove the password for {mechanism}" for mechanism in self.old_mechanisms)
        if self.password is not None:
            yield "set the password"


def plan_quotas(wanted: Mapping[str, float], real: Mapping[str, float]) -> dict[str, float | None]:
    return {name: wanted.get(name) for name in sorted({*wanted, *real}) if wanted.get(name) != real.get(name)}


def quota_lines(changes: Mapping[str, float | None]) -> list[str]:
    return [f"remove {name}" if value is None else f"set {name}={value:.15g}" for name, value in changes.items()]


def plan_user(wanted: WantedUser, real: RealUser) -> UserPlan:
    """If an ACL cannot take effect, the plan changes nothing, because that ACL may be meant to deny something."""
    if wanted.acls and real.acls is None:
        return UserPlan(wanted, refusals=["the cluster has no authorizer, so ACLs would have no effect"])
    if refusals := sorted({reason for acl in wanted.acls if (reason := without_effect(acl))}):
        return UserPlan(wanted, refusals=refusals)
    acls = real.acls or frozenset()
    return UserPlan(
        wanted,
        sorted(wanted.acls - acls, key=str),
        sorted(acls - wanted.acls, key=str),
        plan_quotas(wanted.quotas, real.quotas),
        [each for each in sorted(real.passwords) if each != MECHANISM or wanted.password is None],
        wanted.password if wanted.password_is_new or real.passwords.get(MECHANISM) != ITERATIONS else None,
    )


def _as_declared(acl: Acl) -> str:
    """Spells a prefix `shop.*`, as a file does. A name with a star of its own needs its pattern in words."""
    is_prefix = acl.pattern == AclPattern.PREFIXED
    text = str(acl).removesuffix("...") if is_prefix else str(acl)
    if "*" in acl.name and (is_prefix or acl.name != "*"):
        return f"{text} ({acl.pattern.name.lower()})"
    return f"{text}*" if is_prefix else text
