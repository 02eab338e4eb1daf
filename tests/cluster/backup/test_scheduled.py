"""`barnabas backup scheduled` as the user of `secure init --backup`, and what the doctor says about it."""

import json
import socket
import time
from dataclasses import replace

import pytest
import trio

from barnabas.backup.format import metadata_name
from barnabas.backup.saving import lock, moment
from barnabas.client.blocking import Admin, Producer
from barnabas.deploy.secure.backup_settings import BACKUP_GRANTS
from barnabas.local.services.grants import acls_of
from barnabas.operations.backup_status import TOPIC
from barnabas.operations.events import ignore
from barnabas.operations.metadata_backup.archive import Backup
from barnabas.protocol.acls import Acl, AclOperation, AclPermission, AclResource
from barnabas.testing import kafka
from tests.support.cli.command_harness import run_here
from tests.support.saved_backups import Saved
from tests.support.waiting import eventually

pytestmark = [pytest.mark.cluster, pytest.mark.costly]


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("cluster")


@pytest.fixture(scope="module")
def running(directory):
    with kafka(secure=True, directory=directory) as started:
        yield started


class Site:
    def __init__(self, running, admin, directory, folder):
        self.running, self.admin, self.saved = running, admin, Saved(folder / "backup")
        self.client, self.file = folder / "client.properties", folder / "backup.properties"
        self.client.write_text(running.access.properties)
        metadata = next(directory.glob("**/__cluster_metadata-0/quorum-state")).parents[1]
        own = replace(running.access, username="backup", password="secret").properties
        self.file.write_text(f"{own}\nbackup.url={folder}/backup\nbackup.metadata.dir={folder},{metadata}\n")

    def write(self, **how):
        with Producer(self.running.bootstrap, **self.running.access.barnabas) as producer:
            producer.send("orders", b"a", **how)

    def allow(self, acls):
        self.admin.create_acls(acls)
        eventually(lambda: set(acls) <= set(self.admin.describe_acls()), "the ACLs")

    def set(self, line):
        self.file.write_text(f"{self.file.read_text()}{line}\n")

    def run(self, *words):
        return run_here("backup", "scheduled", str(self.file), *words)

    def findings(self):
        done = run_here("doctor", "--json", "--between", "0", "--command-config", str(self.client))
        found = json.loads(done.stdout)["findings"]
        return [(it["check"], it["problem"]) for it in found if "the backup" in it["entity"] + it["problem"]]


@pytest.fixture
def site(running, directory, tmp_path):
    running.create_topic("orders", retention_ms=-1)
    with Admin(running.bootstrap, **running.access.barnabas) as admin:
        admin.set_password("backup", "secret", mechanism="SCRAM-SHA-512")
        site = Site(running, admin, directory, tmp_path)
        site.allow(acls_of("backup", BACKUP_GRANTS))
        yield site
    running.reset()


def test_the_least_acls_save_everything_and_the_doctor_knows_the_last_run(site, tmp_path):
    site.write()
    site.running.create_queues(["jobs"])
    site.admin.alter_group_offsets("billing", {("orders", 0): 1})
    assert site.findings() == [], "a new cluster has not missed a run"
    site.running.create_topic("old", retention_ms=-1)
    with Producer(site.running.bootstrap, **site.running.access.barnabas) as producer:
        producer.send("old", b"a", timestamp=int(time.time() - 4 * 3600) * 1000)
    assert site.findings() == [("backup-overdue", "has never succeeded")]
    done = site.run()
    assert (done.returncode, done.stderr, site.findings()) == (0, "", [])
    point = site.saved.point()
    assert (set(point.acls), site.saved.values("orders")) == (acls_of("backup", BACKUP_GRANTS), [b"a"])
    assert {group.name for group in point.groups} == {"billing", "jobs"}
    assert "backup" in str(Backup.read(tmp_path / "backup" / metadata_name(1)).image.users)
    assert site.saved.command("verify").returncode == 0
    site.set("backup.interval=1ms")
    assert json.loads(site.run("--json").stdout)["point"]["added"] == 0
    eventually(lambda: [check for check, _ in site.findings()] == ["backup-overdue"], "overdue")


