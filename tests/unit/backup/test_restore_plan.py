"""The decisions of a restore."""

import json

import pytest
from msgspec.structs import replace

from barnabas.backup.format import Chunk, Missing, Partition, Point, PointSummary, Quota, Topic
from barnabas.backup.restoring import batches, services
from barnabas.backup.restoring.borrowing import Borrowed
from barnabas.backup.restoring.plan import Existing, Target, Wanted, choose_point, link_name, make_plan
from barnabas.backup.restoring.settings import longer_retention, restored_settings
from barnabas.backup.saving.copying import Bounds, PartitionCopy
from barnabas.backup.saving.points import cleaning_of
from barnabas.metadata.topic_configs import BrokerConfigs
from barnabas.operations.errors import InvalidInput
from barnabas.protocol.acls import Acl, AclOperation, AclResource
from barnabas.protocol.records.batch import RecordBatch, iter_batches
from tests.support.written_backups import DAY_MS, batch, group, marker

DEFAULTS = BrokerConfigs({}, {}, {})
POINTS = [
    PointSummary(number=n, cluster_id="old", started_ms=n * 9000, finished_ms=n * 10_000 + 500) for n in (1, 2, 4)
]
WAITING = "barnabas.delayed.orders"


def topic(name="orders", **more):
    return Topic(name=name, id=name, replication_factor=3, partitions=(Partition(start=0, end=0),), **more)


def point(*names, **more):
    return Point(number=1, cluster_id="old", started_ms=0, finished_ms=1, topics=tuple(map(topic, names)), **more)


def plan(saved, here=None, target=None, **wanted):
    return make_plan(saved, Wanted(**wanted), Target(brokers=3, defaults=DEFAULTS, topics=here or {}, **target or {}))


def actions(planned):
    return {each.name: each.action for each in planned.topics}


@pytest.mark.parametrize(
    ("wanted", "number"), [({}, 4), ({"at_ms": 39_999}, 2), ({"at_ms": 40_000}, 4), ({"point": 1}, 1)]
)
def test_the_point_is_the_newest_up_to_the_second_that_the_list_shows(wanted, number):
    assert choose_point(POINTS, Wanted(**wanted), []).number == number


@pytest.mark.parametrize(("points", "wanted"), [([], {}), (POINTS, {"at_ms": 9999}), (POINTS, {"point": 3})])
def test_no_other_point_stands_in_for_a_missing_one(points, wanted):
    with pytest.raises(InvalidInput, match="has no point"):
        choose_point(points, Wanted(**wanted), [])


def test_only_the_same_command_keeps_the_point_of_an_interrupted_restore():
    links = [link_name(POINTS[0], Wanted())]
    assert choose_point(POINTS, Wanted(), links).number == 1
    assert choose_point(POINTS, Wanted(topics={"a": "a"}), links).number == 4


def test_only_a_topic_without_records_or_of_this_restore_is_touched():
    saved = point("new", "empty", "full", "begun", "of-another", "mirrored")
    here = {
        "empty": Existing(has_records=False),
        "full": Existing(has_records=True),
        "begun": Existing(False, link_name(saved, Wanted())),
        "of-another": Existing(False, "restore-9-0"),
        "mirrored": Existing(False, "main"),
    }
    assert list(actions(plan(saved, here)).values()) == ["create", "replace", "refuse", "resume", "refuse", "refuse"]
    skipping = actions(plan(saved, here, skip_existing=True))
    assert [name for name, action in skipping.items() if action != "skip"] == ["new", "begun"]


def test_topics_that_describe_the_old_cluster_stay_behind():
    assert plan(point("_barnabas-notify")).topics == []
    commands = "_barnabas-sql-default__command_topic"
    planned = plan(point("_schemas", "_barnabas-witness-_schemas", commands, f"{commands}_witness", "eye_witness"))
    assert {each.name: each.starts_work for each in planned.topics} == {
        "_schemas": False,
        commands: True,
        "eye_witness": False,
    }


def test_a_waiting_topic_follows_its_target():
    saved = point("orders", WAITING)
    assert actions(plan(saved, topics={"orders": "b"})) == {"b": "create", "barnabas.delayed.b": "create"}
    assert actions(plan(saved, {"orders": Existing(True)}, skip_existing=True)) == {"orders": "skip", WAITING: "skip"}
    assert actions(plan(saved, {WAITING: Existing(True)})) == {"orders": "create", WAITING: "skip"}


