"""A Kafka user gets no more through a connector than from the brokers, although the worker may do everything."""

import re
import shutil
from collections import defaultdict
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from barnabas import testing
from barnabas.client import Acl, NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.client.errors import AuthenticationFailed
from barnabas.client.network.http_endpoint import HttpEndpoint
from barnabas.connect import Settings, Sink, Source, SourceRecord
from barnabas.connect.client import ConnectClient
from barnabas.connect.runtime.plan import OWNER
from barnabas.operations.doctor.services import check_services
from barnabas.protocol.acls import AclFilter
from barnabas.runtime.settings.provided_values import hidden_in_log
from barnabas.service.access import owners
from barnabas.sql.engine.refusals import Refused
from tests.support.connect.workers import STRINGS, Rest, worker_in_thread
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.sql.engines import Sql, engine_on
from tests.support.waiting import eventually

SEEN = defaultdict(set)
"""The topics of the partitions that each sink has got."""
READ = defaultdict(set)
"""The topics of the records that each sink has got."""
SINK = {"connector.class": "Collect", "consumer.override.metadata.max.age.ms": "100"}
READER = SINK | {"topics": "shop.a"}
WRITER = {"connector.class": "Greet", "topic": "out.a"}


class Collect(Sink[Settings]):
    def open(self, places):
        SEEN[self.context.connector].update(topic for topic, _ in places)

    def put(self, records):
        READ[self.context.connector].update(record.topic for record in records)


class GreetSettings(Settings):
    topic: str
    password: str = ""


class Greet(Source[GreetSettings]):
    topic_setting = "topic"

    def start(self, offsets):
        self._left = [SourceRecord(self.settings.topic, "hello")]

    def poll(self):
        records, self._left = self._left, []
        return records


def routed_to(topic):
    route = {"type": "RegexRouter", "regex": ".*", "replacement": topic}
    return WRITER | {"transforms": "r"} | {f"transforms.r.{name}": value for name, value in route.items()}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """Anna and Ben have the same rights."""
    folder = tmp_path_factory.mktemp("files")
    with (
        pytest.MonkeyPatch.context() as patch,
        testing.kafka(secure=True, settings={"group.initial.rebalance.delay.ms": 0}) as kafka,
        Admin(kafka.bootstrap, **kafka.access.barnabas) as admin,
    ):
        patch.setattr(owners, "_SECONDS", 0.3)
        topics = ("shop.a", "shop.denied", "payroll", "out.a", "lent", "_schemas", "_barnabas-sql-a_command_topic")
        admin.create_topics([NewTopic(name, 1, 1) for name in topics])
        prefixes = ("topic", "shop.", "read"), ("topic", "out.", "write"), ("group", "connect-shop-", "read")
        for user in ("anna", "ben"):
            admin.create_acls([Acl(kind, name, f"User:{user}", it, pattern="prefixed") for kind, name, it in prefixes])
            admin.create_acls([Acl("topic", "shop.denied", f"User:{user}", "read", permission="deny")])
            admin.create_acls([Acl("topic", "lent", f"User:{user}", "read")])
            admin.set_password(user, "right")
        eventually(lambda: "ben" in admin.describe_users())
        settings = {
            **STRINGS,
            **kafka.access.service_settings(),
            "bootstrap.servers": kafka.bootstrap,
            "authentication.method": "BASIC",
            "barnabas.connect.restart.enable": "false",
            "barnabas.connect.allowed.paths": str(folder),
            "barnabas.connect.open.topics": "_schemas,odd.opened",
            "config.providers": "dir",
            "config.providers.dir.class": "DirectoryConfigProvider",
        }
        with (
            worker_in_thread(settings, {"Collect": Collect, "Greet": Greet}) as boss,
            Rest(boss.url, auth=("anna", "right")) as anna,
            Rest(boss.url, auth=("ben", "right")) as ben,
        ):
            boss.auth = (kafka.access.username, kafka.access.password)
            yield SimpleNamespace(
                kafka=kafka, admin=admin, boss=boss, anna=anna, ben=ben, folder=folder, settings=settings
            )


