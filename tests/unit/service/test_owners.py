"""What an absent owner may do, by the ACLs that the service reads."""

from math import inf

import pytest
import trio

from barnabas.client import Acl
from barnabas.client.errors import check
from barnabas.protocol.acls import AclOperation, AclPattern, AclPermission, AclResource
from barnabas.protocol.errors import ErrorCode
from barnabas.service.access.owners import OwnerRights, Owners
from barnabas.service.access.permissions import AccessError, on_topic

FIRST, LATER = (on_topic(AclOperation.READ, name) for name in ("shop.first", "shop.later"))


pytestmark = pytest.mark.usefixtures("autojump_clock")


def reading(principal="User:anna", **more):
    return Acl(AclResource.TOPIC, "shop.", principal, AclOperation.READ, pattern=AclPattern.PREFIXED, **more)


async def rights_under(acls, until=inf):
    """The brokers grant FIRST until that time. None stands for ACLs that the service may not read."""

    async def listed():
        check(ErrorCode.CLUSTER_AUTHORIZATION_FAILED if acls is None else ErrorCode.NONE, "the ACLs")
        return acls

    async def granted():
        return [FIRST] if trio.current_time() < until else []

    async def users():
        check(ErrorCode.UNSUPPORTED_VERSION if acls is None else ErrorCode.NONE, "the users")
        return ["ben"]

    owners = Owners(listed, users)
    return OwnerRights(owners, await owners.owner("anna", granted))


@pytest.mark.parametrize(
    ("acls", "granted"),
    [
        ([reading()], {FIRST, LATER}),
        ([reading("User:*")], {FIRST, LATER}),
        ([reading("User:ben")], {FIRST}),
        ([reading(host="127.0.0.2")], {FIRST}),
        ([reading(), reading(host="127.0.0.2", permission=AclPermission.DENY)], {FIRST}),
        ([reading(permission=AclPermission.DENY)], set()),
        (None, {FIRST}),
    ],
)
async def test_an_owner_gets_only_what_is_sure(acls, granted):
    assert await (await rights_under(acls)).granted([FIRST, LATER]) == granted


async def test_a_right_that_only_a_cache_still_grants_is_not_pinned():
    assert not await (await rights_under([], until=trio.current_time() + 4)).granted([FIRST])


async def test_a_removed_right_is_noticed_in_time_and_a_new_one_at_once():
    acls = [reading()]
    rights = await rights_under(acls)
    await rights.require([FIRST])
    acls.clear()
    with trio.fail_after(10), pytest.raises(AccessError, match=r"anna lacks .* shop\.first"):
        async with rights.watched([]):
            await trio.sleep_forever()
    acls.append(reading())
    assert await rights.granted([FIRST]) == {FIRST}
