"""The permissions that the manual lists are enough."""

import pytest

from barnabas.client import NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.protocol.acls import Acl, AclFilter
from barnabas.streams import App, tumbling
from tests.support.waiting import eventually

ME = "User:ANONYMOUS"
GUARDED = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
ACLS = [
    *(Acl("topic", name, ME, "read") for name in ("in", "names", "out")),
    Acl("topic", "out", ME, "write"),
    *(Acl("topic", "shop-", ME, it, pattern="prefixed") for it in ("create", "read", "write", "describe_configs")),
    Acl("group", "shop", ME, "read"),
    Acl("transactional_id", "shop-", ME, "write", pattern="prefixed"),
    # For the nodes, which have no login either, and for the clean-up. Any ACL closes the other operations.
    *(Acl("cluster", "kafka-cluster", ME, it) for it in ("cluster_action", "alter")),
]


@pytest.mark.barnabas(topics={"in": 1, "names": 1, "out": 1}, settings=GUARDED)
def test_an_application_starts_twice_with_the_permissions_of_the_manual(barnabas, tmp_path):
    with Producer(barnabas.bootstrap) as producer, Admin(barnabas.bootstrap) as admin:
        producer.send("names", b"Ada", key=b"a")
        producer.send("in", b"visit", key=b"a")
        assert not any(admin.create_acls(ACLS).values())
    for _ in range(2):
        app = App("shop", barnabas.bootstrap, state_dir=tmp_path, session_timeout=6)
        named = app.stream("in", value=str).join(app.global_table("names", value=str), lambda _, name: name)
        named.group_by(str).count(name="seen").to("out")
        with app.running() as instance:
            eventually(lambda: instance.status().state == "running")
            eventually(
                lambda: [(it.key, it.value) for it in barnabas.records("out", committed=True)] == [(b"Ada", b"1")]
            )
    with Admin(barnabas.bootstrap) as admin:
        admin.delete_acls(AclFilter(principal=ME))


@pytest.mark.barnabas(topics={"in": 1, "out": 1}, settings=GUARDED)
def test_it_keeps_late_records_and_names_the_command_for_a_changelog_that_it_may_not_alter(barnabas, tmp_path):
    by_age = {"cleanup.policy": "compact,delete", "delete.retention.ms": str(10**9)}
    with Producer(barnabas.bootstrap) as producer, Admin(barnabas.bootstrap) as admin:
        for timestamp in (600_000, 1):
            producer.send("in", b"%d" % timestamp, key=b"a", timestamp=timestamp)
        admin.create_topics([NewTopic("shop-seen-changelog", 1, configs=by_age)])
        assert not any(admin.create_acls(ACLS).values())
    app = App("shop", barnabas.bootstrap, state_dir=tmp_path, session_timeout=6, wait_for_backlog=False)
    app.stream("in").group_by_key().window(tumbling(60)).count(name="seen").to("out")
    with app.running() as instance:
        eventually(lambda: instance.status().state == "running")
        eventually(lambda: [it.value for it in barnabas.records("shop-dead-letters", committed=True)] == [b"1"])
        assert "`barnabas topic alter shop-seen-changelog --set cleanup.policy=compact`" in instance.status().warning
    with Admin(barnabas.bootstrap) as admin:
        admin.delete_acls(AclFilter(principal=ME))
