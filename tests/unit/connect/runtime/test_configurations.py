"""What a worker accepts, refuses and masks in a connector's configuration."""

from __future__ import annotations

import sys
import threading
from pathlib import Path

import pytest
from msgspec.structs import replace

from barnabas.connect import ConnectError, SettingError, Settings, Sink, Source, setting
from barnabas.connect.api import Converter
from barnabas.connect.properties import read_settings
from barnabas.connect.runtime import plugins
from barnabas.connect.runtime.allowed_paths import AllowedPaths
from barnabas.connect.runtime.overrides import overridden
from barnabas.connect.runtime.settings import WorkerSettings, resolved
from barnabas.local.services.connect import Connect
from barnabas.local.services.service import Site
from tests.support.connect.tasks import make_worker
from tests.support.logs import capture_logs

SOURCE = {"name": "s", "connector.class": "Database"}
SINK = {"name": "s", "connector.class": "FileStreamSink", "topics": "t"}
JAAS = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="{}";'
LOGIN = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": JAAS.format("workers")}


class DatabaseSettings(Settings):
    url: str = ""
    pin: str = setting("A secret that its name does not give away.", default="", secret=True)
    port: int = 5432


class Database(Source[DatabaseSettings]):
    async def validate(self):
        if self.settings.port == 1:
            raise OSError(f"{self.settings.url} refuses {self.settings.pin}")

    def split(self, max_tasks):
        return [{"table": "a"}, {"table": "b"}]


class RemoteSettings(Settings):
    url: str = ""
    login: str = setting("", default="", secret=True)
    certificate: Path | None = None


class Remote(Converter[RemoteSettings]):
    pass


def worker_with(settings=None):
    return make_worker(plugins=[Database, Remote], settings=settings)


async def problems(config, settings=None):
    return {error.name: error.problem for error in (await worker_with(settings).validate(config)).errors}


ROUTE = {
    "transforms": "a",
    "transforms.a.type": "RegexRouter",
    "transforms.a.regex": "x",
    "transforms.a.replacement": "y",
}
REFUSED = [
    ({"name": "s"}, "connector.class", "Missing required"),
    (SINK | {"connector.class": "os.system"}, "connector.class", "Failed to find any class"),
    (
        SINK | {"transforms": "d", "transforms.d.type": "io.tabular.iceberg.connect.transforms.DebeziumTransform"},
        "transforms.d.type",
        "needs no transform",
    ),
    (SINK | {"connector.class": "FileStreamSinc"}, "connector.class", "did you mean FileStreamSink?"),
    (SINK | {"formt": "csv"}, "formt", "did you mean format?"),
    (SINK | {"tasks.max": "0"}, "tasks.max", "at least 1"),
    (SINK | {"task.share": "1"}, "task.share", "only the worker"),
    (SINK | {"topics": ""}, "topics", "Must configure one of"),
    (SINK | {"topics": "a b"}, "topics", "not a topic's name"),
    (SINK | {"topics": "configs"}, "topics", "workers' configurations"),
    (SINK | {"topics.regex": "t"}, "topics", "mutually exclusive"),
    (SINK | {"topics": "", "topics.regex": "("}, "topics.regex", "Invalid regex"),
    (SINK | {"errors.deadletterqueue.topic.name": "t"}, "topics", "DLQ topic"),
    (SINK | {"value.converter": "FileStreamSink"}, "value.converter", "implements Converter"),
    (SINK | {"value.converter.nonsense": "1"}, "value.converter.nonsense", "no such setting"),
    (SINK | {"transforms": "a"}, "transforms.a.type", "Missing required"),
    (SINK | {"transforms.b.type": "Filter"}, "transforms.b.type", "b is not in `transforms`"),
    (SINK | {"predicates.p.type": "RecordIsTombstone"}, "predicates.p.type", "p is not in `predicates`"),
    (SINK | {"transforms": "a", "transforms.a.type": "Cast"}, "transforms.a.type", "Cast$Value or Cast$Key?"),
    (SINK | {"task.max": "2"}, "task.max", "did you mean tasks.max?"),
    (SINK | {"topic": "t"}, "topic", "did you mean topics?"),
    (SINK | {"consumer.max.poll.records": "1"}, "consumer.max.poll.records", "consumer.override.max.poll.records?"),
    (SINK | ROUTE | {"transforms.a.predicate": "p"}, "transforms.a.predicate", "not in `predicates`"),
    (SINK | {"consumer.override.interceptor.classes": "x"}, "consumer.override.interceptor.classes", "no such setting"),
    (SINK | {"consumer.override.enable.auto.commit": "true"}, "consumer.override.enable.auto.commit", "one of: false"),
    (SOURCE | {"producer.override.transactional.id": "x"}, "producer.override.transactional.id", "no such setting"),
    (SOURCE | {"producer.override.retries": "0"}, "producer.override.retries", "cannot be changed"),
    (SOURCE | {"producer.override.max.block.ms": "10"}, "producer.override.max.block.ms", "cannot be changed"),
    (SOURCE | {"topic.creation.enable": "false"}, "topic.creation.enable", "only the worker's file"),
    (SOURCE | {"offsets.storage.topic": "statuses"}, "offsets.storage.topic", "belongs to the workers"),
    (SINK | {"errors.deadletterqueue.topic.name": "statuses"}, "errors.deadletterqueue.topic.name", "belongs to"),
    (SOURCE | {"exactly.once.support": "required"}, "exactly.once.support", "not have exactly-once"),
    (SOURCE | {"transaction.boundary": "connector"}, "transaction.boundary", "does not support"),
    (SOURCE | {"topic.creation.default.partitions": "1"}, "topic.creation.default.replication.factor", "positive"),
    (
        SOURCE | {"port": "1", "url": "db://u:sesame@h", "pin": "4711"},
        "connector.class",
        "db://u:[hidden]@h refuses [hidden]",
    ),
]


