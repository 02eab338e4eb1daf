"""A restore brings users back with their passwords, and the new cluster's timer then continues the backup."""

import json
import shutil
from dataclasses import replace

import pytest

from barnabas.backup.format import metadata_name
from barnabas.client.blocking import Admin, Producer
from barnabas.protocol.acls import Acl, AclOperation, AclResource
from barnabas.testing import kafka
from tests.support.cli.command_harness import run_here
from tests.support.waiting import eventually

pytestmark = [pytest.mark.cluster, pytest.mark.costly]

MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512")


class Cluster:
    def __init__(self, running, directory):
        self.running, self._directory = running, directory
        self._client = directory.with_suffix(".properties")
        self._client.write_text(running.access.properties)

    def admin(self):
        return Admin(self.running.bootstrap, **self.running.access.barnabas)

    def users(self):
        with self.admin() as admin:
            return sorted(admin.describe_users())

    def send(self, user, password, mechanism="SCRAM-SHA-512"):
        login = replace(self.running.access, username=user, password=password).barnabas
        with Producer(self.running.bootstrap, **login | {"sasl_mechanism": mechanism}) as producer:
            producer.send("orders", b"a")

    def command(self, *words, code=0):
        done = run_here(*map(str, words), "--command-config", str(self._client))
        assert done.returncode == code, done.stderr
        return done

    def restore(self, backup, *words):
        return json.loads(self.command("backup", "restore", backup, "--json", *words).stdout)

    def timer(self, backup, interval="1h"):
        metadata = next(self._directory.glob("**/__cluster_metadata-0/quorum-state")).parents[1]
        file = self._directory.with_suffix(".timer")
        own = f"backup.url={backup}\nbackup.metadata.dir={metadata}\nbackup.interval={interval}\n"
        file.write_text(f"{self.running.access.properties}\n{own}")
        return run_here("backup", "scheduled", str(file))


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    directory = tmp_path_factory.mktemp("old")
    with kafka(secure=True, topics=["orders"], directory=directory) as running:
        old = Cluster(running, directory)
        with old.admin() as admin:
            for user in ("anna", "ben"):
                admin.create_acls([Acl(AclResource.TOPIC, "orders", f"User:{user}", AclOperation.WRITE)])
                for mechanism in MECHANISMS:
                    admin.set_password(user, f"{user}'s", mechanism=mechanism)
        old.send("anna", "anna's")
        yield old


@pytest.fixture
def new(tmp_path):
    with kafka(secure=True, directory=tmp_path / "new") as running:
        yield Cluster(running, tmp_path / "new")


def test_users_return_once_and_the_timer_goes_on(old, new, tmp_path):
    backup, growing = tmp_path / "backup", tmp_path / "growing"
    assert old.timer(backup).returncode == 0
    shutil.copytree(backup, growing)
    with new.admin() as admin:
        admin.set_password("ben", "newer")
    eventually(lambda: "ben" in new.users())
    assert "is the backup of cluster" in new.timer(backup).stderr

    done = new.restore(backup, "--yes")
    assert (done["users"], done["missing_users"], done["inexact"]) == (["anna"], [], [])
    for mechanism in MECHANISMS:
        new.send("anna", "anna's", mechanism)
    new.send("ben", "newer")

    assert old.timer(growing).returncode == 0
    assert "is the backup of cluster" in new.timer(growing, "1ms").stderr, "the old cluster lives"
    assert "may still run" in " ".join(new.timer(backup).stderr.split()), "as in a rehearsal"
    assert "continues it" in (taken := new.timer(backup, "1ms")).stdout + taken.stderr
    assert (taken.returncode, new.timer(backup).returncode) == (0, 0)

    new.command("user", "remove", "anna", "--yes")
    eventually(lambda: "anna" not in new.users())
    done = new.restore(growing, "--yes", "--skip-existing", "--with-acls")
    assert (done["users"], done["missing_users"], new.users()) == ([], ["anna"], ["admin", "ben"])
    assert new.restore(growing, "--yes", "--skip-existing", "--with-users")["users"] == ["anna"]
    new.send("anna", "anna's")


def test_a_point_without_passwords_takes_earlier_ones_or_names_its_users(old, new, tmp_path):
    backup = tmp_path / "backup"
    assert old.timer(backup).returncode == 0
    old.command("backup", "run", backup)
    plan = new.restore(backup, "--dry-run")
    assert (plan["users"], plan["inexact"]) == (["anna", "ben"], ["the users and their passwords are those of point 1"])
    (backup / metadata_name(1)).unlink()
    said = " ".join(new.command("backup", "restore", backup, "--yes").stderr.split())
    assert "the users of point 1 are passed over" in said
    assert "no passwords for these users of its ACLs and quotas: anna, ben." in said
    assert new.users() == ["admin"]
