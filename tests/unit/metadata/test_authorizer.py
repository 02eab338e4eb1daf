"""Who may do what. A naive twin reads the rules from the first ACL to the last."""

from __future__ import annotations

import sys
from collections.abc import Callable
from itertools import count
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.metadata.acls import AclsImage
from barnabas.metadata.authorizer import Authorizer, is_from
from barnabas.metadata.records import MetadataRecordError, RemoveAccessControlEntryRecord
from barnabas.protocol.acls import Acl, AclFilter, AclOperation, AclPattern, AclPermission, AclResource

READ, WRITE, DESCRIBE, ALL = AclOperation.READ, AclOperation.WRITE, AclOperation.DESCRIBE, AclOperation.ALL
TOPIC, GROUP = AclResource.TOPIC, AclResource.GROUP
DENY, PREFIXED = AclPermission.DENY, AclPattern.PREFIXED
NAMES = ["a", "ab", "abc", "b", "*"]
OPERATIONS = [READ, WRITE, DESCRIBE, AclOperation.ALTER_CONFIGS, AclOperation.DESCRIBE_CONFIGS]
ACLS = st.lists(
    st.builds(
        Acl,
        resource=st.sampled_from([TOPIC, GROUP]),
        name=st.sampled_from(NAMES),
        principal=st.sampled_from(["User:x", "User:y", "User:*"]),
        operation=st.sampled_from([*OPERATIONS, ALL]),
        permission=st.sampled_from([AclPermission.ALLOW, DENY]),
        pattern=st.sampled_from([AclPattern.LITERAL, PREFIXED]),
        host=st.sampled_from(["*", "10.0.0.1", "10.0.0.0/8"]),
    ),
    unique=True,
    max_size=8,
)


def image_of(*acls: Acl) -> AclsImage:
    return AclsImage.of(acls)


def naive(acls: list[Acl], host: str, operation: AclOperation, name: str, *, otherwise: bool) -> bool:
    """What the user x may do to a topic."""
    implied = {
        DESCRIBE: {READ, WRITE, AclOperation.DELETE, AclOperation.ALTER},
        AclOperation.DESCRIBE_CONFIGS: {AclOperation.ALTER_CONFIGS},
    }
    covering = [acl for acl in acls if acl.resource == TOPIC and acl.covers(name)]
    mine = [acl for acl in covering if acl.principal != "User:y" and (acl.host != "10.0.0.1" or host == "10.0.0.1")]
    exactly = [acl.permission for acl in mine if acl.operation in (operation, ALL)]
    if DENY in exactly:
        return False
    if exactly or any(a.permission != DENY and a.operation in implied.get(operation, ()) for a in mine):
        return True
    return otherwise and not covering


@given(
    ACLS, st.sampled_from(["10.0.0.1", "10.0.0.2"]), st.sampled_from(OPERATIONS), st.sampled_from(NAMES), st.booleans()
)
def test_decisions(acls: list[Acl], host: str, operation: AclOperation, name: str, otherwise: bool) -> None:
    authorizer = Authorizer(frozenset({"User:admin"}), allow_without_acl=otherwise)
    decision = authorizer.decide(image_of(*acls), "User:x", host, operation, TOPIC, name)
    assert decision.allowed == naive(acls, host, operation, name, otherwise=otherwise)
    if decision.acl is not None:
        assert decision.acl in acls
        assert (decision.acl.permission != DENY) == decision.allowed
    assert authorizer.decide(image_of(*acls), "User:admin", host, operation, TOPIC, name).allowed


@given(ACLS, st.booleans())
def test_whether_any_topic_can_be_written(acls: list[Acl], otherwise: bool) -> None:
    """There are few patterns, so a name below each of them, and one of its own, stand for all topics."""
    authorizer, image = Authorizer(allow_without_acl=otherwise), image_of(*acls)
    found = authorizer.allows_any(image, "User:x", "10.0.0.1", WRITE, TOPIC)
    names = [*NAMES[:-1], *(f"{name}!" for name in NAMES), "!"]
    exactly = [authorizer.decide(image, "User:x", "10.0.0.1", WRITE, TOPIC, name).allowed for name in names]
    # Several denials may together cover what one ACL allows. As in Apache Kafka, only single ones are looked at.
    assert found or not any(exactly) or otherwise
    assert not found or any(exactly) or any(acl.permission == DENY for acl in acls)


