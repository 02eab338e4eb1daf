"""Lists that are gathered from all brokers are complete, even if a broker dies meanwhile."""

from __future__ import annotations

import pytest
import trio

from barnabas.client import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, TimedOut
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.list_groups import ListGroupsResponse
from barnabas.protocol.messages.list_transactions import ListTransactionsResponse
from tests.support.client.fake_brokers import FakeCluster


def groups(names, code):
    return ListGroupsResponse(error_code=code, groups=[ListGroupsResponse.ListedGroup(group_id=n) for n in names])


def transactions(names, code):
    states = [ListTransactionsResponse.TransactionState(transactional_id=name) for name in names]
    return ListTransactionsResponse(error_code=code, transaction_states=states)


class Coordinators:
    """Broker 1 coordinates "a", and broker 2 "b"."""

    def __init__(self, nursery, kind):
        self.fake, self._kind = FakeCluster(nursery, brokers=2), kind
        self.names = {1: ["a"], 2: ["b"]}
        self.code = ErrorCode.NONE
        self.fake.more[ApiKey.LIST_GROUPS] = lambda broker, body: groups(self.names[broker], self.code)
        self.fake.more[ApiKey.LIST_TRANSACTIONS] = lambda broker, body: transactions(self.names[broker], self.code)

    async def listed(self):
        async with Cluster(self.fake.bootstrap, network=self.fake.network) as cluster:
            if self._kind == "groups":
                return [each.group for each in await Admin(cluster).list_groups()]
            return [each.transactional_id for each in await Admin(cluster).list_transactions()]


@pytest.fixture(params=["groups", "transactions"])
async def coordinators(request, nursery):
    made = Coordinators(nursery, request.param)
    await made.fake.start()
    return made


async def test_a_broker_dies_and_one_that_has_answered_takes_over(coordinators, autojump_clock):
    async def fail_over():
        await trio.sleep(1)
        await coordinators.fake.stop(2)
        coordinators.names[1] = ["a", "b"]

    coordinators.fake.hanging.add(2)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(fail_over)
        assert await coordinators.listed() == ["a", "b"]


async def test_a_broker_that_never_ends_loading_is_named(coordinators, autojump_clock):
    coordinators.code = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    with pytest.raises(TimedOut, match="of broker 1"):
        await coordinators.listed()


async def test_a_refusal_is_not_retried(coordinators, autojump_clock):
    coordinators.code = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    with pytest.raises(BrokerError) as raised:
        await coordinators.listed()
    assert (raised.value.code, trio.current_time()) == (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 0)
