"""The forms of arguments that newcomers try either work, or raise an error that names the argument."""

import asyncio
import json
import pickle
from datetime import UTC, datetime, timedelta
from inspect import Parameter, signature

import pytest
import trio

from barnabas import client
from barnabas.client import Acl, AclOperation, AclResource, ConfigurationError, NewTopic, aio
from barnabas.client.admin import TOPIC, QuotaEntity
from barnabas.client.arguments import nouns
from barnabas.client.arguments.checked import methods_to_check
from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.client.schemas.deserializer import SchemaDeserializer
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.testing import embedded

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def bootstrap():
    with embedded() as running:
        yield running


@pytest.fixture(scope="module")
def admin(bootstrap):
    with Admin([bootstrap], timeout=timedelta(minutes=2)) as admin:
        yield admin


@pytest.mark.parametrize("given", ["a:1,b:2", ["a:1", "b:2"], ("a:1", "b:2"), [("a", 1), ("b", 2)], ["a:1,b:2"]])
@pytest.mark.parametrize("kind", [client.Producer, client.Consumer, client.Admin])
def test_servers_in_any_form(kind, given):
    assert kind(given).cluster.bootstrap == client.Cluster(given).bootstrap == [("a", 1), ("b", 2)]


def test_one_thing_where_several_are_expected(admin):
    assert list(admin.create_topics(NewTopic("one", 2, configs={"retention.ms": 1000, "preallocate": False}))) == [
        "one"
    ]
    assert admin.create_topics({"two": 2})["two"].partitions == 2
    assert admin.create_topics("three")["three"].partitions == 1
    assert list(admin.describe_topics("one")) == ["one"]
    assert list(admin.describe_producers(("one", 1))) == [("one", 1)]
    assert list(admin.describe_groups("nobody")) == ["nobody"]
    assert list(admin.describe_log_dirs(1)) == [1]
    assert list(admin.describe_configs("broker", 1)) == ["1"]
    assert admin.delete_topics("three") == {"three": None}
    changes = {"retention.ms": timedelta(seconds=2), "cleanup.policy": ["compact", "delete"], "segment.bytes": 1e7}
    assert admin.alter_configs(TOPIC, {"one": changes}, validate_only=True) == {"one": None}
    texts = [nouns.setting_text(value, name) for name, value in changes.items()]
    assert texts == ["2000", "compact,delete", "10000000"]


def test_an_acl_may_be_written_in_words():
    wanted = Acl(AclResource.TOPIC, "orders", "User:a", AclOperation.DESCRIBE_CONFIGS)
    assert nouns.acl(Acl("topic", "orders", "User:a", "describe-configs"), "acls") == wanted
    assert nouns.acl_filter(wanted, "wanted").finds(wanted)
    with pytest.raises(ConfigurationError, match="resource must be an AclResource"):
        nouns.acl(Acl(AclOperation.READ, "orders", "User:a", AclResource.TOPIC), "acls")


def test_records_in_natural_forms(bootstrap, admin):
    admin.create_topics({"natural": 1})
    when = datetime.now(UTC).replace(microsecond=0)
    with Producer(bootstrap, value_serializer=json.dumps, linger=60) as producer:
        for headers in ({"a": b"1"}, {"a": "1"}, iter([("a", b"1")]), [["a", bytearray(b"1")]], None):
            producer.send_soon("natural", {"n": 1}, headers=headers, timestamp=when)
    with Consumer(bootstrap, group="natural", auto_offset_reset="earliest", enable_auto_commit=False) as consumer:
        consumer.assign([("natural", 0)], stop_at_end=True)
        first = next(consumer)
        consumer.pause(consumer.assignment)
        assert consumer.read(max_wait=0) == []
        consumer.resume([("natural", 0)])
        records = [first, *consumer]
        assert [record.headers for record in records] == [[("a", b"1")]] * 4 + [[]]
        assert (first.value, first.timestamp) == (b'{"n": 1}', when.timestamp() * 1000)
        consumer.commit(first)
        assert consumer.committed(("natural", 0))["natural", 0].offset == 1
        consumer.seek(("natural", 0), 3)
        assert consumer.position(("natural", 0)) == 3
        assert consumer.offsets({("natural", 0): when}) == {("natural", 0): 0}