@pytest.mark.parametrize(("config", "name", "problem"), REFUSED, ids=[f"{each[1]}: {each[2]}" for each in REFUSED])
async def test_a_mistake_is_refused_by_name(config, name, problem):
    found = await problems(config, {"config.storage.topic": "configs", "status.storage.topic": "statuses"})
    assert list(found) == [name]
    assert problem in found[name]


async def test_a_validation_has_kafkas_form():
    config = SINK | ROUTE | {"value.converter": "StringConverter", "value.converter.schemas.enable": "false", "x": "1"}
    answer = (await worker_with().validate(config)).to_json()
    by_name = {each["value"]["name"]: each for each in answer["configs"]}
    assert (answer["name"], answer["error_count"]) == ("org.apache.kafka.connect.file.FileStreamSinkConnector", 1)
    assert by_name["x"]["definition"] is None
    assert by_name["transforms.a.regex"]["definition"]["required"]
    assert by_name["errors.tolerance"]["value"] == {
        "name": "errors.tolerance",
        "value": "none",
        "recommended_values": ["none", "all"],
        "errors": [],
        "visible": True,
    }


async def test_the_log_names_settings_without_effect_once():
    idle = {"producer.override.retries": "2147483647", "topic.creation.enable": "true"}
    idle |= {"value.converter.schema.registry.url": "http://old", "value.converter.schemas.enable": "false"}
    idle |= {"transaction.boundary": "interval", "transaction.boundary.interval.ms": "500"}
    used = {"tasks.max": "2", "key.converter": "JsonConverter", "key.converter.schemas.enable": "false"}
    worker = worker_with()
    with capture_logs(every_thread=True) as logs:
        for _ in range(2):
            await worker.task_configs(SOURCE | idle | used)
    assert [each["settings"] for each in logs if each["event"] == "settings have no effect"] == [sorted(idle)]
    file = {"plugin.path": "/jars", "consumer.retry.backoff.ms": "500", "consumer.max.poll.records": "5"}
    assert read_settings(file, standalone=True).idle == ["plugin.path", "consumer.retry.backoff.ms"]


async def test_a_worker_that_creates_no_topics_refuses_their_settings():
    sizes = {"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1"}
    assert list(await problems(SOURCE | sizes, {"topic.creation.enable": "false"})) == [min(sizes)]


async def test_each_task_gets_its_share_up_to_tasks_max():
    config = SOURCE | {"tasks.max": "2"}
    assert await worker_with().task_configs(config) == [
        config | {"task.share": f'{{"table": "{each}"}}'} for each in "ab"
    ]
    with pytest.raises(ConnectError, match="has generated 2 tasks"):
        await worker_with().task_configs(SOURCE)


