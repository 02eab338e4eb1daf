"""The pages of brokers, their settings, and all that a user with few permissions sees of these areas."""

from __future__ import annotations

import pytest

from barnabas.client.admin import BROKER
from barnabas.protocol.acls import Acl, AclOperation, AclResource
from tests.support.client.suite import unique
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.console.scenes import Scenes

LIMIT = "max.connections.per.ip"


@pytest.fixture(scope="module")
def scenes(kafka):
    with Scenes(kafka.bootstrap) as opened:
        yield opened


def test_the_list_the_quorum_and_one_broker(console, scenes):
    topic = scenes.topic("logged")
    assert console.until("/brokers", "broker 1").rows()[0][:3] == ["broker 1", "active", scenes.bootstrap]
    assert [row[1] for row in console.get("/brokers/quorum").rows()] == ["leader", "observer"]
    assert [row[:2] for row in console.until("/brokers/1", topic, q=topic).rows(1)] == [[topic, "0"], [topic, "1"]]
    assert "No partition is moving" in console.get("/brokers/moves").text
    assert "There is no broker 9" in console.get("/brokers/9", status=404).text


def test_actions_with_nothing_to_do_say_so(console):
    assert "Nothing needs to move" in console.preview("balance", watch="0").text
    assert "No partition needs an election" in console.preview("elect-leaders").text
    assert "No partition is moving" in console.preview("moves-cancel").text
    assert "is not cordoned" in console.preview("broker-undo", broker=1).text
    assert "no other broker takes" in console.preview("broker-drain", 400, broker=1).text
    assert "is running" in console.preview("broker-forget", 409, broker=1).text
    assert "is not an amount" in console.preview("balance", 400, throttle="fast").text


@pytest.mark.parametrize(("name", "source"), [("1", "broker"), ("default", "broker default")])
def test_a_setting_is_changed_and_reset(console, scenes, name, source):
    owner = {"kind": "broker", "name": name}
    assert console.act("setting-change", setting=LIMIT, value="5000", **owner).rows()[0][:3] == [LIMIT, "5000", source]
    assert 'value="5000"' in console.get("/do/setting-change", setting=LIMIT, **owner).html
    console.act("setting-reset", setting=LIMIT, **owner)
    assert scenes.setting(BROKER, "1", LIMIT).source == "default"
    assert (
        f"did you mean {LIMIT}?" in console.preview("setting-change", 400, setting=LIMIT[:-1], value="1", **owner).text
    )


def test_secrets_are_never_shown(secure_kafka):
    with running_console(secure_kafka.bootstrap, security=secure_kafka.access.barnabas) as url, Browser(url) as console:
        rows = console.get("/brokers/1/settings", q="password").rows()
        assert {row[1] for row in rows if row[0].endswith(".password")} == {"secret"}
        for setting in (
            "ssl.key.password",
            "listener.name.other.ssl.key.password",
            "listener.name.a.plain.sasl.jaas.config",
        ):
            page = console.preview("setting-change", None, kind="broker", name="1", setting=setting, value="hunter2")
            assert page.status in (200, 400)
            assert "hunter2" not in page.html


@pytest.mark.costly
def test_a_user_with_few_permissions(secure_kafka):
    access, user = secure_kafka.access, unique("guest")
    with Scenes(access.bootstrap, **access.barnabas) as scenes:
        seen, unseen, own, other = scenes.topic("seen"), scenes.topic("unseen"), unique("own"), unique("other")
        for group, topic in ((own, seen), (own, unseen), (other, seen)):
            scenes.commit(group, topic, 1, 2)
        scenes.admin.set_password(user, "guest's password", mechanism=access.barnabas["sasl_mechanism"])
        allowed = ((AclResource.GROUP, own), (AclResource.TOPIC, seen))
        scenes.admin.create_acls(Acl(kind, name, f"User:{user}", AclOperation.DESCRIBE) for kind, name in allowed)
        with (
            scenes.open_transaction(other, unseen) as producer,
            running_console(access.bootstrap, security=access.barnabas, login=True) as url,
            Browser(url) as console,
        ):
            console.post("/login", None, user=user, password="guest's password")
            assert [row[0] for row in console.until("/groups", own).rows()] == [own]
            page = console.get(f"/groups/{own}")
            assert {row[0] for row in page.rows(-1)} == {seen}
            assert unseen not in page.html
            assert "No transactional ids" in console.get("/transactions").text
            assert "The quorum is unknown" in console.get("/brokers/quorum").text
            assert console.get("/brokers").rows()[0][0] == "broker 1"
            for path in (
                f"/groups/{other}",
                f"/groups/{other}/members",
                f"/groups/{own}/settings",
                f"/transactions/id/{other}",
                "/transactions/hanging?age=1m",
                "/brokers/1",
                "/brokers/1/settings",
                "/brokers/moves",
            ):
                assert "Ask an administrator" in console.get(path).text, path
            console.act("group-reset", own, status=403, group=own, target="to-latest")
            console.act("group-delete", own, status=403, group=own)
            for action in ("balance", "broker-drain", "broker-cordon", "moves-cancel", "transaction-abort"):
                console.preview(action, 403, broker=1, id=other)
            producer.commit_transaction()
        assert scenes.offsets(own) == [1, 2, 1, 2]
