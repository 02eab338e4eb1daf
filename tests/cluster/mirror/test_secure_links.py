"""A link between two clusters with TLS, passwords and ACLs, whose user may only read."""

import re

import pytest

from barnabas import delays
from barnabas.client import Acl
from barnabas.client.errors import successes
from barnabas.protocol.acls import AclFilter, AclOperation, AclResource
from barnabas.testing import kafka
from tests.support.cli.command_harness import run_here
from tests.support.mirror_links import FAST, PATIENT, Site
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

PASSWORD = "only-for-this-test"


def properties(path, access, user=None, password=None):
    values = access.confluent_kafka | ({"sasl.username": user, "sasl.password": password} if user else {})
    copy = path.with_suffix(".pem")
    copy.write_bytes(access.authority.read_bytes())
    path.write_text("".join(f"{name}={value}\n" for name, value in (values | {"ssl.ca.location": copy}).items()))
    return str(path)


def site(running, path):
    return Site(running, ["--command-config", properties(path, running.access)], **running.access.barnabas)


def acls(of, user):
    with of.admin() as admin:
        return set(admin.describe_acls(AclFilter(principal=user)))


@pytest.mark.costly
def test_a_reader_is_enough_and_its_password_stays_secret(tmp_path):
    with kafka(secure=True, topics=["orders"]) as source, kafka(secure=True, directory=tmp_path / "new") as target:
        old, new = site(source, tmp_path / "old"), site(target, tmp_path / "own")
        copied = Acl(AclResource.TOPIC, "orders", "User:billing", AclOperation.READ)
        local = Acl(AclResource.TOPIC, "orders", "User:billing", AclOperation.DESCRIBE)
        with old.admin() as admin:
            admin.set_password("mirror", PASSWORD)
            rights = [("topic", "orders", "read"), ("topic", "orders", "describe_configs"), ("group", "*", "describe")]
            rights.append(("cluster", "kafka-cluster", "describe"))
            successes(admin.create_acls(Acl(kind, name, "User:mirror", what) for kind, name, what in rights))
            others = [
                Acl("topic", "other", "User:billing", "read"),
                Acl("cluster", "kafka-cluster", "User:billing", "alter"),
            ]
            successes(admin.create_acls([copied, *others]))
        with new.admin() as admin:
            admin.set_password("watcher", PASSWORD)
            successes(admin.create_acls([local, Acl("cluster", "kafka-cluster", "User:watcher", "describe")]))
        old.write("orders", b"a", b"b")
        old.commit("billing", "orders", 1)

        create = f"mirror create old --topics '.*' --groups '.*' --acls {FAST} --source-config"
        wrong = properties(tmp_path / "wrong", source.access, "mirror", "not-the-password")
        assert "the brokers cannot read the source" in new.refusal(f"{create} {wrong}")
        reader = properties(tmp_path / "reader", source.access, "mirror", PASSWORD)
        watcher = Site(
            target, ["--command-config", properties(tmp_path / "watcher", target.access, "watcher", PASSWORD)]
        )
        assert "CLUSTER_AUTHORIZATION_FAILED" in watcher.refusal(f"{create} {reader}")
        eventually(lambda: new.run(f"{create} {reader} --dry-run").code == 0, "the source knows the user")
        new.must(f"{create} {reader}")
        assert "CLUSTER_AUTHORIZATION_FAILED" in watcher.refusal("mirror failover old")

        new.wait_for_copy("old", "orders", 2)
        assert new.must(f"mirror verify old --source-config {reader} --json").json[0]["records"] == 2
        (tmp_path / "reader.pem").unlink()
        new.must("mirror alter old --throttle 1GB")  # the follower connects anew, without the file
        eventually(lambda: acls(new, "User:billing") == {copied, local})
        with old.admin() as admin:
            admin.delete_acls(AclFilter(principal="User:billing"))
        eventually(lambda: acls(new, "User:billing") == {local})

        new.must(f"mirror promote old {PATIENT}")
        assert new.committed("billing", "orders") == 1
        assert PASSWORD not in str(watcher.status("old"))
    folder = next((tmp_path / "new").rglob("__cluster_metadata-0")).parent
    for command in ("show", "dump"):
        shown = run_here("metadata", command, str(folder)).stdout
        assert "sasl_password" in shown
        assert PASSWORD not in shown


@pytest.mark.costly
def test_a_source_that_hides_its_waiting_topics_stops_the_promotion(tmp_path):
    with kafka(secure=True, topics=["orders"]) as source, kafka() as target:
        old, new = site(source, tmp_path / "old"), Site(target)
        with old.admin() as admin:
            admin.set_password("mirror", PASSWORD)
            rights = [("topic", "orders", "read"), ("topic", "orders", "describe_configs")]
            rights.append(("cluster", "kafka-cluster", "describe"))
            successes(admin.create_acls(Acl(kind, name, "User:mirror", what) for kind, name, what in rights))
            delays.enable(admin, "orders")
            eventually(lambda: "barnabas.delayed.forwarders" in {each.group for each in admin.list_groups()})
        reader = properties(tmp_path / "reader", source.access, "mirror", PASSWORD)
        new.must(f"mirror create old --topics orders {FAST} --source-config {reader}")

        said = " ".join(new.refusal("mirror promote old orders --dry-run --quiet 100ms").split())
        assert "topic barnabas.delayed.orders may be hidden" in said
        old.must(re.findall("`barnabas (acl allow .*?)`", said)[0].replace("USER", "mirror"))
        ended = new.must(f"mirror promote old orders --no-compare {PATIENT} --json")
        assert "barnabas.delayed.orders" in str(ended.json)