@pytest.fixture
def allowed(tmp_path):
    (folder := tmp_path / "allowed").mkdir()
    (tmp_path / "private").write_text("pin=31415")
    (folder / "link").symlink_to(tmp_path / "private")
    return folder


@pytest.mark.parametrize("outside", ["../private", "link", "../allowed-too", "../missing"])
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("file", "{}"),
        ("value.converter.certificate", "{}"),
        ("consumer.override.ssl.truststore.location", "{}"),
        ("consumer.override.ssl.ca.location", "{}"),
        ("consumer.override.ssl.keystore.key", "{}"),
        ("producer.override.sasl.oauthbearer.token.endpoint.url", "file://{}"),
        ("admin.override.sasl.jaas.config", 'com.sun.security.auth.module.Krb5LoginModule required keyTab="{}";'),
    ],
)
async def test_no_setting_reaches_a_file_outside_the_allowed_folders(allowed, outside, name, value):
    config = SINK | {"value.converter": "Remote", name: value.format(allowed / outside)}
    found = await problems(config, {"barnabas.connect.allowed.paths": str(allowed)})
    assert "barnabas.connect.allowed.paths" in found[name]


async def test_files_need_the_workers_leave_unless_the_operator_wrote_the_configuration(allowed):
    config = SINK | {"file": str(allowed / "new")}
    assert await problems(config, {"barnabas.connect.allowed.paths": str(allowed)}) == {}
    assert list(await problems({"name": "s", "connector.class": "FileStreamSource", "topic": "t"})) == ["file"]
    worker = worker_with()
    assert (await worker.validate(config)).errors
    worker.trust(config)
    assert not (await worker.validate(config)).errors
    assert (await worker.validate(config | {"file": "other"})).errors


async def test_providers_read_only_what_the_workers_file_allows_and_their_values_stay_hidden(allowed, monkeypatch):
    monkeypatch.setenv("DB_PORT", "not-a-number-at-all")
    monkeypatch.setenv("OTHER", "1")
    (allowed / "db.properties").write_text("port=2")
    settings = {
        "barnabas.connect.allowed.paths": str(allowed),
        "config.providers": "file,env",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        "config.providers.env.param.allowlist.pattern": "DB_.*",
    }
    assert await problems(SOURCE | {"port": f"${{file:{allowed}/db.properties:port}}"}, settings) == {}
    assert (
        "not in allowed.paths" in (await problems(SOURCE | {"pin": f"${{file:{allowed}/link:pin}}"}, settings))["pin"]
    )
    assert "allowlist.pattern" in (await problems(SOURCE | {"pin": "${env:OTHER}"}, settings))["pin"]
    validation = await worker_with(settings).validate(SOURCE | {"port": "${env:DB_PORT}"})
    assert validation.errors
    assert "not-a-number" not in str(validation.to_json())
    assert resolved(settings | {"client.id": f"${{file:{allowed}/link:pin}}"})["client.id"] == "31415"


@pytest.mark.parametrize(
    ("policy", "refused"),
    [("All", []), ("Principal", ["producer.override.acks"]), ("Allowlist", []), ("None", ["producer.override.acks"])],
)
async def test_the_override_policy(policy, refused):
    settings = {"connector.client.config.override.policy": policy, "connector.client.config.override.allowlist": "acks"}
    assert list(await problems(SOURCE | {"producer.override.acks": "1"}, settings)) == refused


def test_an_override_cannot_send_the_workers_login_elsewhere():
    def login(overrides):
        worker = WorkerSettings.parse(LOGIN | {"producer.linger.ms": "5"})
        return overridden(worker, "producer", overrides, AllowedPaths([])).secured()["sasl_password"]

    assert login({"acks": "1"}) == "workers"
    assert login({"bootstrap.servers": "other:1", "sasl.jaas.config": JAAS.format("own")}) == "own"
    with pytest.raises(SettingError, match="needs its own credentials"):
        login({"bootstrap.servers": "other:1"})


KERBEROS = "com.sun.security.auth.module.Krb5LoginModule required {};"


