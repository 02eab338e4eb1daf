"""AlterUserScramCredentials: each user's change is made or refused for itself."""

from __future__ import annotations

from typing import Any

from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_user_scram_credentials import AlterUserScramCredentialsRequest as Request
from tests.support.nodes.controller_harness import ControllerHarness


def new(name: str, mechanism: int = 1, iterations: int = 4096) -> Any:
    return Request.ScramCredentialUpsertion(
        name=name, mechanism=mechanism, iterations=iterations, salt=b"salt", salted_password=b"salted"
    )


def gone(name: str, mechanism: int = 1) -> Any:
    return Request.ScramCredentialDeletion(name=name, mechanism=mechanism)


def alter(cluster: ControllerHarness, *changes: Any) -> dict[str, int]:
    request = Request(
        deletions=[each for each in changes if isinstance(each, Request.ScramCredentialDeletion)],
        upsertions=[each for each in changes if isinstance(each, Request.ScramCredentialUpsertion)],
    )
    return {result.user: result.error_code for result in cluster.request(request).results}


def test_users_come_and_go() -> None:
    cluster = ControllerHarness()
    cluster.activate()
    refused = {
        "": ErrorCode.UNACCEPTABLE_CREDENTIAL,
        "few": ErrorCode.UNACCEPTABLE_CREDENTIAL,
        "many": ErrorCode.UNACCEPTABLE_CREDENTIAL,
        "other": ErrorCode.UNSUPPORTED_SASL_MECHANISM,
        "unknown": ErrorCode.RESOURCE_NOT_FOUND,
        "twice": ErrorCode.DUPLICATE_RESOURCE,
    }
    wrong = [new(""), new("few", iterations=4095), new("many", iterations=16385), new("other", 3), gone("unknown")]
    assert alter(cluster, new("a"), new("b", 2), *wrong, new("twice"), new("twice", 2)) == {"a": 0, "b": 0} | refused
    assert set(cluster.image.users.credentials) == {(1, "a"), (2, "b")}
    assert cluster.image.users.of("a")[1].salt == b"salt"

    delta = MetadataDelta(EMPTY_IMAGE)
    for record in cluster.image.records():
        delta.replay(record)
    assert delta.apply(1, 1).users == cluster.image.users

    assert alter(cluster, gone("a"), gone("b")) == {"a": 0, "b": ErrorCode.RESOURCE_NOT_FOUND}
    assert set(cluster.image.users.credentials) == {(2, "b")}


def test_a_restore_creates_users_and_changes_none() -> None:
    def saved(name: str, mechanism: int, size: int) -> Any:
        keys = {"stored_key": b"s" * size, "server_key": b"v" * size}
        return Request.RestoredCredential(name=name, mechanism=mechanism, iterations=4096, salt=b"old", **keys)

    cluster = ControllerHarness()
    cluster.activate()
    alter(cluster, new("same"), new("other"))
    before = dict(cluster.image.users.credentials.items())
    restored = [saved("both", 1, 32), saved("both", 2, 64), saved("same", 1, 32), saved("other", 2, 64)]
    restored += [saved("half", 1, 32), saved("half", 2, 32), saved("twice", 1, 32), saved("twice", 1, 32)]
    refused = dict.fromkeys(("same", "other", "twice"), ErrorCode.DUPLICATE_RESOURCE)
    for _ in range(2):
        results = {each.user: each.error_code for each in cluster.request(Request(restored=restored)).results}
        assert results == {"both": 0, "half": ErrorCode.UNACCEPTABLE_CREDENTIAL} | refused
    users = cluster.image.users
    assert {key: it for key, it in users.credentials.items() if it.name != "both"} == before
    assert [(it.stored_key, it.server_key) for it in users.of("both").values()] == [
        (b"s" * size, b"v" * size) for size in (32, 64)
    ]
    assert "sss" not in repr(restored[0])