@pytest.mark.costly
@pytest.mark.parametrize(
    ("config", "lacking"),
    [
        (SINK | {"topics": "shop.a,payroll"}, "READ on the topic payroll"),
        (SINK | {"topics": "shop.denied"}, "READ on the topic shop.denied"),
        (READER | {"errors.deadletterqueue.topic.name": "payroll"}, "WRITE on the topic payroll"),
        (READER | {"consumer.override.group.id": "clerks"}, "READ on the group clerks"),
        (WRITER | {"topic": "shop.a"}, "WRITE on the topic shop.a"),
        (WRITER | {"offsets.storage.topic": "out.a"}, "READ on the topic out.a"),
    ],
)
def test_a_config_needs_the_rights_on_all_that_it_names(site, config, lacking):
    named, plugin = config | {"name": "shop-no"}, config["connector.class"]
    for answer in (
        site.anna.put("/connectors/shop-no/config", json=config),
        site.anna.post("/connectors", json={"name": "shop-no", "config": config}),
        site.anna.put(f"/connector-plugins/{plugin}/config/validate", json=named),
    ):
        assert (answer.status_code, lacking in answer.text) == (403, True), answer.text


def test_only_an_administrator_uses_the_workers_files_and_providers(site):
    (site.folder / "value").write_text("provided-name")
    for config in (
        READER | {"connector.class": "FileStreamSink", "file": str(site.folder / "copy")},
        READER | {"consumer.override.client.id": f"${{dir:{site.folder}:value}}"},
    ):
        site.boss.configure("shop-files", config)
        assert site.anna.patch("/connectors/shop-files/config", json={"tasks.max": 2}).status_code == 403
        assert "ALTER on the cluster" in site.anna.put("/connectors/shop-no/config", json=config).text


def test_a_short_provided_password_is_kept_from_the_log_before_a_task_starts(site):
    (site.folder / "pin").write_text("q7")
    reference = f"${{dir:{site.folder}:pin}}"
    site.boss.ok("PUT", "/connector-plugins/Greet/config/validate", WRITER | {"name": "pin", "password": reference})
    assert hidden_in_log("with q7") == f"with {reference}"


def test_a_pattern_matches_only_what_the_owner_may_read_also_later(site):
    forged = {OWNER: "worker"}
    answer = site.anna.configure("shop-all", SINK | forged | {"topics.regex": "shop.*|pay.*"})
    assert OWNER not in answer["config"]
    eventually(lambda: SEEN["shop-all"])
    for name in ("payroll.later", "shop.later"):
        site.admin.create_topics([NewTopic(name, 1, 1)])
    eventually(lambda: "shop.later" in SEEN["shop-all"])
    assert SEEN["shop-all"] == {"shop.a", "shop.later"}
    assert site.ben.get("/connectors/shop-all").status_code == 404
    site.anna.ok("DELETE", "/connectors/shop-all")


def test_an_administrators_change_does_not_widen_an_owners_pattern(site):
    config = SINK | {"topics.regex": "shop.a|payroll"}
    site.anna.ok("POST", "/connectors", {"name": "shop-tuned", "config": config, "initial_state": "STOPPED"})
    site.boss.ok("PATCH", "/connectors/shop-tuned/config", {"errors.log.enable": "true"})
    site.boss.ok("PUT", "/connectors/shop-tuned/resume")
    eventually(lambda: "shop.a" in SEEN["shop-tuned"])
    assert SEEN["shop-tuned"] == {"shop.a"}
    site.anna.ok("DELETE", "/connectors/shop-tuned")


def test_a_task_fails_once_its_owner_is_removed(site):
    site.admin.create_acls([Acl(kind, "*", "User:cleo", "read") for kind in ("topic", "group")])
    site.admin.set_password("cleo", "right")
    eventually(lambda: "cleo" in site.admin.describe_users())
    with Rest(site.boss.url, auth=("cleo", "right")) as cleo:
        cleo.ok("POST", "/connectors", {"name": "left", "config": READER, "initial_state": "STOPPED"})
    site.boss.ok("PATCH", "/connectors/left/config", {"errors.log.enable": "true"})
    site.boss.ok("PUT", "/connectors/left/config", READER)
    site.boss.ok("PUT", "/connectors/left/resume")
    site.boss.wait_for("left", "RUNNING", "RUNNING")
    site.admin.remove_password("cleo")
    assert "cleo has been removed" in str(site.boss.wait_for("left", "RUNNING", "FAILED"))


