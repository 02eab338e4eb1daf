"""Brings back the users of a point, from the password hashes in its metadata backup."""

from __future__ import annotations

import io
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

import trio

from barnabas.backup.format import Point, PointSummary, metadata_name
from barnabas.backup.store import Lost, Store
from barnabas.client.admin import Admin
from barnabas.metadata.records import UserScramCredentialRecord
from barnabas.metadata.users import UsersImage
from barnabas.operations.metadata_backup.archive import Backup
from barnabas.operations.wording import counted
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
)


@dataclass(frozen=True, slots=True)
class SavedUsers:
    """The users in the metadata backup of point `number`."""

    number: int
    image: UsersImage = field(repr=False)


@dataclass(frozen=True, slots=True)
class UsersPlan:
    """The cluster gets the `credentials`. It lacks the users who are `left_out`, and `remarks` say why."""

    credentials: Sequence[UserScramCredentialRecord] = field(default=(), repr=False)
    left_out: Sequence[str] = ()
    remarks: Sequence[str] = ()
    inexact: Sequence[str] = ()

    @property
    def names(self) -> list[str]:
        return sorted({each.name for each in self.credentials})


async def saved_users(
    store: Store, point: Point, points: Sequence[PointSummary]
) -> tuple[SavedUsers | None, list[str]]:
    """Those of the point, or else of the newest earlier one that has any. Also returns what is corrupt."""
    earlier = (it for it in reversed(points) if it.number < point.number and it.cluster_id == point.cluster_id)
    corrupt: list[str] = []
    for number in (point.number, *(each.number for each in earlier if each.has_metadata)):
        try:
            if (saved := (point if number == point.number else await store.point(number)).metadata) is not None:
                data = await store.checked(metadata_name(number), saved.size, saved.checksum)
                backup = await trio.to_thread.run_sync(Backup.decode, io.BytesIO(data), metadata_name(number))
                return SavedUsers(number, backup.image.users), corrupt
        except Lost as error:
            corrupt.append(f"the users of point {number} are passed over: {error}")
    return None, corrupt


def plan_users(point: Point, saved: SavedUsers | None, present: Collection[str], *, may_add: bool) -> UsersPlan:
    """`present` are the cluster's users, who never change. Nothing tells a missing user from a removed one."""
    credentials = [] if saved is None else [it for it in saved.image.credentials.values() if it.name not in present]
    names, remarks, inexact = {each.name for each in credentials}, list[str](), list[str]()
    unknown: set[str] = set()
    if saved is None or saved.number != point.number:
        unknown = _named_users(point).difference(present, names)
    if unknown:
        remarks.append(
            f"the backup has no passwords for these users of its ACLs and quotas: {_all_of(unknown)}. "
            "Use `barnabas user set` for those who log in with one"
        )
    if not may_add:
        if names:
            remarks.append(
                "these users are left out, because this cluster is in use, and somebody may have removed them: "
                f"{_all_of(names)}. --with-users adds them"
            )
        return UsersPlan(left_out=sorted(names | unknown), remarks=remarks)
    if saved is not None and names and saved.number != point.number:
        inexact.append(f"the users and their passwords are those of point {saved.number}")
    if saved is not None and saved.image.tokens:
        remarks.append(f"a restore does not bring back the {counted(len(saved.image.tokens), 'delegation token')}")
    return UsersPlan(credentials, sorted(unknown), remarks, inexact)


async def restore_users(admin: Admin, plan: UsersPlan) -> dict[str, str]:
    """Returns the users that the cluster has not taken, each with the reason. Raises ClientError."""
    if not plan.credentials:
        return {}
    new = AlterUserScramCredentialsRequest
    restored = [
        new.RestoredCredential(
            name=it.name,
            mechanism=it.mechanism,
            iterations=it.iterations,
            salt=it.salt,
            stored_key=it.stored_key,
            server_key=it.server_key,
        )
        for it in plan.credentials
    ]
    response = await admin.cluster.ask(new(restored=restored), AlterUserScramCredentialsResponse)
    reasons = dict.fromkeys(plan.names, "this cluster's controllers are too old to take a saved password")
    for result in response.results:
        if result.error_code:
            reasons[result.user] = result.error_message or ErrorCode.of(result.error_code).name
        else:
            reasons.pop(result.user, None)
    return reasons


def _named_users(point: Point) -> set[str]:
    of_acls = (acl.principal.removeprefix("User:") for acl in point.acls if acl.principal.startswith("User:"))
    return {*of_acls, *(each.user for each in point.quotas if each.user)} - {"*", "ANONYMOUS"}


def _all_of(names: Collection[str]) -> str:
    return ", ".join(sorted(names))