def test_two_topics_cannot_share_a_name():
    with pytest.raises(InvalidInput, match="several topics would be called b"):
        plan(point("a", "b"), topics={"a": "b", "b": "b"})


def test_chosen_topics_bring_their_groups_but_no_acls_or_quotas():
    groups = (
        group("both", ("a", 0, 1), ("b", 0, 2)),
        group("other", ("b", 0, 3)),
        group("barnabas.delayed.f", ("a", 0, 1)),
    )
    acl = Acl(AclResource.TOPIC, "a", "User:anna", AclOperation.READ)
    saved = point("a", "b", groups=groups, acls=(acl,), quotas=(Quota(user="anna"),))
    chosen = plan(saved, topics={"a": "a"}, target={"active_groups": {"both"}})
    assert (chosen.groups, chosen.acls, chosen.quotas) == ([group("both", ("a", 0, 1))], (), ())
    assert "group both has members" in chosen.remarks[0]
    assert (plan(saved).acls, plan(saved).quotas) == (saved.acls, saved.quotas)
    unguarded = plan(saved, target={"has_authorizer": False})
    assert (unguarded.acls, "no authorizer" in unguarded.remarks[0]) == ((), True)


def test_inherited_settings_are_set_only_where_the_defaults_differ():
    inherited = {"retention.ms": "-1", "cleanup.policy": "delete", "flush.ms": "5"}
    settings, remarks = restored_settings(topic(inherited_configs=inherited), 3, DEFAULTS, {}, has_bucket=False)
    assert (settings, remarks) == ({"retention.ms": "-1"}, [])


def test_each_setting_that_the_cluster_cannot_give_is_named():
    configs = {"message.format.version": "2.8", "segment.bytes": "100", "remote.storage.enable": "true"}
    configs |= {"local.retention.ms": "5", "leader.replication.throttled.replicas": "*", "flush.ms": "1"}
    strict = BrokerConfigs({}, {}, {"min.insync.replicas": "2"})
    settings, remarks = restored_settings(topic(configs=configs), 1, strict, {"flush.ms": "2"}, has_bucket=False)
    assert (settings, len(remarks)) == ({"min.insync.replicas": "1", "flush.ms": "2"}, 4)
    assert "local.retention.ms" in restored_settings(topic(configs=configs), 3, strict, {}, has_bucket=True)[0]


@pytest.mark.parametrize(
    ("settings", "age_days", "raised"),
    [
        ({}, 6, {}),
        ({}, 6.5, {"retention.ms": (7 * DAY_MS, 8 * DAY_MS)}),
        ({"retention.ms": "-1"}, 900, {}),
        ({"cleanup.policy": "compact"}, 900, {}),
        ({"cleanup.policy": "compact,delete", "retention.bytes": "99"}, 0, {"retention.bytes": (99, 200)}),
    ],
)
def test_retention_leaves_a_day(settings, age_days, raised):
    assert longer_retention(settings, DEFAULTS, age_ms=int(age_days * DAY_MS), size=100) == raised


def test_only_committed_and_running_connectors_are_paused():
    config, latest = b'{"properties":{}}', services.LatestValues(start=0)
    log = [batch(number, config, key=b"connector-%s" % name) for number, name in enumerate((b"a", b"gone", b"stopped"))]
    log += [
        batch(3, None, key=b"connector-gone"),
        batch(4, b'{"state":"PAUSED","state.v2":"STOPPED"}', key=b"target-state-stopped"),
        batch(5, None, key=b"connector-a", producer=1),
        marker(6, 1, commits=False),
        batch(7, config, key=b"connector-b", producer=1),
        marker(8, 1, commits=True),
        batch(9, b'{"state":"PAUSED"}', key=b"target-state-b", producer=1),
    ]
    for each in log:
        latest.add(RecordBatch(each))
    assert services.running_connectors(latest.values) == ["a", "b"]


def test_a_streams_application_forgets_only_its_topic_ids():
    deployment = {"description": {}, "topic_ids": {"a": "1"}, "first_counts": {"a": 2}}
    [(key, value)] = services.without_topic_ids({b"topology": json.dumps(deployment).encode()})
    assert (key, json.loads(value)) == (b"topology", deployment | {"topic_ids": {}})
    assert services.without_topic_ids({b"topology": b"ring"}) == []


