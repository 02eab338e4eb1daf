"""`barnabas mirror` between two clusters. Each test has its own link, topics and groups."""

import httpx
import pytest

from barnabas.client.admin import TOPIC
from barnabas.client.blocking import Consumer, Producer
from barnabas.client.errors import ClientError
from barnabas.testing import kafka, schema_registry
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.mirror_links import FAST, PATIENT, Site
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def old():
    with kafka(settings={"log.retention.ms": -1}) as running:
        yield Site(running)


@pytest.fixture(scope="module")
def new():
    with kafka() as running:
        yield Site(running)


def link(old, new, name, more=""):
    """A link for the topics and groups that begin with its name."""
    patterns = f"--topics '{name}.*' --groups '{name}.*'"
    return new.must(f"mirror create {name} --source-bootstrap {old.bootstrap} {patterns} {FAST} {more}")


def settings(site, topic):
    with site.admin() as admin:
        return {
            each.name: each.value for each in admin.describe_configs(TOPIC, [topic])[topic] if each.source == "topic"
        }


def test_a_move_keeps_records_and_offsets(old, new):
    old.running.create_topic("move", 2)
    old.write("move", b"a", b"b", b"c")
    old.write("move", b"d", partition=1)
    assert link(old, new, "move").out == "created mirror link move, which copies 1 topic\n"
    new.wait_for_copy("move", "move", 3, 1)
    assert ["move", "copying", "2", "0", "0s"] in new.run("mirror status move").words
    with pytest.raises(ClientError):
        new.write("move", b"too early")
    assert "gets its partitions from the source" in new.refusal("topic alter move --partitions 3")
    assert "still has read-only topics: move" in new.refusal("mirror delete move")

    new.must("mirror alter move --sync-interval 1h")  # so only the promotion can copy this offset
    old.write("move", b"e")
    old.commit("move-billing", "move", 4)
    assert new.must(f"mirror promote move {PATIENT}").out == "move is writable\n"
    assert new.read("move") == old.read("move")
    assert new.committed("move-billing", "move") == 4
    new.write("move", b"f")
    assert [value for partition, offset, value in new.read("move") if partition == 0 and offset >= 4] == [b"f"]
    assert [(each["records"], each["difference"]) for each in new.must("mirror verify move --json").json] == [
        (4, None),
        (1, None),
    ]
    assert new.status("move")["state"] == "ended"
    old.write("move", b"from a forgotten producer")
    assert "only the source has offset 4; copying ended" in new.run("mirror verify move --json").json[0]["difference"]
    new.must("mirror delete move")
    assert "there is no mirror link move" in new.refusal("mirror status move")
    new.write("move", b"g")


def test_topics_partitions_and_settings_follow(old, new):
    assert "no topic that matches" in link(old, new, "grow", "--exclude-topics grow-not").err
    old.running.create_topic("grow-not")
    old.must("topic create grow --config segment.ms=700000 --config min.insync.replicas=1")
    new.wait_for_copy("grow", "grow", 0)
    pinned = {
        "cleanup.policy": "delete",
        "delete.retention.ms": "86400000",
        "retention.bytes": "-1",
        "retention.ms": "-1",
    }
    assert settings(new, "grow") == pinned | {"segment.ms": "700000"}
    old.must("topic alter grow --partitions 2")
    old.must("config alter topic grow --delete segment.ms --set retention.ms=99000000")
    old.write("grow", b"a", partition=1)
    new.wait_for_copy("grow", "grow", 0, 1)
    eventually(lambda: settings(new, "grow") == pinned | {"retention.ms": "99000000"})
    assert [each["name"] for each in new.status("grow")["topics"]] == ["grow"]


def test_a_topic_of_this_cluster_is_never_taken_over(old, new):
    for site in (old, new):
        site.running.create_topic("own")
    create = f"mirror create own --source-bootstrap {old.bootstrap} --topics 'own.*' {FAST}"
    assert "this cluster has topics with the same names: own." in new.refusal(create)
    new.must(f"{create} --exclude-topics own")
    assert "topic own is not copied" in new.must("mirror alter own --exclude-topics ''").err
    assert "topic own is not copied" in new.refusal("mirror promote own --wait 0s --quiet 0s")
    new.write("own", b"still ours")


def test_a_promotion_names_who_is_still_at_work(old, new):
    old.running.create_topic("busy")
    old.write("busy", b"a")
    link(old, new, "busy")
    with (
        Producer(old.bootstrap, transactional_id="busy", transaction_timeout=800) as producer,
        Consumer(old.bootstrap, group="busy-readers", topics=["busy"], auto_offset_reset="earliest") as consumer,
    ):
        next(iter(consumer))
        consumer.commit({("busy", 0): 1})
        producer.begin_transaction()
        producer.send("busy", b"open")
        producer.flush()
        refusal = new.refusal("mirror promote busy --wait 0s --quiet 0s")
        assert "a transaction is open in busy-0 at the source (producer id " in refusal
        assert "group busy-readers still has members at the source" in refusal
        assert new.topic("busy", "busy")["state"] == "copying"
        producer.commit_transaction()
    new.must(f"mirror promote busy {PATIENT}")
    assert new.read("busy") == [(0, 0, b"a"), (0, 1, b"open")]