@pytest.mark.parametrize(("topic", "lacking"), [("payroll", "WRITE"), ("out.missing", "CREATE")])
def test_a_record_is_checked_after_its_transforms(site, topic, lacking):
    site.anna.configure(f"shop-{topic}", routed_to(topic))
    assert f"{lacking} on the topic {topic}" in str(site.anna.wait_for(f"shop-{topic}", "RUNNING", "FAILED"))
    assert site.admin.list_offsets({("payroll", 0): "latest"})["payroll", 0].offset == 0
    assert "out.missing" not in [each.name for each in site.admin.list_topics()]


@pytest.mark.parametrize("creator", ["anna", "boss"])
def test_only_the_owner_and_administrators_change_a_connector(site, creator):
    user, path = getattr(site, creator), f"/connectors/shop-of-{creator}"
    user.ok("POST", "/connectors", {"name": f"shop-of-{creator}", "config": READER, "initial_state": "STOPPED"})
    changes = [
        ("PUT", "/config", READER),
        ("PATCH", "/config", {"errors.log.enable": "true"}),
        ("PUT", "/topics/reset", None),
        ("DELETE", "/offsets", None),
        ("PATCH", "/offsets", {"offsets": [{"partition": {"kafka_topic": "shop.a", "kafka_partition": 0}}]}),
        ("POST", "/signals", {"type": "log"}),
        ("POST", "/verify", {}),
        ("POST", "/tasks/0/restart", None),
        ("POST", "/restart", None),
        *(("PUT", f"/{verb}", None) for verb in ("pause", "resume", "stop")),
        ("DELETE", "", None),
    ]
    for method, tail, body in changes:
        answer = site.ben.request(method, path + tail, json=body)
        assert (answer.status_code, "an administrator may change" in answer.text) == (403, True), (method, tail)
    for tail in "", "/config", "/status", "/offsets", "/topics":
        site.ben.ok("GET", path + tail)
    user.ok("PATCH", f"{path}/config", {"errors.log.enable": "true"})
    user.ok("DELETE", path)


def test_the_offsets_of_other_topics_stay_out_of_reach(site):
    site.admin.alter_group_offsets("connect-shop-offsets", {("payroll", 0): 0, ("shop.a", 0): 0})
    site.anna.ok("POST", "/connectors", {"name": "shop-offsets", "config": READER, "initial_state": "STOPPED"})
    path = "/connectors/shop-offsets/offsets"
    own = site.anna.ok("GET", path)
    assert [each["partition"]["kafka_topic"] for each in own["offsets"]] == ["shop.a"]
    site.anna.ok("PATCH", path, own)
    assert site.anna.patch(path, json=site.boss.ok("GET", path)).status_code == 403
    assert site.anna.delete(path).status_code == 403


def test_a_task_fails_once_its_owner_loses_a_right(site):
    site.anna.configure("shop-lent", SINK | {"topics": "lent"})
    site.anna.wait_for("shop-lent", "RUNNING", "RUNNING")
    site.admin.delete_acls(AclFilter(name="lent", principal="User:anna"))
    assert "anna lacks the permission READ" in str(site.ben.wait_for("shop-lent", "RUNNING", "FAILED"))
    assert site.ben.patch("/connectors/shop-lent/config", json={OWNER: "User:ben"}).status_code == 403
    for owner, status in ("ben", 400), ("User:nobody", 403), ("User:ben", 200):
        assert site.boss.patch("/connectors/shop-lent/config", json={OWNER: owner}).status_code == status
    site.ben.wait_for("shop-lent", "RUNNING", "RUNNING")