@pytest.mark.parametrize("denied", [AclOperation.READ, AclOperation.ALL])
def test_a_forbidden_topic_is_never_silently_missing(site, denied):
    site.write()
    site.allow([Acl(AclResource.TOPIC, "orders", "User:backup", denied, AclPermission.DENY)])
    done = site.run()
    assert (done.returncode, "not saved: topic orders: " in done.stderr) == (1, True)
    [(check, problem)] = site.findings()
    assert (check, "point 1 lacks topic orders" in problem) == ("backup-failed", True)
    site.set("backup.exclude.topics=logs, ord.*")
    assert (site.run().returncode, site.findings()) == (0, [])


def test_the_doctor_hears_of_three_inexact_points_in_a_row(site, monkeypatch):
    async def without_a_gap(cluster, partitions, read):
        return await read(), "there was no gap"

    site.write()
    with monkeypatch.context() as patch:
        patch.setattr(moment, "read_between_commits", without_a_gap)
        assert (site.run().returncode, site.run().returncode, site.findings()) == (0, 0, [])
        site.run()
    assert site.findings() == [("backup-inexact", "its last 3 points are inexact")]
    assert (site.run().returncode, site.findings()) == (0, [])


def test_a_user_who_cannot_list_all_topics_is_told_so(site):
    site.allow([Acl(AclResource.CLUSTER, "kafka-cluster", "User:backup", AclOperation.ALL, AclPermission.DENY)])
    assert "not saved: topics that this user may not see" in site.run().stderr


def test_the_second_host_does_not_fail(site, monkeypatch):
    async def beside_another_run():
        async with lock.locked(site.saved.store, ignore):
            return await trio.to_thread.run_sync(site.run)

    monkeypatch.setattr(lock, "RENEW_SECONDS", 0.05)
    during = trio.run(beside_another_run)
    assert (during.returncode, "Nothing to do" in during.stderr, site.run().returncode) == (0, True, 0)
    monkeypatch.setattr(socket, "gethostname", lambda: "second")
    monkeypatch.setenv("TRIGGER_UNIT", "barnabas-backup.timer")
    after = site.run()
    assert (after.returncode, "has just taken the backup" in after.stderr) == (0, True)
    assert (len(trio.run(site.saved.store.points)), site.findings()) == (1, [])
    monkeypatch.delenv("TRIGGER_UNIT")
    assert site.run().stdout.startswith("Saved point"), "a person has started this run"


def test_the_timer_repairs_a_chunk_and_tells_the_doctor_of_one_that_it_cannot(site, tmp_path, monkeypatch):
    def spoil_and_run():
        [chunk] = tmp_path.glob("backup/chunks/orders/0/*")
        chunk.write_bytes(chunk.read_bytes()[:-1] + b"!")
        return site.run()

    site.write()
    site.run()
    assert (spoil_and_run().returncode, site.saved.command("verify").returncode, site.findings()) == (0, 0, [])
    site.admin.delete_records({("orders", 0): 1})
    with monkeypatch.context() as patch:
        patch.setattr(socket, "gethostname", lambda: "second")
        assert spoil_and_run().returncode == 1
    monkeypatch.setenv("TRIGGER_UNIT", "barnabas-backup.timer")
    assert "has just taken" in site.run().stderr
    monkeypatch.delenv("TRIGGER_UNIT")
    [(check, problem)] = site.findings()
    assert (check, "earlier points lack records of orders-0" in problem) == ("backup-failed", True)
    assert (site.run().returncode, site.findings()) == (0, [])


def test_a_rebuilt_cluster_does_not_make_an_empty_point_the_newest(site):
    assert site.run().returncode == 0
    site.admin.delete_topics(["orders", TOPIC])
    eventually(lambda: not [each for each in site.admin.list_topics() if not each.internal], "no topics")
    for _ in range(2):
        assert "may be a new one" in site.run().stderr
    assert [check for check, _ in site.findings()] == ["backup-failed"]
    assert (site.run("--full").returncode, site.run().returncode, site.findings()) == (0, 0, [])


@pytest.mark.parametrize("denied", [AclOperation.READ, AclOperation.ALL])
def test_a_user_who_may_not_read_the_outcomes_gets_no_warning(site, denied):
    site.write(timestamp=int(time.time() - 4 * 3600) * 1000)
    assert site.run().returncode == 0
    site.allow([Acl(AclResource.TOPIC, TOPIC, "User:backup", denied, AclPermission.DENY)])
    site.client.write_text(replace(site.running.access, username="backup", password="secret").properties)
    assert site.findings() == []