@pytest.mark.parametrize(
    "overrides",
    [
        {"bootstrap.servers": "other:1", "sasl.oauthbearer.token.endpoint.url": "http://127.0.0.1:1"},
        {"sasl.mechanism": "GSSAPI", "sasl.username": "x"},
        {"sasl.mechanism": "GSSAPI", "sasl.jaas.config": KERBEROS.format("useTicketCache=true")},
        {"security.protocol": "SASL_PLAINTEXT"},
        {"ssl.endpoint.identification.algorithm": ""},
    ],
)
def test_an_override_gets_neither_the_login_of_the_process_nor_a_weaker_connection(overrides, tmp_path, monkeypatch):
    (tmp_path / "jaas").write_text(f"KafkaClient {{ {JAAS.format('workers')} }};")
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={tmp_path / 'jaas'}")
    worker = WorkerSettings.parse({"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN"})
    assert worker.secured()["sasl_password"] == "workers"
    with pytest.raises(SettingError, match="needs its own credentials"):
        overridden(worker, "producer", overrides, AllowedPaths([]))


def test_other_brokers_are_not_shown_the_workers_certificate():
    worker = WorkerSettings.parse({"security.protocol": "SSL", "ssl.keystore.location": "worker.pem"})
    assert "ssl_certfile" in overridden(worker, "producer", {"acks": "1"}, AllowedPaths([])).secured()
    elsewhere = overridden(worker, "producer", {"bootstrap.servers": "other:1"}, AllowedPaths([]))
    assert elsewhere.secured() == {"security_protocol": "SSL"}


def test_a_keytab_is_checked_as_kerberos_reads_its_name(allowed, monkeypatch):
    def login(keytab):
        jaas = KERBEROS.format(f'useKeyTab=true keyTab="{keytab}"')
        overrides = {"security.protocol": "SASL_PLAINTEXT", "sasl.jaas.config": jaas}
        return overridden(WorkerSettings(), "admin", overrides, AllowedPaths([str(allowed)])).secured()

    assert login(f"FILE:{allowed}/own")["sasl_kerberos_keytab"] == f"{allowed}/own"
    monkeypatch.chdir(allowed)
    for kind in ("file", "WRFILE"):
        with pytest.raises(SettingError, match=r"allowed\.paths"):
            login(f"{kind}:{allowed.parent}/private")


def test_a_connector_that_changes_the_workers_converter_does_not_get_its_login():
    services = worker_with({"value.converter": "Remote", "value.converter.login": "workers"})._services
    assert services.plan(SINK).converters["value"].settings.login == "workers"
    assert services.plan(SINK | {"value.converter.url": "other"}).converters["value"].settings.login == ""


MASKED = {
    "pin": ("4711", "[hidden]"),
    "url": (
        "db://u:p@ss/word@host/db?user=u&password=sesame&x=1",
        "db://u:[hidden]@host/db?user=u&password=[hidden]&x=1",
    ),
    "value.converter": ("Remote", "Remote"),
    "value.converter.login": ("a:bcd", "[hidden]"),
    "producer.override.sasl.jaas.config": (JAAS.format("own"), "[hidden]"),
    "aws.secret.access.key": ("xyz", "[hidden]"),
    "other.password": ("${env:PASSWORD}", "${env:PASSWORD}"),
    "key.converter": ("NotInstalled", "NotInstalled"),
}


STORED, SHOWN = (SOURCE | {name: pair[side] for name, pair in MASKED.items()} for side in (0, 1))


@pytest.mark.parametrize(
    ("change", "secret"),
    [
        ({"port": "1"}, "pin"),
        ({"url": "db://other/db"}, "pin"),
        ({"database.hostname": "other"}, "pin"),
        ({"database.sslmode": "disable"}, "pin"),
        ({"http.proxy.host": "other"}, "pin"),
        ({"header.separator": "4"}, "pin"),
        ({"connector.class": "FileStreamSource"}, "pin"),
        ({"value.converter": "StringConverter"}, "value.converter.login"),
        ({"value.converter.url": "other"}, "value.converter.login"),
        ({"producer.override.bootstrap.servers": "other:1"}, "producer.override.sasl.jaas.config"),
    ],
)
async def test_a_mask_does_not_follow_a_change_that_could_reveal_the_secret(change, secret):
    with pytest.raises(SettingError, match=f"when {next(iter(change))} changes") as refusal:
        await worker_with().unmasked(SHOWN | change, STORED)
    assert refusal.value.name == secret
    assert await worker_with().unmasked(STORED | change, STORED) == STORED | change


async def test_a_validation_does_not_tell_which_of_many_guesses_is_the_secret():
    assert "4710 4711 4712" in (await problems(SOURCE | {"pin": "4711", "tasks.max": "4710 4711 4712"}))["tasks.max"]