@pytest.mark.costly
def test_an_idle_routed_source_does_not_recover_without_its_right(site):
    def failures():
        return float(re.search(r"task_failures_total{.*} (.*)", anna.get("/metrics").text)[1])

    acl = Acl("topic", "routed", "User:anna", "write")
    site.admin.create_topics([NewTopic("routed", 1, 1)])
    site.admin.create_acls([acl])
    eventually(lambda: site.admin.describe_acls(AclFilter(name="routed")))
    records = [SourceRecord("out.a", "hello")]

    class Once(Greet):
        def poll(self):
            return [records.pop()] if records else []

    with worker_in_thread(site.settings | {"barnabas.connect.restart.enable": "true"}, {"Greet": Once}) as anna:
        anna.auth = ("anna", "right")
        anna.configure("shop-idle", routed_to("routed"))
        eventually(lambda: site.admin.list_offsets({("routed", 0): "latest"})["routed", 0].offset)
        site.admin.delete_acls(AclFilter(name="routed"))
        eventually(lambda: failures() >= 2)
        site.admin.create_acls([acl])
        anna.wait_for("shop-idle", "RUNNING", "RUNNING")


async def test_a_worker_with_only_a_users_file_says_so_and_doctor_lists_its_connectors(site, tmp_path):
    (tmp_path / "users").write_text("old: right\n")
    settings = site.settings | {"barnabas.http.users.file": str(tmp_path / "users")}
    with worker_in_thread(settings, {"Collect": Collect}) as old:
        old.auth = ("old", "right")
        old.ok("POST", "/connectors", {"name": "early", "config": READER, "initial_state": "STOPPED"})
        (report,) = await check_services([("connect", HttpEndpoint(old.url, "old:right", None, ""))], 60)
        assert "runs early with its own permissions" in [each.problem for each in report.findings]
        with pytest.raises(AuthenticationFailed, match="does not take Kafka's users"):
            await ConnectClient(old.url, login="anna:right").connectors()


def test_the_topics_of_services_are_closed_even_to_an_administrator(site):
    boss, closed = site.boss, "_barnabas-sql-a_command_topic"
    assert "belongs to a service" in boss.put("/connectors/no/config", json=SINK | {"topics": closed}).text
    boss.configure("forger", routed_to(closed))
    assert "belongs to a service" in str(boss.wait_for("forger", "RUNNING", "FAILED"))
    boss.configure("backup", SINK | {"topics.regex": "_.*"})
    eventually(lambda: SEEN["backup"])
    assert SEEN["backup"] == {"_schemas"}


@pytest.mark.costly
def test_the_console_lends_a_kafka_user_no_rights_of_a_worker_with_a_users_file(site, tmp_path):
    kafka, users = site.kafka, tmp_path / "users"
    users.write_text("anna: right\n")
    settings = {"bootstrap.servers": kafka.bootstrap, "barnabas.http.users.file": str(users)}
    with worker_in_thread(kafka.access.service_settings() | settings) as lending:
        for worker, status in (lending, 403), (site.anna, 200):
            with (
                running_console(kafka.bootstrap, security=kafka.access.barnabas, connect=worker.url, login=True) as url,
                Browser(url) as browser,
            ):
                browser.log_in("anna", "right")
                browser.get("/connectors", status)
                browser.get("/do/connector-create", status, **{"class": "HttpSink"})


def test_a_right_that_the_worker_cannot_follow_creates_nothing(site):
    site.admin.create_acls([Acl("topic", "near", "User:anna", "read", host="127.0.0.1")])
    config = SINK | {"topics": "near"}
    eventually(lambda: site.admin.describe_acls(AclFilter(name="near")))
    answer = site.anna.put("/connectors/shop-near/config", json=config)
    assert (answer.status_code, "all hosts" in answer.text) == (403, True)


def test_only_the_owner_and_administrators_keep_a_stored_secret(site):
    path, config = "/connectors/shop-secret/config", WRITER | {"password": "sesame"}
    site.anna.ok("POST", "/connectors", {"name": "shop-secret", "config": config, "initial_state": "STOPPED"})
    shown = site.ben.ok("GET", path)
    answer = site.ben.put("/connector-plugins/Greet/config/validate", json=shown)
    assert (answer.status_code, "give the secret" in answer.text) == (400, True)
    site.boss.ok("PUT", path, shown)
    site.anna.ok("PUT", path, shown)


