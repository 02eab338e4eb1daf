"""Groups, queues, brokers and transactions in a browser, on Barnabas and on Apache Kafka."""

from __future__ import annotations

from contextlib import ExitStack

import pytest

from barnabas import testing
from barnabas.client.admin import BROKER
from barnabas.client.errors import ClientError
from barnabas.console.frame.names import segment, visible
from barnabas.protocol.acls import Acl, AclOperation, AclResource
from tests.support.client.suite import unique
from tests.support.console.browser import MARKUP
from tests.support.console.chromium import Tab
from tests.support.console.lags import check_lags, groups_with_lags
from tests.support.console.running import running_console
from tests.support.console.scenes import Scenes
from tests.support.kafka import apache_kafka
from tests.support.waiting import eventually

pytestmark = pytest.mark.costly


@pytest.fixture
def scenes(site):
    with Scenes(site.bootstrap) as opened:
        yield opened


def follow(tab, title):
    with tab.page.expect_navigation():
        tab.page.locator("main").get_by_role("link", name=title, exact=True).first.click()


def until(tab, path, text):
    eventually(lambda: tab.go(path, None) and text in tab.text, f"{path} has {text!r}", 0.5)


def finish(tab):
    tab.page.wait_for_selector("[data-state]:not([data-state=running])")
    assert tab.page.get_attribute("[data-state]", "data-state") == "done", tab.text


@pytest.mark.turns("site")
def test_a_group_with_markup_in_its_names(tab, scenes):
    topic, group = scenes.topic("orders"), f"../{MARKUP}"
    scenes.commit(group, topic, 4, 7)
    with scenes.member(group, topic, client_id=MARKUP, group_instance_id=f"./{MARKUP}", group_protocol="consumer"):
        until(tab, "/groups?q=onerror", group)
        tab.check("groups")
        follow(tab, group)
        assert f"{MARKUP} on 127.0.0.1" in tab.text
        tab.check("group")
        follow(tab, "Reset offsets")
        assert f"Stop {MARKUP} on 127.0.0.1" in tab.text
    tab.go(f"/groups/{segment(group)}/members")
    tab.check("group-members")
    follow(tab, "Remove")
    tab.submit()
    follow(tab, "Reset offsets")
    tab.page.select_option("[name=target]", "shift-by")
    tab.page.fill("[name=value]", "-3")
    with tab.page.expect_navigation():
        tab.page.click("#preview")
    tab.check("group-reset")
    tab.submit(group)
    assert scenes.offsets(group) == [1, 4]
    with tab.page.expect_navigation():
        tab.page.locator("table").get_by_role("link", name="Delete").click()
    tab.submit(group)
    assert scenes.offsets(group) == []


@pytest.mark.turns("site")
def test_the_group_without_a_name(tab, scenes):
    scenes.commit("", scenes.topic("orders"), 4, 7)
    tab.go("/groups/~")
    follow(tab, "Reset offsets")
    tab.submit(visible(""))
    assert scenes.offsets("") == [0, 0]
    follow(tab, "Delete")
    tab.submit(visible(""))
    tab.go("/groups/~", 404)


@pytest.mark.turns("site")
def test_a_queue(tab, scenes):
    topic, queue = scenes.topic("mails"), f"queue/{MARKUP}"
    scenes.queue(queue, topic, 2, 10)
    tab.go(f"/groups/{segment(queue)}")
    follow(tab, "Reset offsets")
    tab.submit(queue)
    assert [each.start_offset for each in scenes.admin.share_group_offsets(queue).values()] == [0, 0]
    tab.go("/queues")
    tab.check("queues")
    follow(tab, queue)
    follow(tab, "Settings")
    follow(tab, "Set a value")
    tab.page.fill("[name=setting]", "share.delivery.count.limit")
    tab.page.fill("[name=value]", "3")
    tab.submit()
    assert tab.page.inner_text("tbody tr").split()[:3] == ["share.delivery.count.limit", "3", "group"]
    follow(tab, "Reset")
    tab.submit()
    tab.go(f"/do/group-delete-offsets?group={segment(queue).replace('~', '%')}&topic={topic}")
    tab.submit(queue)
    follow(tab, "Delete")
    tab.submit(queue)
    assert queue not in [each.group for each in scenes.admin.list_groups()]


@pytest.mark.turns("site")
def test_brokers_their_settings_and_a_cordon(tab, scenes):
    [broker] = scenes.broker_ids()
    until(tab, "/brokers", f"broker {broker}")
    tab.check("brokers")
    for title, text in (("Quorum", "leader"), ("Moves", "No partition is moving"), ("Shared settings", "all brokers")):
        follow(tab, title)
        assert text in tab.text
    tab.go(f"/brokers/{broker}/settings?q=max.connections.per.ip")
    follow(tab, "Change")
    tab.page.fill("[name=value]", "5000")
    tab.submit()
    assert scenes.setting(BROKER, str(broker), "max.connections.per.ip").value == "5000"
    tab.check("broker-settings")
    follow(tab, "Reset")
    tab.submit()
    try:
        follow(tab, "Cordon")
        tab.submit()
        until(tab, f"/brokers/{broker}", "cordoned")
        tab.check("broker")
    finally:  # the other tests need this broker
        tab.go(f"/do/broker-undo?broker={broker}")
        tab.submit()
    eventually(
        lambda: not isinstance(scenes.admin.create_topics([unique("again")]).popitem()[1], ClientError), pause=0.2
    )


