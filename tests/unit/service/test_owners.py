"""What an absent owner may do, by the ACLs that the service reads."""

from unittest.mock import AsyncMock

import pytest
import trio

from barnabas.client import Acl
from barnabas.client.errors import BrokerError, TimedOut
from barnabas.protocol.acls import AclOperation, AclPattern, AclPermission, AclResource
from barnabas.protocol.errors import ErrorCode
from barnabas.service.access.owners import Owner, OwnerRights, Owners
from barnabas.service.access.permissions import AccessError, on_topic

FIRST = on_topic(AclOperation.READ, "shop.first")


def reading(principal="User:anna", **more):
    return Acl(AclResource.TOPIC, "shop.", principal, AclOperation.READ, pattern=AclPattern.PREFIXED, **more)


def rights_under(list_acls):
    return OwnerRights(Owners(list_acls, AsyncMock(return_value=["ben"])), Owner("anna"))


@pytest.mark.parametrize(
    ("acls", "granted"),
    [
        ([reading()], {FIRST}),
        ([reading("User:*")], {FIRST}),
        ([], set()),
        ([reading("User:ben")], set()),
        ([reading(host="127.0.0.2")], set()),
        ([reading(), reading(host="127.0.0.2", permission=AclPermission.DENY)], set()),
    ],
)
async def test_an_owner_gets_only_what_is_sure(acls, granted):
    assert await rights_under(AsyncMock(return_value=acls)).granted([FIRST]) == granted


@pytest.mark.parametrize(
    ("later", "said"),
    [
        ([], r"anna lacks .* shop\.first"),
        (BrokerError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "the ACLs"), "DESCRIBE on the cluster"),
        (TimedOut("no answer"), "no answer"),
    ],
)
async def test_a_job_stops_in_time_when_its_right_is_gone_or_unknown_and_may_go_on_at_once(later, said, autojump_clock):
    listed = AsyncMock(return_value=[reading()])
    rights = rights_under(listed)
    await rights.require([FIRST])
    listed.side_effect = [later] * 10
    with trio.fail_after(10), pytest.raises((AccessError, TimedOut), match=said):
        async with rights.watched([]):
            await trio.sleep_forever()
    listed.side_effect = None
    assert await rights.granted([FIRST]) == {FIRST}