async def test_an_administrator_hands_a_connector_to_the_worker_and_doctor_says_so(site):
    async def noted():
        endpoint = HttpEndpoint(site.boss.url, f"{access.username}:{access.password}", None, "")
        (report,) = await check_services([("connect", endpoint)], 60)
        return "shop-handed" in str([each for each in report.findings if each.check == "no-owner"])

    path, access = "/connectors/shop-handed", site.kafka.access
    for name in site.boss.ok("GET", "/connectors"):
        site.boss.ok("DELETE", f"/connectors/{name}")
    site.anna.configure("shop-handed", READER)
    assert OWNER in site.boss.patch(f"{path}/config", json={"topics": "payroll"}).text
    assert (site.boss.ok("GET", f"{path}/status")["owner"], await noted()) == ("anna", False)
    site.boss.ok("PATCH", f"{path}/config", {"topics": "payroll", OWNER: "worker"})
    eventually(lambda: "payroll" in SEEN["shop-handed"])
    assert await noted()


async def test_sql_shows_an_owner_her_connectors(site, tmp_path):
    access = site.kafka.access
    site.boss.configure("not-hers", READER)
    connect = {"url": site.boss.url, "login": f"{access.username}:{access.password}"}
    async with engine_on(site.kafka.bootstrap, tmp_path, security=access.barnabas, connect=connect) as sql:
        anna = Sql(sql.engine, await sql.engine.log_in("anna", "right"))
        text = "CREATE SOURCE CONNECTOR `shop-sql` WITH ('connector.class'='Greet', 'topic'='out.a', 'password'='%s');"
        assert (await anna.run(text % "sesame"))["statementText"] == text % "[hidden]"
        names = {each["name"] for each in (await anna.run("SHOW CONNECTORS;"))["connectors"]}
        assert names & {"shop-sql", "not-hers"} == {"shop-sql"}


@pytest.fixture(scope="module")
def renamed(site):
    """The topics of a worker that never had a connector, and of a registry. Those that follow are open."""
    kafka, topics = site.kafka, {f"{kind}.storage.topic": f"odd.{kind}" for kind in ("config", "offset", "status")}
    sizes = {name.replace("topic", "replication.factor"): "1" for name in topics} | {"offset.storage.partitions": "2"}
    settings = {"bootstrap.servers": kafka.bootstrap, "group.id": "odd"} | topics | sizes
    with worker_in_thread(kafka.access.service_settings() | settings):
        pass
    with Producer(kafka.bootstrap, **kafka.access.barnabas) as producer:
        for topic, policy in ("odd.schemas", "compact"), ("odd.opened", "compact"), ("odd.events", "delete"):
            site.admin.create_topics([NewTopic(topic, 1, 1, {"cleanup.policy": policy})])
            producer.send(topic, b"sesame", key=b'{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}')
    return [*topics.values(), "odd.schemas"]


@pytest.mark.costly
def test_renamed_topics_are_closed_to_connectors(site, renamed):
    site.boss.configure("odd-all", SINK | {"topics.regex": "odd.*"})
    configs = {f"from-{topic}": SINK | {"topics": topic} for topic in renamed} | {"to-odd": routed_to(renamed[0])}
    for name, config in configs.items():
        site.boss.configure(name, config)
    for name in configs:
        assert "barnabas.connect.open.topics" in str(site.boss.wait_for(name, "RUNNING", "FAILED"))
        assert not READ[name]
    eventually(lambda: len(READ["odd-all"]) > 1)
    assert READ["odd-all"] == {"odd.opened", "odd.events"}


