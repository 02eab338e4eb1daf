"""KafkaUser resources against a real cluster with passwords and ACLs."""

from functools import partial

import pytest
from cryptography.hazmat.primitives.serialization import pkcs12

from barnabas.client.admin import Admin, QuotaEntity
from barnabas.client.errors import AuthenticationFailed
from barnabas.kube.api.objects import MANAGED, SECRET, secret_data
from barnabas.kube.connect.spec import CONNECT
from barnabas.kube.users.reconciler import Users
from barnabas.protocol.acls import Acl, AclFilter, AclOperation, AclResource
from barnabas.testing import kafka
from tests.support.kube.entities import HOME, acls, authority, resource, secret, world_of

pytestmark = pytest.mark.cluster
user = partial(resource, "KafkaUser", authentication={"type": "scram-sha-512"})


@pytest.fixture(scope="module")
def running():
    with kafka(secure=True) as started:
        yield started


@pytest.fixture
async def world(running, monkeypatch):
    async with world_of(running, monkeypatch, Users) as made:
        yield made


def password_from(name, key="word"):
    return {"type": "scram-sha-512", "password": {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}}


async def logs_in(running, name, password):
    try:
        login = running.access.barnabas | {"sasl_username": name, "sasl_password": password}
        async with Admin(running.bootstrap, **login) as admin:
            await admin.list_topics()
    except AuthenticationFailed:
        return False
    return True


async def grants(world, name):
    rules = await world.admin.describe_acls(AclFilter(principal=f"User:{name}"))
    return [*map(str, rules), *(await world.admin.describe_quotas(QuotaEntity(user=name))).values()]


async def test_drift_is_undone_and_deletion_removes_all(world, running):
    item = await world.put(user("anna", "guest", authorization=acls("topic a Read"), quotas={"producerByteRate": 9}))
    password = world.entries("anna", "guest")["password"]
    await world.admin.set_password("anna", "other")
    await world.admin.set_password("anna", "other", mechanism="SCRAM-SHA-256")
    await world.admin.create_acls([Acl(AclResource.TOPIC, "*", "User:anna", AclOperation.ALL)])
    await world.admin.alter_quotas({QuotaEntity(user="anna"): {"producer_byte_rate": None, "consumer_byte_rate": 1}})
    await world.look(item)
    assert await grants(world, "anna") == ["allow User:anna read on topic a", {"producer_byte_rate": 9}]
    assert list((await world.admin.describe_users())["anna"]) == ["SCRAM-SHA-512"]
    await world.delete(await world.put(user("anna"), "ResourceConflict"))
    assert await logs_in(running, "anna", password)
    world.api.requests.clear()
    await world.look(item)
    assert world.api.writes == []
    await world.delete(item)
    assert (await logs_in(running, "anna", password), await grants(world, "anna")) == (False, [])


async def test_a_given_password_follows_its_secret_and_only_in_its_namespace(world, running):
    world.api.put(secret("given", {"word": "first"}))
    await world.put(user("far", "guest", authentication=password_from("given")), "no Secret given in the namespace")
    item = await world.put(user("near", authentication=password_from("given")))
    world.api.put(secret("given", {"word": "second"}))
    await world.look(item)
    assert [await logs_in(running, "near", each) for each in ("first", "second")] == [False, True]


async def test_a_password_of_strimzi_is_kept_until_its_secret_is_deleted(world, running):
    world.api.put(secret("moved", {"password": "old"}, labels={"strimzi.io/kind": "KafkaUser"}))
    item = await world.put(user("moved"))
    assert await logs_in(running, "moved", "old")
    world.api.delete(SECRET, HOME, "moved")
    await world.look(item)
    assert not await logs_in(running, "moved", "old")
    assert await logs_in(running, "moved", world.entries("moved")["password"])


async def test_a_certificate_replaces_the_password_and_follows_the_ca(world):
    item = await world.put(user("carl", authorization=acls("group g Read")))
    assert (await world.change(item, authentication={"type": "tls"}))["status"]["username"] == "CN=carl"
    assert "carl" not in await world.admin.describe_users()
    assert await grants(world, "carl") + await grants(world, "CN=carl") == ["allow User:CN=carl read on group g"]
    data = secret_data(world.api.get(SECRET, HOME, "carl"))
    assert "password" not in data
    _, certificate, _ = pkcs12.load_key_and_certificates(data["user.p12"], data["user.password"])
    assert certificate.subject.rfc4514_string() == "CN=carl"
    await world.look(item)
    assert secret_data(world.api.get(SECRET, HOME, "carl")) == data
    world.api.put(authority("clients"))
    await world.look(item)
    assert world.entries("carl")["user.crt"].encode() != data["user.crt"]
    await world.change(item, authentication={"type": "tls-external"})
    assert world.entries("carl") == {}


@pytest.mark.parametrize(
    ("item", "text"),
    [
        (user("admin", "guest"), "is a super user"),
        (user("boss", "guest", authentication={"type": "tls"}), "is a super user"),
        (user("shop-sql", "guest"), "a service's user"),
        (user("by-hand", "guest"), "exists already"),
        (user("wide", "guest", authorization=acls("cluster kafka-cluster Alter")), "allow alter on the cluster"),
        (user("wide", "guest", authorization=acls("cluster kafka-cluster ClusterAction")), "allow cluster-action"),
        (user("team-a.app", "team-a", authorization=acls("topic * Read")), "begin with team-a."),
        (user("by-hand", authentication=password_from("absent")), "SecretMissing"),
        (user("shop-kafka-0"), "belongs to something else"),
        (user("shop-cluster-ca"), "kept for the Secrets of a cluster"),
        (user("copy", authentication=password_from("shop-kafka-0", "node.pem")), "does not hand on"),
        (user("copy", authentication=password_from("shop-cluster-ca-state", "state.json")), "does not hand on"),
        (user("copy", authentication=password_from("../other")), "InvalidSpec"),
    ],
)
async def test_a_refused_user_changes_nothing(world, item, text):
    world.api.put(secret("shop-kafka-0", {"node.pem": "key"}, labels=dict(MANAGED)))
    await world.admin.set_password("by-hand", "secret")
    before = world.api.list(SECRET), await world.admin.describe_users(), await world.admin.describe_acls()
    await world.delete(await world.put(item, text))
    assert (world.api.list(SECRET), await world.admin.describe_users(), await world.admin.describe_acls()) == before


async def test_a_user_is_removed_although_its_spec_has_become_invalid(world):
    item = await world.put(user("dora"))
    await world.delete(await world.change(item, "InvalidSpec", authorization=acls("topic orders")))
    assert "dora" not in await world.admin.describe_users()


@pytest.mark.parametrize(
    ("name", "namespace", "operation", "added"),
    [("pipes", HOME, "Write", 4), ("onlooker", HOME, "Read", 0), ("team-a.pipes", "team-a", "Write", 0)],
)
async def test_the_user_of_workers_gets_what_guards_their_config_topic(world, name, namespace, operation, added):
    spec = {"groupId": name, "config": {"config.storage.topic": name}, "authentication": {"username": name}}
    connect = world.api.put(resource("KafkaConnect", "c", namespace, **spec))
    await world.until(lambda: world.context.cached(CONNECT))
    item = await world.put(user(name, namespace, authorization=acls(f"group {name} Read", f"topic {name} {operation}")))
    assert len(await grants(world, name)) == 2 + added
    assert (f"connect-cluster-{name}" in str(item["status"])) == bool(added)
    await world.delete(connect)
    await world.until(lambda: "ConnectAcls" not in str(world.live(item)["status"]))
    assert len(await grants(world, name)) == 2
