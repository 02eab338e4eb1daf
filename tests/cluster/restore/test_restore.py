"""`barnabas backup restore` into one broker, from backups that are written by hand."""

import socket

import pytest

from barnabas.backup.format import Quota
from barnabas.backup.restoring import restore
from barnabas.client import Acl, ClientError, NewTopic
from barnabas.client.admin import TOPIC, QuotaEntity
from barnabas.client.admin import Admin as AsyncAdmin
from barnabas.client.blocking import Consumer, Producer
from barnabas.client.errors import successes
from barnabas.operations.doctor import backups
from barnabas.operations.errors import OperationError
from barnabas.protocol.acls import AclFilter, AclOperation, AclResource
from barnabas.testing import kafka
from tests.cluster.mirror.test_secure_links import PASSWORD, properties, site
from tests.support.mirror_links import Site
from tests.support.waiting import eventually
from tests.support.written_backups import DAY_MS, WrittenBackup, batch, emptied, group, marker

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def new():
    with kafka() as running:
        yield Site(running)


@pytest.fixture
def backup(tmp_path):
    return WrittenBackup(tmp_path / "backup")


def own_settings(of, topic):
    with of.admin() as admin:
        return {it.name: it.value for it in admin.describe_configs(TOPIC, [topic])[topic] if it.source == "topic"}


def bounds(of, topic, number):
    with of.admin() as admin:
        return tuple(admin.list_offsets({(topic, number): at})[topic, number].offset for at in ("earliest", "latest"))


def test_records_keep_their_offsets(new, backup):
    gaps = (0, [[batch(3, b"a"), batch(9, b"b", b"c")], [batch(20, b"d")]], 25)
    trimmed = (101, [[batch(90, b"gone"), batch(100, b"cut", b"e"), batch(102, b"f")]], None)
    topic = backup.topic("shapes", gaps, trimmed, (70, [], None), [], cleanup_policy="compact", delete_retention_ms=1)
    offsets = ("shapes", 0, 10, "stairs"), ("shapes", 2, 70)
    queue = group("workers", ("shapes", 1, 102), kind="share", configs={"share.isolation.level": "read_committed"})
    backup.add_point(topic, groups=(group("readers", *offsets), queue))

    assert "create" in new.must(f"backup restore {backup} --dry-run").out
    assert new.read("shapes") == []
    new.must(f"backup restore {backup}")

    first = [(0, 3, b"a"), (0, 9, b"b"), (0, 10, b"c"), (0, 20, b"d")]
    assert new.read("shapes") == [*first, (1, 101, b"e"), (1, 102, b"f")]
    assert [bounds(new, "shapes", number) for number in range(4)] == [(0, 26), (101, 104), (70, 71), (0, 1)]
    assert own_settings(new, "shapes") == {"cleanup.policy": "compact", "delete.retention.ms": "1"}
    with new.admin() as admin:
        found = {place[1]: (it.offset, it.metadata) for place, it in admin.group_offsets("readers").items()}
        assert found == {0: (10, "stairs"), 2: (70, "")}
        assert admin.share_group_offsets("workers")["shapes", 1].start_offset == 102
    assert new.must("mirror status --json").json == []
    new.write("shapes", b"g")
    new.running.compact("shapes")
    assert new.read("shapes")[:5] == [*first, (0, 26, b"g")]


def test_transactions_end_and_new_producers_are_not_taken_for_old_ones(new, backup):
    log = [batch(number, b"open", producer=number) for number in range(20)]  # the ids that this cluster gives out next
    log += [batch(20, b"kept", producer=50), batch(21, b"aborted", producer=51)]
    backup.add_point(backup.topic("paid", [log, [marker(22, 50, commits=True), marker(23, 51, commits=False)]]))
    new.must(f"backup restore {backup}")
    with Producer(new.bootstrap, transactional_id="payer") as producer, producer.transaction():
        producer.send("paid", b"new")
    eventually(lambda: [value for _, _, value in new.read("paid")] == [b"kept", b"new"])