def test_renamed_topics_are_not_mirrored(site, renamed):
    def copied(topic):
        return getattr(site.admin.list_offsets({(f"a.{topic}", 0): "latest"})[f"a.{topic}", 0], "offset", 0)

    login = site.kafka.access.service_settings() | {"bootstrap.servers": site.kafka.bootstrap}
    config = {f"{side}.cluster.{name}": value for side in ("source", "target") for name, value in login.items()}
    config |= {"connector.class": "MirrorSourceConnector", "source.cluster.alias": "a", "replication.factor": "1"}
    config |= {"topics": "odd.schemas,odd.opened", "emit.offset-syncs.enabled": "false"}
    for name, path in config.items():
        if name.endswith(".location"):
            config[name] = shutil.copy(path, site.folder)
    site.boss.configure("odd-mirror", config)
    eventually(lambda: copied("odd.opened"))
    assert not copied("odd.schemas")


def test_the_offsets_routes_keep_to_the_rules_of_tasks(site, renamed):
    site.admin.create_acls([Acl("topic", "out.absent", "User:anna", "read")])
    eventually(lambda: site.admin.describe_acls(AclFilter(name="out.absent")))
    body = {"offsets": [{"partition": {"a": 1}, "offset": {"b": 2}}]}
    for user, topic, why in (site.boss, "odd.schemas", "belongs to a service"), (site.anna, "out.absent", "CREATE"):
        new = {"name": f"shop-{topic}", "config": WRITER | {"offsets.storage.topic": topic}, "initial_state": "STOPPED"}
        eventually(lambda user=user, new=new: user.post("/connectors", json=new).is_success)
        path = f"/connectors/shop-{topic}/offsets"
        for answer in user.get(path), user.patch(path, json=body), user.delete(path):
            assert (answer.status_code, why in answer.text) == (400, True)
    assert site.anna.patch("/connectors/shop-odd.schemas/offsets", json=body).status_code == 404


@pytest.fixture(scope="module")
def blind(site, renamed):
    """The login of a service that may write to odd.schemas but not read it, and may keep no witness."""
    rules = [Acl(kind, "*", "User:blind", "all") for kind in ("topic", "group", "transactional_id")]
    rules += [Acl("cluster", "kafka-cluster", "User:blind", "describe")]
    rules += [Acl("topic", "_barnabas-witness-", "User:blind", "all", pattern="prefixed", permission="deny")]
    site.admin.create_acls([*rules, Acl("topic", "odd.schemas", "User:blind", "read", permission="deny")])
    site.admin.create_acls([Acl("topic", "odd.schemas", "User:anna", "describe")])
    site.admin.set_password("blind", "right")
    eventually(lambda: "blind" in site.admin.describe_users())
    yield replace(site.kafka.access, username="blind", password="right")
    assert site.admin.list_offsets({("odd.schemas", 0): "latest"})["odd.schemas", 0].offset == 1


def test_a_connector_needs_its_owners_right_to_an_unrecognised_topic(site, blind):
    settings = {**STRINGS, "bootstrap.servers": site.kafka.bootstrap, "authentication.method": "BASIC"}
    settings |= blind.service_settings() | {"barnabas.connect.restart.enable": "false"}
    with worker_in_thread(settings, {"Greet": Greet}) as anna:
        anna.auth = ("anna", "right")
        anna.configure("shop-blind", routed_to("odd.schemas"))
        assert "WRITE on the topic odd.schemas" in str(anna.wait_for("shop-blind", "RUNNING", "FAILED"))


async def test_sql_and_the_console_need_the_users_right_to_an_unrecognised_topic(site, blind, tmp_path):
    async with engine_on(site.kafka.bootstrap, tmp_path, security=blind.barnabas) as sql:
        anna = Sql(sql.engine, await sql.engine.log_in("anna", "right"))
        await anna.run("CREATE STREAM hers (a STRING) WITH (kafka_topic='shop.a', value_format='KAFKA');")
        with pytest.raises(Refused, match=r"(?i)write.*odd\.schemas"):
            await anna.run("CREATE STREAM forged WITH (kafka_topic='odd.schemas') AS SELECT * FROM hers;")
    with running_console(site.kafka.bootstrap, security=blind.barnabas, login=True) as url, Browser(url) as browser:
        browser.log_in("anna", "right")
        browser.agree(browser.preview("record-produce", topic="odd.schemas", value="a"), status=403)


