"""Each setting of a Java connector is carried out, named as harmless, or refused."""

import gzip

import pytest

from barnabas.connect import DataError, SettingError, SinkRecord
from barnabas.connect.runtime.allowed_paths import NOWHERE
from barnabas.connect.runtime.builtin import SINKS, SOURCES
from barnabas.connect.runtime.needs import needs_of
from barnabas.connect.runtime.plan import Reading
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.secrets import Secrets
from barnabas.connect.runtime.settings import WorkerSettings
from tests.support.connect.http_server import http_server

WORKER = {"bootstrap.servers": "127.0.0.1:1"}
HTTP = {"connector.class": "HttpSink", "topics": "t", "http.api.url": "http://127.0.0.1:1"}
SQL = {"connector.class": "JdbcSink", "topics": "t", "connection.url": "jdbc:postgresql://127.0.0.1:1/a?user=b"}
CAPTURE = {"connector.class": "PostgresConnector", "topic.prefix": "p", "database.hostname": "127.0.0.1"}
CAPTURE |= {"database.user": "a", "database.dbname": "b"}


def read(config, worker=WORKER):
    return Reading({"name": "c"} | config, WorkerSettings.parse(worker), Plugins(), NOWHERE, trusted=False)


@pytest.mark.parametrize(
    ("base", "more"),
    [
        (SQL, {"_comment": "nightly", "table.types": "PARTITIONED TABLE", "confluent.topic.ssl.protocol": "TLS"}),
        (HTTP, {"oauth2.jwt.enabled": "false", "oauth2.jwt.keystore.type": "JKS"}),
        (CAPTURE, {"database.server.id": "1", "flush.lsn.source": "True", "converters": ""}),
    ],
)
def test_what_changes_nothing_is_accepted_and_named(base, more):
    reading = read(base | more)
    assert (reading.problems, sorted(reading.idle)) == ([], sorted(more))


@pytest.mark.parametrize(
    ("base", "name", "value", "why"),
    [
        (CAPTURE, "signal.file", "a.txt", "send signals through"),
        (CAPTURE, "flush.lsn.source", "false", "cannot be changed from true"),
        (CAPTURE, "column.blacklist", "a.b.c", "exclude.list"),
        (HTTP, "ssl.enabled", "true", "https"),
        (HTTP, "https.ssl.protocol", "SSLv2", "TLS"),
        (HTTP, "reporter.error.topic.name", "t", "its own reports"),
        (HTTP, "reporter.error.topic.name", "_schemas", "_schemas"),
        (HTTP, "reporter.error.topic.name", "a b", "not a topic"),
        (HTTP, "reporter.error.name", "a", "no such setting"),
        (HTTP, "reporter.result.topic.value.format", "avro", "json"),
        (HTTP, "reporter.admin.ssl.truststore.location", "/a/b.pem", ""),
    ],
)
def test_what_cannot_be_done_is_refused(base, name, value, why):
    assert [(each.name, why in each.problem) for each in read(base | {name: value}).problems] == [(name, True)]


def test_no_setting_is_in_two_classes():
    for entry in (*SOURCES, *SINKS):
        settings = Plugins().load(entry.name).settings_class
        assert [each for each in settings._lacks if settings._defines(each.name)] == []


