"""A Kafka user gets no more through a connector than from the brokers, although the worker may do everything."""

from collections import defaultdict
from types import SimpleNamespace

import pytest

from barnabas import testing
from barnabas.client import Acl, NewTopic
from barnabas.client.blocking import Admin
from barnabas.connect import Settings, Sink, Source, SourceRecord
from barnabas.connect.runtime.plan import OWNER
from barnabas.protocol.acls import AclFilter
from barnabas.service.access import owners
from tests.support.connect.workers import STRINGS, Rest, worker_in_thread
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.waiting import eventually

SEEN = defaultdict(set)
"""The topics of the partitions that each sink has got."""
SINK = {"connector.class": "Collect", "consumer.override.metadata.max.age.ms": "100"}
READER = SINK | {"topics": "shop.a"}
WRITER = {"connector.class": "Greet", "topic": "out.a"}


class Collect(Sink[Settings]):
    def open(self, places):
        SEEN[self.context.connector].update(topic for topic, _ in places)

    def put(self, records):
        pass


class GreetSettings(Settings):
    topic: str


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
            "barnabas.connect.open.topics": "_schemas",
            "config.providers": "dir",
            "config.providers.dir.class": "DirectoryConfigProvider",
        }
        with (
            worker_in_thread(settings, {"Collect": Collect, "Greet": Greet}) as boss,
            Rest(boss.url, auth=("anna", "right")) as anna,
            Rest(boss.url, auth=("ben", "right")) as ben,
        ):
            boss.auth = (kafka.access.username, kafka.access.password)
            yield SimpleNamespace(kafka=kafka, admin=admin, boss=boss, anna=anna, ben=ben, folder=folder)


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
        assert "ALTER on the cluster" in site.anna.patch("/connectors/shop-files/config", json={"tasks.max": 2}).text
        assert "ALTER on the cluster" in site.anna.put("/connectors/shop-no/config", json=config).text


def test_a_pattern_matches_only_what_the_owner_may_read_also_later(site):
    forged = {OWNER: '{"name":"anna","pinned":[[3,2,"payroll"]]}'}
    answer = site.anna.configure("shop-all", SINK | forged | {"topics.regex": "shop.*|pay.*"})
    assert OWNER not in answer["config"]
    eventually(lambda: SEEN["shop-all"])
    for name in ("payroll.later", "shop.later"):
        site.admin.create_topics([NewTopic(name, 1, 1)])
    eventually(lambda: "shop.later" in SEEN["shop-all"])
    assert SEEN["shop-all"] == {"shop.a", "shop.later"}
    assert site.ben.get("/connectors/shop-all").status_code == 403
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


def test_users_with_the_rights_share_a_connector(site):
    site.anna.configure("shop-shared", WRITER)
    eventually(lambda: site.admin.list_offsets({("out.a", 0): "latest"})["out.a", 0].offset)
    assert "shop-shared" in site.ben.ok("GET", "/connectors")
    site.ben.configure("shop-shared", site.ben.ok("GET", "/connectors/shop-shared/config"))
    site.ben.ok("DELETE", "/connectors/shop-shared")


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
    site.ben.ok("PATCH", "/connectors/shop-lent/config", {})
    site.ben.wait_for("shop-lent", "RUNNING", "RUNNING")


def test_the_topics_of_services_are_closed_even_to_an_administrator(site):
    boss, closed = site.boss, "_barnabas-sql-a_command_topic"
    assert "belongs to a service" in boss.put("/connectors/no/config", json=SINK | {"topics": closed}).text
    boss.configure("forger", routed_to(closed))
    assert "belongs to a service" in str(boss.wait_for("forger", "RUNNING", "FAILED"))
    boss.configure("backup", SINK | {"topics.regex": "_.*"})
    eventually(lambda: SEEN["backup"])
    assert SEEN["backup"] == {"_schemas"}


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