@pytest.mark.parametrize(
    ("acls", "expected"),
    [
        ((), False),
        ((Acl(TOPIC, "a", "User:x", WRITE),), True),
        ((Acl(TOPIC, "a", "User:x", READ),), False),
        ((Acl(TOPIC, "a", "User:x", ALL), Acl(TOPIC, "*", "User:x", WRITE, DENY)), False),
        ((Acl(TOPIC, "ab", "User:x", ALL), Acl(TOPIC, "a", "User:x", WRITE, DENY, PREFIXED)), False),
        ((Acl(TOPIC, "a", "User:x", ALL), Acl(TOPIC, "a", "User:x", WRITE, DENY)), False),
        ((Acl(TOPIC, "a", "User:x", ALL, pattern=PREFIXED), Acl(TOPIC, "a", "User:x", WRITE, DENY)), True),
        ((Acl(TOPIC, "*", "User:x", WRITE), Acl(TOPIC, "a", "User:x", WRITE, DENY)), True),
    ],
)
def test_writing_to_any_topic(acls: tuple[Acl, ...], expected: bool) -> None:
    assert Authorizer().allows_any(image_of(*acls), "User:x", "h", WRITE, TOPIC) == expected


def lines_run(work: Callable[[], object]) -> int:
    lines, before = count(), sys.gettrace()

    def trace(*_: object) -> Any:
        next(lines)
        return trace

    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(before)
    return next(lines)


@pytest.mark.parametrize(
    "other",
    [
        lambda number: Acl(TOPIC, f"topic{number}", f"User:team{number // 10}", READ),
        lambda number: Acl(TOPIC, "orders", f"User:team{number}", READ),
        lambda number: Acl(TOPIC, "*", f"User:team{number}", READ),
        lambda number: Acl(TOPIC, f"topic{number}", "User:x", READ),
    ],
    ids=["other users and topics", "the same topic", "every topic", "the same user"],
)
def test_more_acls_make_no_more_work(other: Callable[[int], Acl]) -> None:
    def work(others: int) -> int:
        image = image_of(Acl(TOPIC, "orders", "User:x", READ), *map(other, range(others)))
        asked = (image, "User:x", "h")
        return lines_run(
            lambda: (
                Authorizer().allows_any(*asked, READ, TOPIC),
                Authorizer().allows_any(*asked, WRITE, TOPIC),
                Authorizer().decide(*asked, READ, TOPIC, "orders"),
            )
        )

    assert 0 < work(2000) < 2 * work(1)


@pytest.mark.parametrize(
    ("pattern", "host", "expected"),
    [
        ("*", "anything", True),
        ("node", "node", True),
        ("10.0.0.0/8", "10.1.2.3", True),
        ("10.0.0.0/8", "11.1.2.3", False),
        ("10.0.0.0/8", "node", False),
        ("::1", "0:0:0:0:0:0:0:1", True),
        ("fd00::/8", "fd00::2", True),
        ("fd00::/8", "10.0.0.1", False),
    ],
)
def test_hosts(pattern: str, host: str, expected: bool) -> None:
    assert is_from(pattern, host) == expected


@given(ACLS, st.data())
def test_acls_come_and_go(acls: list[Acl], data: st.DataObject) -> None:
    image = image_of(*acls)
    assert len(image) == len(acls)
    gone = data.draw(st.sets(st.sampled_from(sorted(image.by_id)))) if acls else set()
    for acl_id in gone:
        image = image.changed_by(RemoveAccessControlEntryRecord(id=acl_id))
    left = [acl for number, acl in enumerate(acls) if number.to_bytes(16, "big") not in gone]
    assert sorted(image, key=str) == sorted(left, key=str)
    assert all((acl in image) == (acl in left) for acl in acls)
    assert image == image_of() or image.by_id
    for name in NAMES[:-1]:
        assert {*image.covering(TOPIC, name)} == {a for a in left if a.resource == TOPIC and a.covers(name)}


def test_an_unknown_acl_cannot_go() -> None:
    with pytest.raises(MetadataRecordError, match="no ACL has the id"):
        AclsImage().changed_by(RemoveAccessControlEntryRecord(id=b"?"))


def test_filters() -> None:
    prefixed = Acl(TOPIC, "or", "User:x", READ, pattern=PREFIXED)
    everything = Acl(TOPIC, "*", "User:y", READ, DENY, host="10.0.0.1")
    literal = Acl(GROUP, "orders", "User:x", READ)
    acls = [prefixed, everything, literal]

    def found(**wanted: object) -> list[Acl]:
        return [acl for acl in acls if AclFilter(**wanted).finds(acl)]  # type: ignore[arg-type]

    assert found() == acls
    assert found(name="orders") == [literal]
    assert found(name="orders", pattern=AclPattern.MATCH) == acls
    assert found(name="or", pattern=PREFIXED) == [prefixed]
    assert found(resource=TOPIC, permission=DENY, host="10.0.0.1", operation=READ) == [everything]
    assert found(principal="User:x") == [prefixed, literal]
    assert str(everything) == "deny User:y from 10.0.0.1 read on topic *"
    assert str(prefixed) == "allow User:x read on topic or..."