async def test_masking_imports_no_plugin_in_the_workers_loop(monkeypatch):
    threads, real = [], plugins.import_module
    monkeypatch.setattr(plugins, "import_module", lambda *names: threads.append(threading.get_ident()) or real(*names))
    worker_with().trace(OSError(), SINK)
    await worker_with().masked(SINK)
    await worker_with().unmasked(SINK, SINK)
    await worker_with().definitions("FileStreamSink")
    assert len(threads) == 3
    assert threading.get_ident() not in threads


async def test_secrets_are_masked_and_a_mask_keeps_the_stored_value():
    worker, stored, shown = worker_with(), STORED, SHOWN
    assert await worker.masked(stored) == shown
    harmless = {"tasks.max": "2", "pin": "new", "key.converter.url": "http://other", "producer.override.acks": "1"}
    assert await worker.unmasked(shown | harmless, stored) == stored | harmless
    for new in ({"url": shown["url"].replace("host", "other")}, {"port": "[hidden]"}):
        with pytest.raises(SettingError, match="give the secret"):
            await worker.unmasked(new, stored)
    assert (
        worker.trace(OSError("4711, sesame, own, p%40ss%2Fword"), stored)
        == "OSError: [hidden], [hidden], [hidden], [hidden]\n"
    )


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        ({"producer.ack": "1"}, "producer.ack"),
        ({"consumer.max.poll.records": "many"}, "consumer.max.poll.records"),
        ({"exactly.once.source.support": "enabled"}, "exactly.once.source.support"),
        ({"config.providers": "vault"}, "config.providers"),
    ],
)
def test_the_workers_own_mistakes_are_refused_by_name(settings, name):
    with pytest.raises(SettingError) as refusal:
        WorkerSettings.parse({"plugin.path": "/usr/share/java", **settings})
    assert refusal.value.name == name


def test_plugins_come_from_entry_points_and_a_broken_one_harms_no_other(tmp_path, monkeypatch):
    (tmp_path / "acme_plugins.py").write_text("from barnabas.connect import Sink\nclass Printer(Sink): pass\n")
    (info := tmp_path / "acme-1.2.dist-info").mkdir()
    (info / "METADATA").write_text("Name: acme\nVersion: 1.2\n")
    (info / "entry_points.txt").write_text(
        "[barnabas.connect]\nacme.Broken = acme_gone:X\nacme.Printer = acme_plugins:Printer\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    found = plugins.Plugins()
    assert issubclass(found.load("Printer"), Sink)
    assert [(each.kind, each.version) for each in found.all() if each.name.startswith("acme")] == [("sink", "1.2")]
    for name in "acme.Broken", "Broken":
        with pytest.raises(plugins.PluginError, match=r"cannot be loaded.*acme_gone"):
            found.load(name)
    del sys.modules["acme_plugins"]


def test_a_missing_extra_gives_the_line_that_installs_it(monkeypatch):
    entry = replace(plugins.BUILTIN[0], name="Far", target="far_driver:Far", extra="connect-far")
    monkeypatch.setattr(plugins, "BUILTIN", [entry])
    with pytest.raises(plugins.PluginError, match=r" install .*\[connect-far\]"):
        plugins.Plugins().load("Far")


@pytest.mark.parametrize("path", [".barnabas/secure/node.pem", ".BARNABAS/log", "link/log", "env/lib/new.pth"])
async def test_the_worker_of_dev_keeps_connectors_from_the_cluster_and_from_python(tmp_path, monkeypatch, path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "env"))
    (tmp_path / "link").symlink_to(".barnabas")
    site = Site("http://127.0.0.1:0", "127.0.0.1:1", {}, Path(".barnabas"), Path(".barnabas/secure"), None)
    settings = {name: value for name, value in Connect().settings(site).items() if name.endswith(".paths")}
    assert "barnabas.connect.denied.paths" in (await problems(SINK | {"file": path}, settings))["file"]
    assert await problems(SINK | {"file": "envelopes.txt"}, settings) == {}
    settings |= {"config.providers": "file", "config.providers.file.class": "FileConfigProvider"}
    assert "allowed.paths" in (await problems(SOURCE | {"pin": f"${{file:{path}:pin}}"}, settings))["pin"]
