"""Apache Kafka and Barnabas with an authorizer: every API of a broker, from a client that lacks one permission.

Nobody logs in here. The client at 127.0.0.1, which is also every node, may do everything. The one at 127.0.0.2 may do
what the test allows.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import pytest

from barnabas.metadata.topic_configs import KAFKA_DEFAULTS
from barnabas.protocol import codec, framing
from barnabas.protocol.acls import CLUSTER_NAME, AclOperation, AclResource
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.message import RequestMessage
from barnabas.protocol.messages.create_acls import CreateAclsRequest, CreateAclsResponse
from barnabas.protocol.messages.delete_acls import DeleteAclsRequest, DeleteAclsResponse
from barnabas.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse
from barnabas.protocol.types import ZERO_UUID
from barnabas.server.authorization.setup import STANDARD
from barnabas.server.requests.apis import APIS, OWN
from barnabas.testing import cluster
from tests.interop.comparison.answers import Names, plain, without_additions
from tests.interop.comparison.conftest import SETTINGS, wait_for_coordinators
from tests.interop.comparison.talk import CLOSED, PATIENCE_SECONDS, Side, Talk, response_class
from tests.interop.comparison.verdict import differences
from tests.support.clusters.wire import Wire
from tests.support.kafka import apache_kafka
from tests.support.security import permissions

pytestmark = pytest.mark.costly

ADMINISTRATOR, CLIENT = "127.0.0.1", "127.0.0.2"
GUARDED = {
    **SETTINGS,
    "authorizer.class.name": STANDARD,
    "allow.everyone.if.no.acl.found": "true",
    "auto.create.topics.enable": "false",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
}
ANYTHING = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1, "permission_type": 1}
OF_KAFKA = {key: served for key, served in APIS.items() if key not in OWN}
ASKED = [
    key for key, served in OF_KAFKA.items() if served.broker is not None and key.name in permissions.NEEDED["broker"]
]
FORWARDED = [
    key for key, served in OF_KAFKA.items() if served.forwarded and key.name in permissions.NEEDED["controller"]
]


@dataclass(frozen=True, slots=True)
class Guarded:
    """A cluster with an authorizer, and the id of its topic "x"."""

    side: Side
    topic_id: bytes

    @property
    def address(self) -> str:
        return self.side.addresses[0]

    def allow(self, host: str, *permissions_: str) -> None:
        """Return when the broker knows it."""
        creations = []
        for permission in permissions_:
            operation, kind = permission.split()
            resource = AclResource[kind]
            name = CLUSTER_NAME if resource == AclResource.CLUSTER else "*"
            creations.append(
                CreateAclsRequest.AclCreation(
                    resource_type=resource,
                    resource_name=name,
                    principal="User:ANONYMOUS",
                    host=host,
                    operation=AclOperation[operation],
                    permission_type=3,
                )
            )
        with Wire(self.address) as wire:
            response = wire.ask(CreateAclsRequest(creations=creations), 3, CreateAclsResponse)
            assert not any(result.error_code for result in response.results)
        self._await_acls(host, len(set(permissions_)))

    def forbid(self, host: str) -> None:
        """Take everything away."""
        wanted = DeleteAclsRequest.DeleteAclsFilter(
            **ANYTHING, resource_name_filter=None, principal_filter=None, host_filter=host
        )
        with Wire(self.address) as wire:
            assert not wire.ask(DeleteAclsRequest(filters=[wanted]), 3, DeleteAclsResponse).filter_results[0].error_code
        self._await_acls(host, 0)

    def _await_acls(self, host: str, count: int) -> None:
        request = DescribeAclsRequest(**ANYTHING, resource_name_filter=None, principal_filter=None, host_filter=host)
        deadline = time.monotonic() + PATIENCE_SECONDS
        with Wire(self.address) as wire:
            while sum(len(r.acls) for r in wire.ask(request, 3, DescribeAclsResponse).resources) != count:
                assert time.monotonic() < deadline

    def ask(self, request: RequestMessage, version: int) -> Any:
        """The answer to the client, as plain data."""
        with Wire(self.address, PATIENCE_SECONDS, CLIENT) as wire:
            wire.send_message(request, version)
            frame = wire.receive()
        if frame is None:
            return CLOSED
        _, offset = framing.decode_response_header(request.API_KEY, version, frame)
        answer, _ = codec.decode(response_class(request), version, frame, offset)
        return plain(answer, version, Names("case"))


@pytest.fixture(scope="module")
def guarded() -> Iterator[list[Guarded]]:
    if (missing := apache_kafka.missing()) is not None:
        pytest.skip(missing)
    with contextlib.ExitStack() as stack:
        overrides = tuple(f"{name}={value}" for name, value in GUARDED.items())
        kafka = stack.enter_context(apache_kafka.apache_kafka(brokers=1, controllers=1, overrides=overrides))
        barnabas = stack.enter_context(cluster(brokers=1, controllers=1, settings=GUARDED | {KAFKA_DEFAULTS: "true"}))
        found = []
        for name, bootstrap in (("Apache Kafka", kafka.bootstrap), ("Barnabas", barnabas.bootstrap)):
            side = Side(name, bootstrap.split(","))
            stack.callback(side.close)
            wait_for_coordinators(side)
            talk = Talk(side, "x")
            found.append(Guarded(side, talk.create().id))
            everything = [f"ALL {kind}" for kind in ("TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID")]
            found[-1].allow(ADMINISTRATOR, *everything)
        yield found


@pytest.mark.parametrize("key", [*ASKED, *FORWARDED], ids=lambda key: key.name)
def test_refusals_are_the_same(key: ApiKey, guarded: list[Guarded]) -> None:
    node = "controller" if key in FORWARDED else "broker"
    needed = [each[-1] for each in permissions.requirements(node, key)]
    found = []
    for version in dict.fromkeys((API_VERSIONS[key].min, API_VERSIONS[key].max_stable)):
        for missing in needed:
            granted = [each for each in needed if each != missing]
            with ThreadPoolExecutor(2) as threads:
                kafka, barnabas = threads.map(lambda each: refused(each, key, version, granted), guarded)  # noqa: B023
            barnabas = without_additions(barnabas, kafka)
            if key is ApiKey.ALTER_SHARE_GROUP_OFFSETS:  # see "Resetting the offsets of a share group"
                for topic in kafka["responses"]:
                    topic["topic_id"] = ZERO_UUID
            found += [f"v{version} without {missing}: {line}" for line in differences(kafka, barnabas)]
    assert not found, "\n".join(found)


@pytest.mark.parametrize("key", [ApiKey.METADATA, ApiKey.DESCRIBE_CLUSTER, ApiKey.DESCRIBE_TOPIC_PARTITIONS])
@pytest.mark.parametrize(
    "granted",
    [["READ TOPIC"], ["DESCRIBE TOPIC", "ALTER_CONFIGS TOPIC", "ALTER CLUSTER"], ["ALL TOPIC", "ALL CLUSTER"]],
)
def test_operations_are_the_same(key: ApiKey, granted: list[str], guarded: list[Guarded]) -> None:
    for version in dict.fromkeys(
        (API_VERSIONS[key].min, 8 if key is ApiKey.METADATA else 0, API_VERSIONS[key].max_stable)
    ):
        kafka, barnabas = (refused(each, key, version, granted) for each in guarded)
        assert not [*differences(kafka, barnabas)], version


def refused(side: Guarded, key: ApiKey, version: int, granted: list[str]) -> Any:
    """What a client hears that may do only this."""
    if granted:
        side.allow(CLIENT, *granted)
    try:
        return side.ask(permissions.sample(key, version, side.topic_id), version)
    finally:
        if granted:
            side.forbid(CLIENT)
