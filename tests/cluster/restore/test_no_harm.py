"""A restore harms nothing that a cluster has, and omits nothing that the backup has."""

import re

import pytest
from msgspec.structs import replace

from barnabas.backup.format import Missing, Quota
from barnabas.backup.restoring import restore
from barnabas.client import Acl
from barnabas.client.admin import GROUP
from barnabas.client.blocking import Producer
from barnabas.operations.errors import OperationError
from barnabas.protocol.acls import AclFilter, AclOperation, AclResource
from barnabas.registry.records import Schema, SchemaVersion, encode
from barnabas.registry.subjects import Subject
from barnabas.testing import cluster, kafka
from tests.cluster.mirror.test_secure_links import site
from tests.cluster.restore.test_restore import own_settings
from tests.support.cli.command_harness import run_here
from tests.support.mirror_links import Site
from tests.support.waiting import eventually
from tests.support.written_backups import DAY_MS, WrittenBackup, batch, group, now_ms

pytestmark = pytest.mark.cluster

BENS = Acl(AclResource.TOPIC, "salaries", "User:ben", AclOperation.READ)
QUOTA = Quota(user="ben", limits={"producer_byte_rate": 1e6})


@pytest.fixture(scope="module")
def used():
    with kafka(topics=["busy"]) as running:
        Site(running).write("busy", b"1")
        yield Site(running)


@pytest.fixture
def backup(tmp_path):
    return WrittenBackup(tmp_path / "backup")


def values(of, topic):
    return [value for _, _, value in of.read(topic)]


def rights(of):
    with of.admin() as admin:
        return admin.describe_acls(AclFilter(principal="User:ben")), len(admin.describe_quotas())


@pytest.mark.costly
def test_an_interrupted_restore_finishes_and_a_later_one_gives_no_right_back(backup, tmp_path, monkeypatch):
    async def fail(*_):
        raise OperationError("killed")

    topics = [backup.topic(name, [[batch(0, b"a")]]) for name in ("orders", "salaries")]
    backup.add_point(*topics, acls=(BENS,), quotas=(QUOTA,))
    with kafka(secure=True) as running:
        new = site(running, tmp_path / "admin")
        for step in ("_restore_acls", "_copy"):
            with monkeypatch.context() as patch:
                patch.setattr(restore._Restore, step, fail)
                assert "killed" in new.refusal(f"backup restore {backup}")
        new.must("topic create early")
        new.write("early", b"an application has not waited")
        assert "left out" not in new.must(f"backup restore {backup}").err
        eventually(lambda: rights(new) == ([BENS], 1))

        new.must("acl remove ben --topic salaries --yes")
        new.must("quota remove --user ben")
        new.must("topic delete orders --yes")
        eventually(lambda: rights(new) == ([], 0))
        said = " ".join(new.must(f"backup restore {backup} --skip-existing").err.split())
        assert "1 ACL and 1 quota of the backup are left out" in said
        assert (values(new, "orders"), rights(new)) == ([b"a"], ([], 0))

        new.must(f"backup restore {backup} --skip-existing --with-acls")
        eventually(lambda: rights(new) == ([BENS], 1))


@pytest.mark.costly
def test_a_cluster_whose_services_have_only_started_is_new(backup):
    backup.add_point(backup.topic("orders", [[batch(0, b"a")]]), quotas=(QUOTA,))
    with kafka(topics=["orders"]) as running:
        assert len({running.schema_registry, running.connect_url, running.sql_url}) == 3
        facts = Site(running).must(f"backup restore {backup} --json").json
        assert (facts["quotas"], facts["topics"][0]["action"]) == (1, "replace")


def test_the_backups_own_cluster_is_in_use_even_without_a_topic(backup):
    with kafka() as running:
        own = Site(running)
        own.must("topic create only")
        own.must("quota set --user ben producer_byte_rate=1000000")
        own.must(f"backup run {backup}")
        own.must("quota remove --user ben")
        own.must("topic delete only --yes")
        facts = own.must(f"backup restore {backup} --json").json
        assert (facts["quotas"], [each["name"] for each in facts["topics"] if each["restored"]]) == (0, ["only"])


