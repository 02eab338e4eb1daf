"""Asks the brokers whether a login is good and what it may do, on a new connection with that login.

So every rule of any authorizer applies, and the service needs no permission to read ACLs. An ACL's host is compared
with the service's address.
"""

from __future__ import annotations

import time
from collections import OrderedDict
from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import asynccontextmanager
from typing import Any, Final
from weakref import WeakValueDictionary

import trio

from barnabas.client.cluster import Bootstrap, Cluster
from barnabas.client.errors import AuthenticationFailed, BrokerError, ClientError, ConfigurationError, check
from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import RequestMessage
from barnabas.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)
from barnabas.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse
from barnabas.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from barnabas.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from barnabas.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from barnabas.runtime.logging import get_logger
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.permissions import AccessError, Permission

log = get_logger(__name__)

TRUST_SECONDS: Final = 5.0
"""How long a response of the brokers is used."""
_RESPONSE_SECONDS: Final = 15.0
_MAX_RESPONSES: Final = 100_000
_ANY: Final = 1
_MAX_TOKENS: Final = 1000
_LONGEST_NAME: Final = 8000
"""Characters that surely fit into a string of the protocol."""
_NAMING_REFUSALS: Final = (
    ErrorCode.INVALID_PRINCIPAL_TYPE,
    ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED,
    ErrorCode.UNSUPPORTED_VERSION,
)
_PAST_THE_AUTHORIZER: Final = (
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.UNKNOWN_MEMBER_ID,
    ErrorCode.GROUP_ID_NOT_FOUND,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
    ErrorCode.NONE,
)


class Brokers:
    """`client` has the service's own arguments for a `Cluster`."""

    def __init__(self, bootstrap: Bootstrap, client: Mapping[str, Any], trust_seconds: float = TRUST_SECONDS) -> None:
        self._bootstrap, self._client = bootstrap, {"request_timeout": _RESPONSE_SECONDS, **client}
        self._trust_seconds: Final = min(trust_seconds, TRUST_SECONDS)
        self._granted: Final[OrderedDict[tuple[Credentials, Permission | None], float]] = OrderedDict()
        """Until when. None stands for the login itself. Denials are not kept, so a new right works at once."""
        self._turns: Final = WeakValueDictionary[Credentials, trio.Lock]()
        self._users: Final[OrderedDict[Credentials, str]] = OrderedDict()

    async def granted(self, credentials: Credentials, wanted: Collection[Permission] = ()) -> set[Permission]:
        """Raises AccessError: 401 if the login is refused, and 503 if no broker responds."""
        if credentials.expires <= time.time():
            raise AccessError(401, "This token has expired.")
        async with self._turns.setdefault(credentials, trio.Lock()):
            now = trio.current_time()
            while self._granted and (len(self._granted) > _MAX_RESPONSES or next(iter(self._granted.values())) <= now):
                self._granted.popitem(last=False)
            known = {each for each in wanted if self._granted.get((credentials, each), now) > now}
            unknown = set(wanted) - known
            if not unknown and self._granted.get((credentials, None), now) > now:
                return known
            found = await self._ask(credentials, unknown)
            for each in (None, *found):
                self._granted[credentials, each] = now + self._trust_seconds
                self._granted.move_to_end((credentials, each))
            return known | found

    async def user_of(self, token: Credentials) -> str:
        """The name that ACLs have for it, which brokers may take from any claim. Raises AccessError."""
        if token not in self._users:
            async with self._logged_in(token) as cluster:
                name = await _own_name(cluster)
            if len(self._users) >= _MAX_TOKENS:
                self._users.popitem(last=False)
            self._users[token] = name
        return self._users[token]

    async def have_authorizer(self) -> bool:
        """Asks as the service itself, which need not be allowed to read ACLs. Raises ClientError."""
        request = DescribeAclsRequest(
            resource_type_filter=AclResource.CLUSTER, pattern_type_filter=_ANY, operation=_ANY, permission_type=_ANY
        )
        async with Cluster(self._bootstrap, **self._client) as cluster:
            return (await cluster.ask(request, DescribeAclsResponse)).error_code != ErrorCode.SECURITY_DISABLED

    async def _ask(self, credentials: Credentials, wanted: Collection[Permission]) -> set[Permission]:
        async with self._logged_in(credentials) as cluster:
            return await granted_to(cluster, wanted)

    @asynccontextmanager
    async def _logged_in(self, credentials: Credentials) -> AsyncIterator[Cluster]:
        try:
            async with Cluster(self._bootstrap, **credentials.for_kafka(self._client)) as cluster:
                await cluster.refresh([])
                yield cluster
        except (AuthenticationFailed, ConfigurationError) as error:
            what = "token" if credentials.is_token else "name and password"
            raise AccessError(401, f"The cluster has refused this {what}.") from error
        except ClientError as error:
            log.warning("the brokers could not be asked about a user", reason=str(error))
            raise AccessError(503, "The brokers did not say what this user may do. Try again.") from error