def test_a_group_that_has_moved_keeps_its_offsets(old, new):
    old.running.create_topic("early")
    old.write("early", b"a", b"b", b"c")
    for group in ("early-moved", "early-active", "early-witness"):
        old.commit(group, "early", 1)
    link(old, new, "early")
    eventually(lambda: new.committed("early-moved", "early") == new.committed("early-active", "early") == 1)
    with Consumer(new.bootstrap, group="early-active", topics=["early"], enable_auto_commit=False) as consumer:
        assert next(iter(consumer)).value == b"b"
        new.commit("early-moved", "early", 3)
        for group in ("early-moved", "early-active", "early-witness"):
            old.commit(group, "early", 2)
        old.commit("early-witness", "early", 1000)
        eventually(lambda: new.committed("early-witness", "early") == 3, "the offset is cut to the copy's end")
        assert (new.committed("early-moved", "early"), new.committed("early-active", "early")) == (3, 1)


def test_a_reset_at_the_source_during_a_pause_follows(old, new):
    old.running.create_topic("replay")
    old.write("replay", b"a", b"b", b"c")
    warnings = link(old, new, "replay", "--topics misspelt").err
    assert "no topic that matches misspelt" in warnings
    old.commit("replay-readers", "replay", 3)
    eventually(lambda: new.committed("replay-readers", "replay") == 3)
    eventually(lambda: new.run("mirror promote replay --dry-run --quiet 0s").out == "would promote replay\n")
    new.must("mirror pause replay")
    old.commit("replay-readers", "replay", 1)
    new.must("mirror resume replay")
    new.must(f"mirror promote replay {PATIENT}")
    assert new.committed("replay-readers", "replay") == 1


def test_an_offset_that_stands_still_is_committed_again(old, new, monkeypatch):
    def commits():
        return sum(b"still-readers" in each.key for each in new.running.records("__consumer_offsets"))

    old.running.create_topic("still")
    old.commit("still-readers", "still", 0)
    link(old, new, "still")
    eventually(lambda: new.committed("still-readers", "still") == 0)
    before = commits()
    monkeypatch.setattr("barnabas.broker.mirroring.following.groups._RENEW_SECONDS", 0)
    eventually(lambda: commits() > before)


def test_a_reversal_deletes_only_what_it_has_listed(old, new, monkeypatch):
    old.running.create_topic("asked")
    assert "no matching group" in link(old, new, "asked").err
    new.must(f"mirror promote asked {PATIENT}")
    old.write("asked", b"listed")
    monkeypatch.setattr("barnabas.cli.mirror.command._agree", lambda *_: old.write("asked", b"during the question"))
    assert "still write to asked-0" in old.refusal(f"mirror reverse asked --source-bootstrap {new.bootstrap}")
    assert len(old.read("asked")) == 2


def test_failover_and_the_way_back(old, new):
    old.running.create_topic("site")
    old.write("site", b"a", b"b")
    link(old, new, "site")
    new.wait_for_copy("site", "site", 2)
    new.must("mirror pause site")
    old.write("site", b"lost", b"lost too")
    old.commit("site-readers", "site", 4)
    assert "the link is paused" in new.refusal("mirror promote site")
    assert "site: 0 records known to be missing, and any that" in " ".join(new.must("mirror failover site").err.split())
    new.write("site", b"c", b"d", b"e")

    back = f"mirror reverse site --source-bootstrap {new.bootstrap}"
    assert "site-0: the records at 2 offsets from 2 on never reached the source" in old.refusal(back)
    assert len(old.read("site")) == 4
    old.must(f"{back} --discard")
    assert old.committed("site-readers", "site") == 2
    old.must(f"mirror promote site {PATIENT}")
    assert old.read("site") == new.read("site")
    assert [value for _, _, value in old.read("site")] == [b"a", b"b", b"c", b"d", b"e"]

    new.must("mirror verify site")

    old.write("site", b"f")
    new.must(f"mirror reverse site --source-bootstrap {old.bootstrap}")
    eventually(lambda: new.read("site") == old.read("site"))


@pytest.mark.long
def test_a_copy_outlives_its_source_until_the_operator_decides(old, new):
    old.running.create_topic("again")
    old.write("again", b"first", b"second")
    link(old, new, "again")
    new.wait_for_copy("again", "again", 2)
    old.must("topic delete again")
    old.must("topic create again --partitions 2 --config cleanup.policy=compact")
    old.write("again", b"other")
    eventually(lambda: new.topic("again", "again")["state"] == "stopped")
    assert "to go on: barnabas mirror recover again again" in new.run("mirror status again").out
    assert "the whole copy is deleted" in new.refusal("mirror recover again again")
    assert new.run("mirror verify again").code == 1
    assert (len(new.read("again")), settings(new, "again")["cleanup.policy"]) == (2, "delete")
    new.must("mirror recover again again --discard")
    new.wait_for_copy("again", "again", 1, 0)
    assert new.read("again") == [(0, 0, b"other")]