def test_a_worker_runs_without_the_rights_to_its_witness(site, blind):
    topics = {f"{kind}.storage.topic": f"plain.{kind}" for kind in ("config", "offset", "status")}
    settings = topics | {
        "bootstrap.servers": site.kafka.bootstrap,
        "group.id": "plain",
        "offset.storage.partitions": "1",
    }
    with worker_in_thread(blind.service_settings() | settings, {"Greet": Greet}) as worker:
        worker.ok("POST", "/connectors", {"name": "plain", "config": WRITER, "initial_state": "STOPPED"})
    assert "_barnabas-witness-plain.config" not in [each.name for each in site.admin.list_topics()]


def test_a_mirror_needs_its_owners_right_to_the_target(site, blind):
    login = replace(blind, username="anna").service_settings() | {"bootstrap.servers": site.kafka.bootstrap}
    login["ssl.truststore.certificates"] = Path(login.pop("ssl.truststore.location")).read_text()
    site.admin.create_topics([NewTopic("schemas", 2, 1)])
    site.admin.create_acls([Acl("topic", "schemas", "User:anna", "all")])
    with Producer(site.kafka.bootstrap, **site.kafka.access.barnabas) as producer:
        producer.send("schemas", b"forged", key=b"a", partition=0)
    config = {f"{side}.cluster.{name}": value for side in ("source", "target") for name, value in login.items()}
    config |= {"connector.class": "MirrorSourceConnector", "source.cluster.alias": "odd", "topics": "schemas"}
    site.anna.configure("shop-mirror", config | {"emit.offset-syncs.enabled": "false"})
    assert "WRITE on the topic odd.schemas" in str(site.anna.wait_for("shop-mirror", "RUNNING", "FAILED"))
    assert len(site.admin.describe_topics(["odd.schemas"])["odd.schemas"].partitions) == 1


async def test_renamed_topics_are_closed_to_sql(site, renamed, tmp_path):
    async with engine_on(site.kafka.bootstrap, tmp_path, security=site.kafka.access.barnabas) as sql:
        declare = "CREATE STREAM s (a STRING) WITH (kafka_topic='%s', value_format='KAFKA');"
        for topic in renamed:
            for ask, text in (sql.run, declare), (sql.rows, "SELECT * FROM `%s`;"), (sql.rows, "PRINT '%s' LIMIT 0;"):
                with pytest.raises(Refused, match="belongs to a service"):
                    await ask(text % topic)
        await sql.run(declare % "odd.events")
        with pytest.raises(Refused, match="belongs to a service"):
            await sql.run("CREATE STREAM t WITH (kafka_topic='odd.config') AS SELECT * FROM s;")


def test_renamed_topics_are_closed_to_the_console(site, renamed):
    with running_console(site.kafka.bootstrap, security=site.kafka.access.barnabas) as url, Browser(url) as browser:
        assert "sesame" not in browser.get("/topics/odd.schemas/records").text
        assert "belongs to a service" in browser.preview("record-produce", 403, topic="odd.config", value="a").text


def test_a_comparison_needs_the_owner_of_the_source_too(site):
    site.admin.create_topics([NewTopic("shop.fed", 1, 1)])
    site.boss.configure("hidden-feeder", WRITER | {"topic": "shop.fed"})
    site.anna.configure("shop-copy", SINK | {"topics": "shop.fed"})
    eventually(lambda: site.boss.ok("GET", "/connectors/hidden-feeder/topics")["hidden-feeder"]["topics"])
    answer = site.anna.post("/connectors/shop-copy/verify", json={})
    assert (answer.status_code, "hidden-feeder" in answer.text) == (403, False)
    assert site.anna.post("/connectors/shop-copy/verify", json={"sources": ["hidden-feeder"]}).status_code == 403
    assert "neither an SQL sink" in site.boss.post("/connectors/shop-copy/verify", json={}).text
    for name in "hidden-feeder", "shop-copy":
        site.boss.ok("DELETE", f"/connectors/{name}")