def test_a_service_that_has_any_state_is_in_use():
    assert services.is_unused([(b"secret", b"1"), (b'{"keytype":"NOOP","magic":0}', None)])
    assert not services.is_unused([(b"secret", b"1"), (b"command/0", b'{"id":"stream/`ORDERS`/create"}')])


@pytest.mark.parametrize(
    ("offset", "size", "sent", "following", "left"),
    [(0, 1, [2], 4, [6, 7]), (3, 1000, [2, 6], 7, []), (4, 1, [6], 7, []), (7, 1000, [], 7, [])],
)
def test_a_fetch_gets_whole_batches_below_the_end(offset, size, sent, following, left):
    data = memoryview(batch(2, b"a", b"b") + batch(6, b"c") + batch(7, b"beyond"))
    records, after, rest = batches.cut(data, offset, 7, size)
    assert [(each.base_offset, each.leader_epoch) for each in iter_batches(records)] == [(it, 0) for it in sent]
    assert (after, [each.base_offset for each in iter_batches(rest)]) == (following, left)


def test_a_fetch_reads_only_the_chunks_that_it_has_room_for():
    partition = Partition(start=0, end=50, chunks=tuple(Chunk(n, n + 10, 1, n, 100, "") for n in range(0, 50, 10)))
    assert [each.start for each in batches.chunks_from(partition, 10, 101, 9)] == [10, 20]
    assert [each.start for each in batches.chunks_from(partition, 19, 9999, 3)] == [10, 20, 30]
    assert batches.bytes_before(partition, 15) == 150


def test_a_cluster_in_use_loses_only_what_a_service_has_just_created():
    saved = point("empty", "_schemas", "connect-configs")
    saved = replace(saved, topics=tuple(replace(it, partitions=(Partition(start=0, end=1),)) for it in saved.topics))
    here = {"empty": Existing(False), "_schemas": Existing(False, id="_schemas"), "connect-configs": Existing(False)}
    assert set(actions(plan(saved, here)).values()) == {"replace"}
    assert list(actions(plan(saved, here, {"is_in_use": True})).values()) == ["refuse", "refuse", "replace"]


def test_rights_come_only_before_the_first_topic_of_a_new_cluster():
    saved = point("a", acls=(Acl(AclResource.TOPIC, "a", "User:anna", AclOperation.READ),))
    assert plan(saved).acls == plan(saved, target={"is_in_use": True}, with_acls=True).acls == saved.acls
    for planned in plan(saved, target={"is_in_use": True}), plan(saved, {"a": Existing(False, plan(saved).link)}):
        assert (planned.acls, ["--with-acls" in each for each in planned.remarks]) == ((), [True])
    assert plan(saved, target={"is_in_use": True, "acls": saved.acls}).remarks == []


def test_a_copy_under_another_name_leaves_running_groups_out():
    saved = point("a", groups=(group("running", ("a", 0, 1)), group("idle", ("a", 0, 1))))
    target = Target(brokers=1, defaults=BrokerConfigs({}, {}, {}), active_groups={"running"})
    planned = make_plan(saved, Wanted(topics={"a": "b"}), target)
    assert ([each.name for each in planned.groups], planned.remarks) == (["idle"], [])


def test_only_what_is_restored_makes_a_restore_inexact():
    saved, borrowed = point("a", "b"), [Borrowed(Missing("topic", "b", "no leader"), 0, 0)]
    target = Target(brokers=1, defaults=DEFAULTS, topics={"b": Existing(True)})
    assert make_plan(saved, Wanted(skip_existing=True), target, borrowed).inexact == []
    assert len(make_plan(saved, Wanted(topics={"b": "c"}), target, borrowed).inexact) == 1
    assert plan(point("a", inexact="a commit crossed it")).inexact == ["a commit crossed it"]
    assert plan(point("a", missing=(Missing("cluster", "the metadata backup", "gone"),))).inexact == []
    assert plan(point("a", missing=(Missing("topic", "b", "no leader"),)), topics={"a": "a"}).inexact == []


@pytest.mark.parametrize(("name", "warnings"), [("shop-counts-repartition", 0), ("orders", 1)])
def test_the_purge_of_a_repartition_topic_is_no_loss(name, warnings):
    said, cleaning = [], cleaning_of(topic(name, configs={"retention.ms": "-1"}))
    PartitionCopy(Partition(start=0, end=5), Bounds(9, 12, 0), cleaning, said.append)
    assert len(said) == warnings