def test_the_copy_goes_on_after_retention_has_outrun_it(old, new):
    old.running.create_topic("late")
    old.write("late", b"a")
    link(old, new, "late")
    new.wait_for_copy("late", "late", 1)
    new.must("mirror pause late")
    old.write("late", b"b", b"c", b"d")
    with old.admin() as admin:
        assert admin.delete_records({("late", 0): 3}) == {("late", 0): 3}
    new.must("mirror resume late")
    eventually(lambda: new.topic("late", "late")["state"] == "stopped")
    assert new.topic("late", "late")["partitions"][0]["stop"]["reason"] == "outrun"
    assert "the source begins only at 3" in new.run("mirror verify late --json").json[0]["difference"]
    assert "barnabas mirror recover late late" in new.refusal("mirror promote late")
    assert "mirror-stopped" in [each["check"] for each in new.run("doctor --between 0 --json").json["findings"]]
    new.must("mirror recover late --discard")
    new.wait_for_copy("late", "late", 4)
    assert new.read("late") == [(0, 3, b"d")]


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ("bad --source-bootstrap {old}", "name the topics to copy"),
        ("bad --topics x", "name the source"),
        ("bad --source-bootstrap {old} --topics '*'", "`.*` matches any name"),
        ("bad --source-bootstrap {new} --topics x", "The source is this cluster itself."),
        ("bad --source-bootstrap nowhere --topics x", "is not host:port"),
        ("'a b' --source-bootstrap {old} --topics x", "A link's name has up to 100"),
        ("bad --source-bootstrap {old} --topics x --acls", "this cluster has no authorizer"),
        ("bad --source-bootstrap {old} --topics 'x{{1,2}}' --exclude-topics a,b", "'a,b' has a comma"),
    ],
)
def test_mistakes_create_nothing(old, new, options, text):
    assert text in new.refusal("mirror create " + options.format(old=old.bootstrap, new=new.bootstrap))
    assert "bad" not in [each["name"] for each in new.run("mirror status --json").json]


def test_the_console_shows_and_pauses_a_link(old, new):
    old.running.create_topic("shown")
    link(old, new, "shown")
    with running_console(new.bootstrap) as url, Browser(url) as console:
        eventually(lambda: "shown" in console.get("/mirrors").text)
        assert old.bootstrap in console.get("/mirrors/shown").text
        assert "Paused mirror link shown." in console.act("mirror-pause", link="shown").text
        console.get("/mirrors/none", 404)
    assert new.status("shown")["state"] == "paused"


@pytest.mark.long
def test_schemas_keep_their_ids(old, new):
    def register(url, subject, kind):
        return httpx.post(
            f"{url}/subjects/{subject}/versions", json={"schema": f'"{kind}"'}, timeout=120, trust_env=False
        )

    with schema_registry(old.bootstrap) as url:
        ids = [register(url, subject, kind).json()["id"] for subject, kind in (("a", "int"), ("b", "string"))]
    new.must(f"mirror create schemas --source-bootstrap {old.bootstrap} --schemas")
    with schema_registry(new.bootstrap) as url:
        address = f"{url}/schemas/ids/{ids[1]}"
        eventually(lambda: httpx.get(address, timeout=120, trust_env=False).json().get("schema") == '"string"')
        assert register(url, "c", "long").is_error
        new.must(f"mirror promote schemas {PATIENT}")
        assert register(url, "c", "long").json()["id"] > max(ids)


@pytest.mark.long
def test_a_reset_of_the_fixture_removes_links(old):
    old.running.create_topic("reset")
    with kafka() as running:
        running.reset()
        link(old, Site(running), "reset")
        running.reset()
        assert Site(running).must("mirror status --json").json == []
        assert Site(running).must("topic list --json").json == []


def test_a_group_that_is_further_here_holds_a_promotion_up_until_it_is_named(old, new):
    old.running.create_topic("ahead")
    old.write("ahead", b"a", b"b", b"c")
    link(old, new, "ahead")
    old.commit("ahead-witness", "ahead", 3)
    eventually(lambda: new.committed("ahead-witness", "ahead") == 3)
    new.commit("ahead-readers", "ahead", 3)
    old.commit("ahead-readers", "ahead", 1)
    said = "group ahead-readers would skip records in ahead-0 (3 here, 1 there)"
    eventually(lambda: said in new.refusal("mirror promote ahead --wait 0s --quiet 0s"))
    new.must(f"mirror promote ahead --moved-group ahead-readers {PATIENT}")
    assert new.committed("ahead-readers", "ahead") == 3