async def granted_to(cluster: Cluster, wanted: Collection[Permission]) -> set[Permission]:
    """Those of these permissions that the login of `cluster` has. Raises ClientError."""
    wanted = {each for each in wanted if len(each.name) <= _LONGEST_NAME and each.name.isprintable()}
    of_topics = {each for each in wanted if each.resource == AclResource.TOPIC}
    operations = await _topic_operations(cluster, {each.name for each in of_topics}) if of_topics else {}
    found = {each for each in of_topics if _includes(operations.get(each.name, 0), each.operation)}
    return found | {each for each in sorted(wanted - of_topics) if await _has(cluster, each)}


async def _own_name(cluster: Cluster) -> str:
    """Only this response names the sender. A renewer who is no user makes sure that it is a refusal."""
    renewer = CreateDelegationTokenRequest.CreatableRenewers(principal_type="Nobody", principal_name="nobody")
    request = CreateDelegationTokenRequest(
        owner_principal_type=None, owner_principal_name=None, renewers=[renewer], max_lifetime_ms=1
    )
    response = await cluster.ask(request, CreateDelegationTokenResponse)
    if response.error_code not in _NAMING_REFUSALS or response.principal_type != "User" or not response.principal_name:
        raise BrokerError(response.error_code, "the user of a token")
    return response.principal_name


async def _topic_operations(cluster: Cluster, names: Collection[str]) -> dict[str | None, int]:
    request = MetadataRequest(
        topics=[MetadataRequest.MetadataRequestTopic(name=name) for name in sorted(names)],
        allow_auto_topic_creation=False,
        include_topic_authorized_operations=True,
    )
    return {
        topic.name: topic.topic_authorized_operations
        for topic in (await cluster.ask(request, MetadataResponse)).topics
        if topic.error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED
    }


async def _has(cluster: Cluster, permission: Permission) -> bool:
    """A request of a member or producer that does not exist changes nothing, and any broker authorizes it first."""
    request: RequestMessage
    match permission:
        case (operation, AclResource.CLUSTER, _):
            request = DescribeClusterRequest(include_cluster_authorized_operations=True)
            described = await cluster.ask(request, DescribeClusterResponse)
            check(described.error_code, "the cluster")
            return _includes(described.cluster_authorized_operations, operation)
        case (AclOperation.READ, AclResource.GROUP, name):
            request = HeartbeatRequest(group_id=name, generation_id=-1, member_id="barnabas-permission-check")
            return (await cluster.ask(request, HeartbeatResponse)).error_code in _PAST_THE_AUTHORIZER
        case (AclOperation.WRITE, AclResource.TRANSACTIONAL_ID, name):
            request = EndTxnRequest(transactional_id=name, producer_id=2**63 - 1, producer_epoch=0, committed=False)
            return (await cluster.ask(request, EndTxnResponse)).error_code in _PAST_THE_AUTHORIZER
    raise ValueError(f"brokers cannot be asked about {permission}")


def _includes(operations: int, operation: AclOperation) -> bool:
    """A broker that does not say sends a negative number."""
    return operations > 0 and bool(operations >> operation & 1)
