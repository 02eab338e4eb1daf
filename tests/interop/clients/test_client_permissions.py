"""Clients lose permissions while they work: they hear of it, nothing is written, and they go on when they may again."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from barnabas.client import Acl, AclFilter, AclOperation, AclResource, NewTopic
from barnabas.client.blocking import Admin
from barnabas.client.offsets import ListedOffset
from barnabas.local.secure.access import MECHANISM, ClientAccess
from barnabas.protocol.errors import ErrorCode
from barnabas.testing import embedded
from tests.interop.clients import builds
from tests.interop.clients.client import Refused, running
from tests.interop.clients.kinds import KINDS
from tests.interop.clients.steady import Aiokafka, InProgram, Librdkafka, Steady
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

PROGRAMS = {kind.name: kind for kind in KINDS if kind.name in ("java", "franz-go")}
ALICE = "User:alice"


@pytest.fixture(scope="module")
def access() -> Iterator[ClientAccess]:
    """A cluster that checks permissions, for its administrator."""
    with embedded(secure=True) as found:
        with Admin(found.bootstrap, **found.barnabas) as admin:
            admin.call(lambda admin: admin.set_password("alice", "secret"))
            # librdkafka looks for its group's coordinator at a time of its own, even with assigned partitions.
            admin.call(lambda admin: admin.create_acls([Acl(AclResource.GROUP, "unused", ALICE, AclOperation.READ)]))
        yield found


@contextlib.contextmanager
def opened(name: str, access: ClientAccess, topic: str, directory: Path) -> Iterator[Steady]:
    if name not in PROGRAMS:
        steady = (Librdkafka if name == "librdkafka" else Aiokafka)(access, topic)
        yield steady
        steady.close()
        return
    if (missing := builds.missing(PROGRAMS[name].language)) is not None:
        pytest.skip(missing)
    file = directory / "client.properties"
    file.write_text(access.properties)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CLIENT_PROPERTIES", str(file))
        patch.setenv("CLIENT_AUTHORITY", str(access.authority))
        patch.setenv("CLIENT_MECHANISM", MECHANISM)
        patch.setenv("CLIENT_USER", access.username)
        patch.setenv("CLIENT_PASSWORD", access.password)
        with running(PROGRAMS[name], access.bootstrap) as client:
            yield InProgram(client, topic)


@pytest.mark.costly
@pytest.mark.parametrize("name", ["librdkafka", "aiokafka", *PROGRAMS])
def test_permissions_taken_away_and_given_back(name: str, access: ClientAccess, tmp_path: Path) -> None:
    topic = f"of-{name}"
    alice = dataclasses.replace(access, username="alice", password="secret")
    written: list[str] = []
    read: list[str] = []
    with Admin(access.bootstrap, **access.barnabas) as admin:
        admin.call(lambda admin: admin.create_topics([NewTopic(topic, 1, 1)]))

        def allow(operation: AclOperation) -> None:
            created = admin.call(lambda admin: admin.create_acls([Acl(AclResource.TOPIC, topic, ALICE, operation)]))
            assert [*created.values()] == [None]

        def take_away(operation: AclOperation) -> None:
            wanted = AclFilter(AclResource.TOPIC, topic, ALICE, operation)
            assert len(admin.call(lambda admin: admin.delete_acls(wanted))) == 1

        def end() -> int:
            found = admin.call(lambda admin: admin.list_offsets({(topic, 0): "latest"}))[topic, 0]
            assert isinstance(found, ListedOffset)
            return found.offset

        allow(AclOperation.READ)
        allow(AclOperation.WRITE)
        with opened(name, alice, topic, tmp_path) as client:

            def write() -> None:
                value = str(len(written))
                assert client.write(value) == len(written)
                written.append(value)

            def reads_all() -> bool:
                with contextlib.suppress(Refused):  # of a fetch that was on its way
                    read.extend(client.read())
                return read == written

            eventually(lambda: works(write))
            eventually(reads_all)

            take_away(AclOperation.WRITE)
            eventually(lambda: not works(write))
            at = end()
            assert not any(works(write) for _ in range(3))
            assert end() == at == len(written)
            allow(AclOperation.WRITE)
            eventually(lambda: works(write))

            take_away(AclOperation.READ)

            def is_refused() -> bool:
                write()
                return not works(lambda: read.extend(client.read()))

            eventually(is_refused)
            allow(AclOperation.READ)
            eventually(reads_all)

            take_away(AclOperation.READ)
            take_away(AclOperation.WRITE)
            eventually(lambda: not works(write))
            eventually(lambda: not works(lambda: read.extend(client.read())))
            assert end() == len(written)
            allow(AclOperation.READ)
            allow(AclOperation.WRITE)
            eventually(lambda: works(write))
            eventually(reads_all)


def works(act: Callable[[], object]) -> bool:
    """False if the client lacks the permission, as it says itself."""
    try:
        act()
    except Refused as refused:
        if refused.code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            raise
        return False
    return True