def test_reports_need_rights_and_never_take_the_workers_login_elsewhere():
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";'
    worker = WORKER | {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": login}
    plan = read(HTTP | {"reporter.bootstrap.servers": "127.0.0.1:1"}, worker).plan
    assert needs_of(plan, WorkerSettings.parse(worker)).written == ["c-error", "c-success"]
    [problem] = read(HTTP | {"reporter.bootstrap.servers": "127.0.0.1:2"}, worker).problems
    assert problem.name.startswith("reporter.producer.")
    assert read(HTTP, worker).plan.reports is None


def test_a_signal_topic_needs_rights_and_passes_the_workers_guards():
    config = CAPTURE | {"signal.enabled.channels": "kafka"}
    assert "p-signal" in {each.name for each in needs_of(read(config).plan, WorkerSettings.parse(WORKER)).permissions}
    for name, value in ("signal.kafka.topic", "_schemas"), ("signal.consumer.ssl.truststore.location", "/a/b.pem"):
        assert [each.name for each in read(config | {name: value}).problems] == [name]


def test_the_s3_sink_goes_through_its_proxy():
    sink = Plugins().load("S3Sink")
    with http_server() as store, http_server() as proxy:
        proxy.answer = lambda request: (200, {"ETag": "1"}, "")
        config = {"name": "c", "s3.bucket.name": "files", "store.url": store.url, "flush.size": "1"}
        config |= {"format.class": "io.confluent.connect.s3.format.json.JsonFormat"}
        config |= {"s3.proxy.url": proxy.url, "s3.proxy.user": "a", "s3.proxy.password": "@"}
        with pytest.raises(SettingError, match="worker's login"):
            sink.settings_class.parse(config)
        config |= {"aws.access.key.id": "id", "aws.secret.access.key": "secret"}
        sink(sink.settings_class.parse(config)).open_bucket().put("a", b"1")
    assert (store.requests, [each.headers["Proxy-Authorization"] for each in proxy.requests]) == ([], ["Basic YTpA"])


def applied(name, config, value):
    made = Plugins().load(f"io.confluent.connect.transforms.{name}")
    return made(made.settings_class.parse(config)).apply(SinkRecord("t", value))


@pytest.mark.parametrize(
    ("test", "hit", "miss"),
    [("<= 0.1", 0.1, 1), ("== 'x'", "x", "y"), ("=~ /a.c/", "abc", "abcd"), ("!= true", False, True)],
)
def test_the_filter_compares_one_field(test, hit, miss):
    for kind, kept in ("include", hit), ("exclude", miss):
        config = {"filter.condition": f"$[?(@.a.b {test})]", "filter.type": kind}
        assert [each for each in (hit, miss) if applied("Filter$Value", config, {"a": {"b": each}})] == [kept]
    for value in ({}, {"a": {"b": []}}):
        with pytest.raises(DataError, match=r"a\.b"):
            applied("Filter$Value", config, value)
    with pytest.raises(SettingError, match="one comparison"):
        applied("Filter$Value", config | {"filter.condition": f"$[?(@.a {test} && @.b {test})]"}, {})


def test_gzip_is_unpacked_up_to_a_limit():
    assert applied("GzipDecompress$Value", {"max.bytes": "2"}, gzip.compress(b"ab")).value == b"ab"
    for value in (gzip.compress(b"abc"), gzip.compress(b"a")[:-1], b"a"):
        with pytest.raises(DataError):
            applied("GzipDecompress$Value", {"max.bytes": "2"}, value)


def test_a_fields_time_chooses_the_topic():
    config = {"message.timestamp.keys": "a,b"}
    assert applied("MessageTimestampRouter", config, {"b": "2025-01-13T00:30:00.000001+02:00"}).topic == "t-2025.01.12"
    with pytest.raises(DataError, match="a or b"):
        applied("MessageTimestampRouter", config, {"a": 20250113})


def test_a_nested_field_is_not_left_in_silently():
    assert applied("ReplaceField$Value", {"renames": "a:b"}, {"a": 1}).value == {"b": 1}
    with pytest.raises(SettingError, match="nested"):
        applied("ReplaceField$Value", {"exclude": "user.password"}, {})


@pytest.mark.parametrize("name", ["bootstrap.servers", "producer.bootstrap.servers", "producer.security.protocol"])
def test_a_masked_login_does_not_follow_reports_elsewhere(name):
    logins = ("producer.sasl.jaas.config", "producer.ssl.keystore.key", "admin.ssl.key.password")
    secrets = Secrets(HTTP | {f"reporter.{name}": "old"} | {f"reporter.{each}": "sesame" for each in logins}, Plugins())
    assert "sesame" not in str(secrets.masked())
    with pytest.raises(SettingError, match="give the secret"):
        secrets.restored(secrets.masked() | {f"reporter.{name}": "other"})