def test_a_topic_with_records_is_never_overwritten(new, backup):
    for name in ("full", "empty"):
        new.running.create_topic(name)
    new.write("full", b"mine")
    old = [backup.topic(name, [[batch(0, b"old")]], []) for name in ("full", "empty")]
    backup.add_point(*old, at_ms=1_700_000_000_500, groups=(group("audit", ("full", 0, 1)),))
    backup.add_point(backup.topic("full", [[batch(0, b"old", b"newer")]]), old[1])

    assert "full: the cluster has this topic, with records" in new.refusal(f"backup restore {backup}")
    new.must(f"backup restore {backup} --skip-existing")
    assert new.read("empty") == []
    new.must(f"backup restore {backup} --topics empty")
    new.must(f"backup restore {backup} --topics full=full-then --at '2023-11-14 22:13:20'")
    assert [new.read(name) for name in ("full", "empty", "full-then")] == [
        [(0, 0, it)] for it in (b"mine", b"old", b"old")
    ]
    assert (new.committed("audit", "full"), new.committed("audit", "full-then")) == (None, 1)
    assert "has no topic typo" in new.refusal(f"backup restore {backup} --topics typo")
    assert "Unknown topic config" in new.refusal(f"backup restore {backup} --topics full=other --set typo=1")
    assert "INVALID_TOPIC" in new.refusal(f"backup restore {backup} --topics 'full=a b'")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_with_members_is_not_moved(new, backup, protocol):
    name = f"busy-{protocol}"
    new.running.create_topic(f"{name}-input")
    new.write(f"{name}-input", b"a")
    backup.add_point(backup.topic(name, [[batch(0, b"a")]]), groups=(group(name, (name, 0, 1)),))
    with Consumer(new.bootstrap, group=name, group_protocol=protocol, auto_offset_reset="earliest") as consumer:
        consumer.subscribe([f"{name}-input"])
        next(iter(consumer))
        assert new.must(f"backup restore {backup} --json").json["unmoved_groups"] == {name: "it has members"}
    assert new.committed(name, name) is None


def test_old_records_get_a_day_and_a_smaller_cluster_what_it_can_give(new, backup):
    settings = {"min_insync_replicas": 2, "message_format_version": "3.0", "remote_storage_enable": "true"}
    old = [[batch(0, b"old", age_ms=30 * DAY_MS + 1)]]
    backup.add_point(backup.topic("aged", old, replicas=3, inherited={"retention.ms": "3600000"}, **settings))
    said = " ".join(new.must(f"backup restore {backup}").out.split())
    assert "`barnabas topic alter aged --set retention.ms=3600000`" in said
    assert own_settings(new, "aged") == {"min.insync.replicas": "1", "retention.ms": str(DAY_MS)}
    new.running.apply_retention()
    assert new.read("aged") == [(0, 0, b"old")]


def test_the_doctor_reports_a_raised_retention_until_it_is_set_back(new, backup, monkeypatch):
    def findings():
        found = new.run("doctor --json --between 0").json["findings"]
        return [it for it in found if "backup" in it["check"] or "alter clicks --set retention" in it["advice"]]

    backup.add_point(backup.topic("clicks", [[batch(0, b"a")]], retention_ms=3_600_000))
    new.must(f"backup restore {backup}")
    assert [(it["check"], it["severity"]) for it in findings()] == [("retention-raised", "note")]
    monkeypatch.setattr(backups, "_DAY_MS", 0)
    [finding] = findings()
    assert finding["severity"] == "warning"
    new.must(finding["advice"].split("`")[1].removeprefix("barnabas ") + " --yes")
    eventually(lambda: findings() == [])
    assert own_settings(new, "clicks") == {"retention.ms": "3600000"}


def test_a_restore_that_ended_before_its_first_topic_leaves_no_link(new, backup, monkeypatch):
    async def fail(*_):
        raise OperationError("killed")

    backup.add_point(backup.topic("early", [[batch(0, b"a")]]))
    with monkeypatch.context() as patch:
        patch.setattr("barnabas.backup.restoring.restore.restore_group_settings", fail)
        assert "killed" in new.refusal(f"backup restore {backup}")
    backup.add_point(backup.topic("early", [[batch(0, b"a", b"b")]]))
    assert new.must(f"backup restore {backup} --json").json["point"] == 2
    assert new.must("mirror status --json").json == []


def test_batches_that_the_cleaner_has_emptied_end_no_transaction(new, backup):
    log = [emptied(marker(0, 1, commits=False)), batch(1, b"kept", producer=1), emptied(batch(2, b"x", producer=2))]
    log += [marker(3, 2, commits=False), marker(4, 1, commits=True), emptied(marker(5, 3, commits=True))]
    backup.add_point(backup.topic("cleaned", [log], cleanup_policy="compact"))
    new.must(f"backup restore {backup}")
    assert new.read("cleaned") == [(0, 1, b"kept")]


@pytest.mark.parametrize("harm", ["corrupt", "missing"])
def test_a_bad_chunk_stops_only_its_topic_and_the_next_run_continues(new, backup, harm):
    bad, good = f"{harm}-bad", f"{harm}-good"
    topics = [backup.topic(name, [[batch(number, b"%d" % number)] for number in range(40)]) for name in (bad, good)]
    backup.add_point(*topics, groups=(group(harm, (bad, 0, 39), (good, 0, 2)),))
    file = backup.chunk_file(topics[0], 35)
    whole = file.read_bytes()
    file.write_bytes(whole[:-1] + b"!") if harm == "corrupt" else file.unlink()

    assert file.name in new.refusal(f"backup restore {backup}")
    assert (len(new.read(good)), new.committed(harm, good), new.committed(harm, bad)) == (40, 2, None)
    assert [offset for _, offset, _ in new.read(bad)] == list(range(35))
    with pytest.raises(ClientError, match="read-only"):
        new.write(bad, b"too early")
    assert "another restore has not finished" in new.refusal(f"backup restore {backup} --topics {bad}")

    file.write_bytes(whole)
    new.commit(harm, good, 7)
    backup.add_point(backup.topic("later", []))
    assert new.must(f"backup restore {backup} --json").json["point"] == 1
    assert (new.read(bad), new.committed(harm, bad), new.committed(harm, good)) == (new.read(good), 39, 7)


