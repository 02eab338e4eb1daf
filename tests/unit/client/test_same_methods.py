"""The three kinds of client have the same methods, arguments and settings, and every argument has a rule."""

from inspect import Parameter, get_annotations, isasyncgenfunction, iscoroutinefunction, signature

import pytest

from barnabas import client
from barnabas.client import aio, blocking
from barnabas.client.arguments.checked import methods_to_check
from barnabas.client.arguments.table import SECURITY, rule_for
from barnabas.client.blocking import clients
from barnabas.client.blocking.settings import ConsumerSettings, MembershipSettings, ProducerSettings
from barnabas.client.blocking.share_settings import ShareConsumerSettings
from barnabas.client.producer import ColumnsReceipt, receipts
from barnabas.client.queues.share_consumer import RULES as SHARE_RULES
from barnabas.client.schemas.arguments import RULES
from barnabas.client.schemas.deserializer import SchemaDeserializer
from barnabas.client.schemas.rest import BlockingRegistry, SchemaRegistry
from barnabas.client.schemas.serializers import SchemaSerializer
from barnabas.client.security import SecuritySettings

PAIRS = [
    (clients.Producer, client.Producer, {"open", "close"}),
    (clients.Consumer, client.Consumer, {"open", "close"}),
    (clients.Admin, client.Admin, {"open", "close", "call"}),
    (blocking.GroupMembership, client.GroupMembership, {"open", "close"}),
    (blocking.ShareConsumer, client.ShareConsumer, {"open", "close"}),
    (clients.Receipt, receipts.Receipt, set()),
    (blocking.ColumnsReceipt, ColumnsReceipt, set()),
    (BlockingRegistry, SchemaRegistry, set()),
]


def public(kind):
    return {name: getattr(kind, name) for name in dir(kind) if not name.startswith("_") and name != "blocking"}


def shape(member):
    if isinstance(member, property):
        return "a property"
    parameters = signature(member).parameters.values()
    return [
        (
            each.name,
            each.kind,
            each.default,
            str(each.annotation).replace("ReadK", "K").replace("ReadV", "V").replace("Write", ""),
        )
        for each in parameters
    ]


@pytest.mark.parametrize(("plain", "trio", "only_plain"), PAIRS)
def test_the_methods_and_their_arguments_are_the_same(plain, trio, only_plain):
    assert public(plain).keys() - only_plain == public(trio).keys()
    for name, member in public(trio).items():
        assert shape(getattr(plain, name)) == shape(member), name


@pytest.mark.parametrize(("plain", "trio"), [pair[:2] for pair in PAIRS])
def test_no_blocking_method_stands_for_another_one(plain, trio):
    methods = {name: member for name, member in public(plain).items() if not isinstance(member, property)}
    assert [member.__name__ for member in methods.values()] == list(methods)


@pytest.mark.parametrize(
    ("typed", "trio"),
    [
        (ProducerSettings, client.Producer),
        (ConsumerSettings, client.Consumer),
        (MembershipSettings, client.GroupMembership),
    ],
)
def test_the_settings_are_the_same(typed, trio):
    known = {*signature(trio).parameters, *SecuritySettings.__annotations__} - {"bootstrap", "security"}
    assert get_annotations(typed).keys() == known


def test_each_client_is_there_in_all_kinds():
    for_trio = {name for name in client.__all__ if hasattr(getattr(client, name), "__aenter__")}
    assert for_trio == set(aio.__all__)
    assert for_trio - {"Cluster"} == {
        name for name in blocking.__all__ if hasattr(getattr(blocking, name), "__enter__")
    }


@pytest.mark.parametrize("name", aio.__all__)
def test_the_asyncio_clients_have_the_same_methods_arguments_and_defaults(name):
    ours, trio = getattr(aio, name), getattr(client, name)
    assert public(ours).keys() == public(trio).keys() | (set() if name == "ShareConsumer" else {"start", "stop"})
    assert shape(ours.__init__) == shape(trio.__init__)
    for each, member in public(trio).items():
        assert shape(getattr(ours, each)) == shape(member), each
        assert iscoroutinefunction(getattr(ours, each)) == iscoroutinefunction(member), each
        assert not isasyncgenfunction(member), f"{each} would run trio's code in a task of asyncio"


ONLY_CONSTRUCTORS = [client.Cluster, SchemaSerializer, SchemaDeserializer]


@pytest.mark.parametrize(
    "kind", [client.Producer, client.Consumer, client.Admin, client.GroupMembership, SchemaRegistry, *ONLY_CONSTRUCTORS]
)
def test_every_argument_has_a_rule(kind):
    methods = [("__init__", kind.__init__)] if kind in ONLY_CONSTRUCTORS else methods_to_check(kind)
    lacking = [
        f"{name}({each})"
        for name, method in methods
        for each in list(signature(method).parameters.values())[1:]
        if each.kind is not Parameter.VAR_KEYWORD and rule_for(name, each.name, each.annotation, RULES) is None
    ]
    assert not lacking, "add these to client/arguments/table.py"
    assert SECURITY.keys() <= SecuritySettings.__annotations__.keys()


def test_the_share_consumers_have_the_same_settings_and_each_argument_has_a_rule():
    known = {*signature(client.ShareConsumer).parameters, *SecuritySettings.__annotations__}
    assert get_annotations(ShareConsumerSettings).keys() == known - {"bootstrap", "security", "group", "topics"}
    for name, method in methods_to_check(client.ShareConsumer):
        for each in list(signature(method).parameters.values())[1:]:
            assert each.kind is Parameter.VAR_KEYWORD or rule_for(name, each.name, each.annotation, SHARE_RULES), each