def test_a_group_that_may_have_run_on_is_named_with_the_command_that_skips(backup):
    with kafka(topics=["orders"]) as running:
        own = Site(running)
        own.write("orders", b"a", b"b", b"c")
        own.commit("behind", "orders", 1)
        own.commit("finished", "orders", 3)
        own.must(f"backup run {backup}")
        own.must("topic delete orders --yes")
        said = " ".join(own.refusal(f"backup restore {backup} --topics orders").split())
        assert "group behind may have processed up to 2 records of orders" in said
        assert "group finished" not in said
        own.must(f"backup restore {backup} --topics orders --yes")
        own.must(re.search("`barnabas (group reset-offsets .*?)`", said)[1])
        with own.admin() as admin:
            assert admin.group_offsets("behind")["orders", 0].offset >= 3


def test_the_marker_of_a_restore_is_no_dead_letter(backup):
    with kafka() as old, kafka() as new:
        old.create_queues(["mails"])
        Site(old).must(f"backup run {backup}")
        Site(new).must(f"backup restore {backup}")
        assert "dlq.mails" in Site(new).must("topic list").out
        assert "dead letter" not in Site(new).must("doctor").out


def test_a_cluster_in_use_keeps_its_empty_topic_and_its_groups_settings(used, backup):
    used.running.create_topic("emptied", retention_ms=5)
    used.commit("old-hand", "busy", 1)
    saved = group("old-hand", ("lost", 0, 1), configs={"consumer.session.timeout.ms": "50000"})
    backup.add_point(*(backup.topic(name, [[batch(0, b"old")]]) for name in ("emptied", "lost")), groups=(saved,))
    used.must(f"backup restore {backup} --skip-existing")
    assert (values(used, "lost"), values(used, "emptied")) == ([b"old"], [])
    assert own_settings(used, "emptied") == {"retention.ms": "5"}
    with used.admin() as admin:
        assert [it for it in admin.describe_configs(GROUP, ["old-hand"])["old-hand"] if it.source == "group"] == []
    used.must(f"backup restore {backup} --topics emptied")
    assert values(used, "emptied") == [b"old"]


def test_a_topic_that_the_last_run_missed_comes_from_an_earlier_point(used, backup):
    def topic(name, *records):
        return backup.topic(name, [[batch(0, *records)]])

    before = topic("sales", b"a"), topic("bills", b"a", b"b"), topic("dropped", b"a")
    backup.add_point(*before, groups=(group("books", ("sales", 0, 1), ("bills", 0, 1)),))
    missing = (Missing("topic", "bills", "no leader"),)
    backup.add_point(topic("sales", b"a", b"b"), groups=(group("books", ("sales", 0, 2)),), missing=missing)

    said = used.refusal(f"backup restore {backup}")
    assert "inexact" in said
    assert "--yes" in said
    assert values(used, "sales") == []
    facts = used.must(f"backup restore {backup} --yes --json").json
    assert {it["name"]: it["point"] for it in facts["topics"]} == {"sales": 2, "bills": 1}
    assert len(facts["inexact"]) == 1
    assert [values(used, name) for name in ("sales", "bills", "dropped")] == [[b"a", b"b"], [b"a", b"b"], []]
    assert (used.committed("books", "sales"), used.committed("books", "bills")) == (2, 1)

    assert used.must(f"backup restore {backup} --topics dropped --json").json["point"] == 1
    assert values(used, "dropped") == [b"a"]


def test_a_topic_that_no_run_could_read_fails_the_restore_of_the_others_at_its_end(used, backup):
    backup.add_point(backup.topic("seen", [[batch(0, b"a")]]), missing=(Missing("topic", "unseen", "no leader"),))
    assert "unseen: no point has it" in used.refusal(f"backup restore {backup} --yes")
    assert values(used, "seen") == [b"a"]