@pytest.mark.parametrize(
    ("record", "words"),
    [
        ({"topic": b"t"}, "topic must be a string"),
        ({"topic": ["t"]}, "topic must be a string"),
        ({"partition": "0"}, "partition must be a whole number"),
        ({"key": "k"}, "key_serializer=str.encode"),
        ({"value": {"a": 1}}, "the value is a dict"),
        ({"headers": "ab"}, "headers must be a dict or a list"),
        ({"headers": ("ab", b"cd")}, "headers must be a dict or a list"),
        ({"headers": {b"a": b""}}, "header's name"),
        ({"headers": {"a": 1}}, "header a"),
        ({"timestamp": 1.5}, "milliseconds"),
    ],
)
async def test_a_wrong_record_is_named_by_both_producers(bootstrap, record, words):
    record = {"topic": "t", "value": b""} | record
    with Producer(bootstrap) as plain, pytest.raises((TypeError, ConfigurationError), match=words):
        plain.send(**record)
    async with client.Producer(bootstrap) as producer:
        with pytest.raises((TypeError, ConfigurationError), match=words):
            await producer.send(**record)


@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        (lambda: client.Producer({"bootstrap.servers": "a:1"}), "keyword arguments"),
        (lambda: Producer(None), "bootstrap must be"),
        (lambda: client.Producer("a:1", linger="5"), "linger must be a number of seconds"),
        (lambda: client.Producer("a:1", value_serializer="utf-8"), "value_serializer must be a function"),
        (lambda: Producer("a:1", value_serializer="json"), "must be a function"),
        (lambda: client.Consumer("a:1", enable_auto_commit="false"), "True or False"),
        (lambda: client.Consumer("a:1", group="g", topics="^orders.*"), "re.compile"),
        (lambda: client.Consumer("a:1").seek("t", 0, -1), "offset must be at least 0"),
        (lambda: SchemaDeserializer({"url": "http://a"}), "registry must be a URL"),
        (lambda: client.Consumer("a:1", value_deserializer=SchemaDeserializer), "is the class"),
        (lambda: client.Consumer("a:1").pause("t"), "a topic and a partition"),
        (lambda: client.Cluster("a:1", request_timeout_ms=5), "did you mean 'request_timeout'"),
        (lambda: client.Admin("a:1", sasl_password=b"secret"), "sasl_password must be a string, not this bytes$"),
        (lambda: client.Producer("a:1").__enter__(), "async with"),
        (lambda: iter(client.Consumer("a:1")), "async for"),
        (lambda: asyncio.run(Producer("a:1").__aenter__()), "plain `with`"),
        (lambda: asyncio.run(client.Admin("a:1").__aenter__()), "under asyncio, import it from barnabas.client.aio"),
        (lambda: trio.run(aio.Admin("a:1").__aenter__), "under trio, import it from barnabas.client$"),
        (lambda: aio.Admin("a:1").__enter__(), "async with"),
        (lambda: pickle.dumps(Producer("a:1")), "another process"),
    ],
)
def test_a_mistake_is_named(mistake, words):
    with pytest.raises((TypeError, ConfigurationError), match=words):
        mistake()


def test_a_wrong_item_is_named(admin):
    with pytest.raises(ConfigurationError, match=r"changes must be a dict such as"):
        admin.alter_configs(TOPIC, "orders")
    with pytest.raises(ConfigurationError, match=r"\['producer_byte_rate'\] must be a number, not '1k'"):
        admin.alter_quotas({QuotaEntity(user="a"): {"producer_byte_rate": "1k"}})


@pytest.mark.parametrize("kind", [client.Producer, client.Consumer, client.Admin, SchemaRegistry])
async def test_nonsense_in_any_argument_is_refused_by_name(kind):
    unopened = kind("http://127.0.0.1:1" if kind is SchemaRegistry else "127.0.0.1:1")
    for name, method in methods_to_check(kind):
        for each in list(signature(method).parameters.values())[1:]:
            if each.kind is Parameter.VAR_KEYWORD:
                continue
            arguments, named = (
                ([object()], {}) if each.kind is Parameter.VAR_POSITIONAL else ([], {each.name: object()})
            )
            if each.name == "acks":
                arguments = ["127.0.0.1:1"]
            with pytest.raises(ConfigurationError, match=each.name):
                await getattr(unopened, name)(*arguments, **named)


def test_loose_numbers_and_flags_that_have_one_meaning(bootstrap):
    with Producer(bootstrap, buffer_memory=2**30 / 10, batch_size=2**31) as producer:
        producer.send("loose", b"one")
    settings = {"max_poll_interval": float("inf"), "max_buffered": 2**30 / 10, "check_crcs": "true"}
    with Consumer(bootstrap, group="loose", topics="loose", auto_offset_reset="earliest", **settings) as one:
        assert next(one).value == b"one"
    with Admin(bootstrap, timeout=10**8) as admin:
        admin.create_topics("only-tried", validate_only="1")
        assert "only-tried" not in [topic.name for topic in admin.list_topics()]