@pytest.mark.turns("site")
def test_transactions(tab, scenes):
    topic, name = scenes.topic("paid", records=3), f"../{MARKUP}"
    scenes.hang(topic)
    with scenes.open_transaction(name, topic) as producer:
        until(tab, "/transactions", name)
        tab.check("transactions")
        follow(tab, name)
        tab.check("transaction")
        follow(tab, "Abort")
        tab.submit(name)
        with pytest.raises(ClientError):
            producer.commit_transaction()
    tab.go("/transactions/hanging")
    tab.page.fill("[name=topics]", topic)
    with tab.page.expect_navigation():
        tab.page.keyboard.press("Enter")
    tab.page.wait_for_selector("tbody tr")
    tab.check("hanging")
    follow(tab, "Abort")
    tab.submit(f"{topic}-0")
    tab.page.get_by_text("No transaction hangs").wait_for()


@pytest.fixture(params=["barnabas", pytest.param("kafka", marks=pytest.mark.proof)])
def two_brokers(request, chromium):
    if request.param == "kafka" and (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)
    start = apache_kafka.apache_kafka if request.param == "kafka" else testing.cluster
    with ExitStack() as stack:
        bootstrap = stack.enter_context(start(brokers=2, controllers=1)).bootstrap
        url = stack.enter_context(running_console(bootstrap))
        yield stack.enter_context(Tab(chromium, url)), stack.enter_context(Scenes(bootstrap))


def test_partitions_move(two_brokers):
    tab, scenes = two_brokers
    one, two = scenes.broker_ids()
    topic = scenes.topic("skewed", on=[one] * 4, records=12, size=500_000)
    tab.go(f"/do/broker-drain?broker={one}&throttle=1kB")
    tab.submit(str(one))
    tab.page.get_by_text("copied").wait_for()
    tab.check("drain-job")
    with tab.page.expect_navigation():
        tab.page.get_by_role("button", name="Stop").click()
    until(tab, "/brokers/moves", "1 kB/s")
    tab.check("moves")
    follow(tab, "Cancel all moves")
    tab.submit()
    until(tab, f"/brokers/{one}", "cordoned")
    follow(tab, "Undo cordon or drain")
    tab.submit()
    eventually(lambda: scenes.brokers_of(topic) == [one] * 4)

    eventually(lambda: not scenes.admin.describe_log_dirs([one])[one].log_directories[0].cordoned)
    tab.go("/do/balance?watch=0&throttle=100MB")
    with tab.page.expect_navigation():
        tab.page.click("#preview")
    tab.check("balance")
    tab.submit()
    finish(tab)
    assert scenes.brokers_of(topic) == [one, one, two, two]

    tab.go(f"/do/broker-drain?broker={two}")
    tab.submit(str(two))
    finish(tab)
    assert scenes.brokers_of(topic) == [one] * 4
    tab.go(f"/do/broker-fill?broker={two}&watch=0")
    tab.submit()
    finish(tab)
    assert scenes.brokers_of(topic) == [one, one, two, two]

    for replicas in ([one], [one, two], [two, one]):
        scenes.admin.alter_partition_reassignments({(topic, 0): replicas})
        eventually(lambda: not scenes.admin.list_partition_reassignments())
    until(tab, "/do/elect-leaders", f"leader of {topic}-0")
    tab.submit()
    scenes.admin.alter_configs(BROKER, {str(one): {"leader.replication.throttled.rate": "1000"}})
    until(tab, "/brokers/moves", "still throttled")
    follow(tab, "Remove the throttles")
    tab.submit()
    finish(tab)


def test_a_user_with_few_permissions(chromium):
    with testing.embedded(secure=True) as access, Scenes(access.bootstrap, **access.barnabas) as scenes:
        topic = scenes.topic("orders")
        for group in ("own", "other"):
            scenes.commit(group, topic, 1, 2)
        scenes.admin.set_password("guest", "guest's password", mechanism=access.barnabas["sasl_mechanism"])
        allowed = ((AclResource.GROUP, "own"), (AclResource.TOPIC, topic))
        scenes.admin.create_acls([Acl(kind, name, "User:guest", AclOperation.DESCRIBE) for kind, name in allowed])
        with running_console(access.bootstrap, security=access.barnabas, login=True) as url, Tab(chromium, url) as tab:
            tab.log_in("guest", "guest's password")
            until(tab, "/groups", "own")
            assert "other" not in tab.text
            follow(tab, "own")
            follow(tab, "Reset offsets")
            tab.submit("own")
            assert "Ask an administrator" in tab.text
            for path in ("/groups/other", "/brokers/1/settings", "/brokers/moves", "/brokers/1"):
                tab.go(path)
                assert "Ask an administrator" in tab.text
            tab.check("broker-denied")


@pytest.mark.turns("site")
def test_lag_counts_records(scenes):
    with groups_with_lags(scenes) as lags:
        check_lags(scenes.bootstrap, lags)