def test_a_backup_without_its_catalog_is_restored(used, backup):
    backup.add_point(backup.topic("unlisted", [[batch(0, b"a")]]))
    (backup.folder / "backup.json").unlink()
    used.must(f"backup restore {backup}")
    assert values(used, "unlisted") == [b"a"]


def test_a_name_with_several_topics_needs_a_choice(used, backup):
    backup.add_point(backup.topic("twice", [[batch(0, b"a", b"b")]]), at_ms=now_ms() - DAY_MS)
    backup.add_point(replace(backup.topic("twice", [[batch(0, b"new")]]), id="another"))
    said = used.refusal(f"backup restore {backup} --topics twice=then")
    assert "--point 1" in said
    assert "--point 2" in said
    used.must(f"backup restore {backup} --topics twice=then --at '3 hours ago'")
    assert values(used, "then") == [b"a", b"b"]


def test_a_user_at_a_terminal_is_asked_about_an_inexact_point(used, backup, monkeypatch):
    backup.add_point(backup.topic("blurred", [[batch(0, b"a")]]), inexact="a commit crossed it")
    assert "a commit crossed it" in " ".join(used.must(f"backup restore {backup} --dry-run").err.split())
    assert "--yes" in used.refusal(f"backup restore {backup} --json")
    monkeypatch.setattr("barnabas.cli.arguments.confirmation.at_terminal", lambda: True)
    for answer, restored in (("n\n", []), ("y\n", [b"a"])):
        asked = run_here("backup", "restore", str(backup), *used.options, stdin=answer)
        assert ("It is inexact" in asked.stderr, values(used, "blurred")) == (True, restored)


def schema(subject, id, text):
    return encode(SchemaVersion(Subject.read(subject), 1, id, Schema(f'"{text}"')))


def test_records_are_refused_beside_a_registry_that_reads_them_otherwise(used, backup):
    used.running.create_topic("_schemas", cleanup_policy="compact")
    with Producer(used.bootstrap) as producer:
        for key, value in (schema("other-value", 1, "string"), schema("any-value", 2, "int")):
            producer.send("_schemas", value, key=key)
    theirs = [schema("paid-value", 1, "long"), schema("agreed-value", 2, "int")]
    log = [batch(offset, value, key=key) for offset, (key, value) in enumerate(theirs)]
    records = {"paid": b"\0\0\0\0\1\2", "copied": b"\0\0\0\0\1\2", "agreed": b"\0\0\0\0\2\2", "text": b"tea"}
    topics = [backup.topic(name, [[batch(0, value)]]) for name, value in records.items()]
    backup.add_point(backup.topic("_schemas", [log], cleanup_policy="compact"), *topics)

    for words in ("--topics paid", "--topics paid=renamed", "--topics copied", "--skip-existing"):
        assert "schema id 1" in used.refusal(f"backup restore {backup} {words} --yes")
    used.must(f"backup restore {backup} --topics agreed,text")
    assert [len(values(used, name)) for name in records] == [0, 0, 1, 1]


@pytest.mark.costly
def test_a_broker_that_is_down_gets_its_replicas(backup):
    backup.add_point(backup.topic("wide", [[batch(0, b"a")]], replicas=3, min_insync_replicas=3))
    with cluster(brokers=3) as running:
        new = Site(running)
        running.brokers[2].stop()
        with new.admin() as admin:
            eventually(lambda: any(each.fenced for each in admin.describe_cluster().brokers), "it is fenced")
            new.must(f"backup restore {backup}")
            assert admin.describe_topics(["wide"])["wide"].replication_factor == 3
        assert own_settings(new, "wide") == {"min.insync.replicas": "3"}
        running.brokers[2].start()
        eventually(lambda: new.run("consume wide").out == "a\n", "the record is there")