def test_a_failover_keeps_what_was_copied_and_the_loss_is_named(new, backup):
    topic = backup.topic("torn", [[batch(0, b"a")], [batch(1, b"b")]], cleanup_policy="compact")
    backup.add_point(topic)
    backup.chunk_file(topic, 1).unlink()
    new.refusal(f"backup restore {backup}")
    eventually(lambda: "restore-stopped" in new.run("doctor --between 0 --json").out, "the doctor's finding")
    [link] = new.run("mirror status --json").json
    new.must(f"mirror failover {link['name']} torn --yes")
    assert "and in the backup at 2" in " ".join(new.must(f"backup restore {backup}").err.split())
    assert (new.read("torn"), own_settings(new, "torn")) == ([(0, 0, b"a")], {"cleanup.policy": "compact"})


def test_brokers_that_cannot_reach_the_command_are_named(new, backup):
    backup.add_point(backup.topic("far", []))
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        hasty = Site(new.running, ["--timeout", "10"])
        said = hasty.refusal(f"backup restore {backup} --advertise 127.0.0.1:{closed.getsockname()[1]}")
    assert "broker 1 cannot connect to this command" in said
    assert "--listen" in said
    assert new.must("mirror status --json").json == []


@pytest.mark.costly
def test_only_an_administrator_restores_and_only_the_brokers_read(backup, tmp_path, monkeypatch):
    from barnabas.backup.restoring import restore

    acl = Acl(AclResource.TOPIC, "orders", "User:anna", AclOperation.READ)
    quota = Quota(user="anna", limits={"producer_byte_rate": 1e6})
    backup.add_point(backup.topic("orders", [[batch(0, b"secret")]]), acls=(acl,), quotas=(quota,))
    unreached_by, protocols = restore.unreached_by, []

    async def try_another_password(cluster, source):
        protocols.append(source.security["security_protocol"])
        with pytest.raises(ClientError):
            async with AsyncAdmin(source.bootstrap, timeout=2, **source.security | {"sasl_password": "wrong"}) as other:
                await other.list_topics()
        return await unreached_by(cluster, source)

    monkeypatch.setattr(restore, "unreached_by", try_another_password)
    with kafka(secure=True) as running:
        new = site(running, tmp_path / "admin")
        with new.admin() as admin:
            admin.set_password("bob", PASSWORD)
            successes(admin.create_acls([Acl("topic", "*", "User:bob", "all")]))
        bob = Site(running, ["--command-config", properties(tmp_path / "bob", running.access, "bob", PASSWORD)])
        eventually(lambda: "only an administrator" in bob.refusal(f"backup restore {backup}"))

        new.must(f"backup restore {backup}")
        assert (new.read("orders"), protocols) == ([(0, 0, b"secret")], ["SASL_SSL"])
        with new.admin() as admin:
            assert admin.describe_acls(AclFilter(principal="User:anna")) == [acl]
            eventually(lambda: admin.describe_quotas() == {QuotaEntity(user="anna"): quota.limits})


def test_a_deleted_topic_comes_from_the_newest_point_that_has_it(new, backup):
    for names in (["gone"], ["gone"], ["other"]):
        backup.add_point(*(backup.topic(name, [[batch(0, b"a")]]) for name in names))
    assert "--point 2" in new.refusal(f"backup restore {backup} --topics gone --point 3")
    assert "topic ty.*: no point has it" in new.refusal(f"backup restore {backup} --topics 'gone, ty.*'")
    assert new.must(f"backup restore {backup} --topics gone --json").json["point"] == 2


def test_a_client_that_creates_the_topic_again_is_named(new, backup, monkeypatch):
    async def late(self, topics):
        await self._admin.create_topics([NewTopic("raced", 1, 1)])
        await create(self, topics)

    create = restore._Restore._create
    backup.add_point(backup.topic("raced", [[batch(0, b"a")]]))
    with monkeypatch.context() as patch:
        patch.setattr(restore._Restore, "_create", late)
        patch.setattr(restore, "_CREATION_SECONDS", 0.1)
        assert "a client has created raced again" in new.refusal(f"backup restore {backup}")
    new.must("topic delete raced --yes")
    new.must(f"backup restore {backup}")
    assert new.read("raced") == [(0, 0, b"a")]
