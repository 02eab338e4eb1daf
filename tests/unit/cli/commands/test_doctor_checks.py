"""What `barnabas doctor` finds in what it saw: each check, and that a healthy cluster gives none."""

from __future__ import annotations

import time
from collections.abc import Mapping

import pytest

from barnabas.client.admin import (
    BrokerDescription,
    ClusterDescription,
    QuorumDescription,
    QuorumReplica,
    TopicDescription,
)
from barnabas.client.admin_types import (
    BrokerDisks,
    ClockReading,
    LogDirectoryDescription,
    LostRecords,
    Refusal,
    ReplicaRepair,
    SetAsideLog,
)
from barnabas.client.metadata import NO_LEADER, Node, PartitionView
from barnabas.operations.doctor import certificates, nodes, partitions, placement, quorum, security, settings
from barnabas.operations.doctor.causes import causes
from barnabas.operations.doctor.diagnosis import judge
from barnabas.operations.doctor.finding import CertificateEnd, Examination, Finding, Severity, Unreachable
from barnabas.operations.share_groups import ShareGroupProgress
from barnabas.operations.snapshot import Snapshot
from barnabas.operations.wording import listed
from barnabas.protocol.types import TopicPartition
from tests.support.cli.command_harness import partition

GOOD = {"min.insync.replicas": "2", "unclean.leader.election.enable": "false"}


def brokers(count: int = 3, *, racks: str = "", fenced: tuple[int, ...] = ()) -> ClusterDescription:
    found = [
        BrokerDescription(Node(i, "h", 9090 + i, racks[i - 1] if racks else None), i in fenced)
        for i in range(1, count + 1)
    ]
    return ClusterDescription("c", 1, found)


def topic(name: str, *views: PartitionView, internal: bool = False) -> TopicDescription:
    return TopicDescription(name, "id", internal, dict(enumerate(views)))


def seen(
    *topics: TopicDescription,
    cluster: ClusterDescription | None = None,
    configs: Mapping[str, str] = GOOD,
    **more: object,
) -> Examination:
    snapshot = Snapshot(0.0, cluster or brokers(), topics)
    return Examination(snapshot, topic_configs={each.name: dict(configs) for each in topics}, **more)  # type: ignore[arg-type]


def told(findings: list[Finding]) -> list[tuple[str, str, str]]:
    return [(finding.severity.value, finding.check, finding.entity) for finding in findings]


HEALTHY = topic("t", partition(1, 2, 3), partition(2, 3, 1), partition(3, 1, 2))


def test_a_healthy_cluster_gives_nothing() -> None:
    assert judge(seen(HEALTHY, quorum=voters(0, 0, 0))) == []


def test_partitions_without_a_leader() -> None:
    gone = partition(1, 2, leader=NO_LEADER, isr=[])
    [found] = partitions.check(seen(topic("t", gone, partition(2, 3, 1), gone), cluster=brokers(fenced=(1, 2))))
    assert str(found) == "error offline-partitions: topic t: 2 partitions without a leader: 0, 2"
    assert "start brokers 1, 2, which should have them" in found.advice
    [half] = partitions.check(seen(topic("t", gone), cluster=brokers(fenced=(2,))))
    assert "start broker 2, which" in half.advice
    [lost] = partitions.check(seen(topic("t", gone)))
    assert "elect-leaders --unclean --topic t" in lost.advice


def test_partitions_with_too_few_replicas_in_sync() -> None:
    short = topic("t", partition(1, 2, 3, isr=[1]), partition(2, 3, 1, isr=[2, 3]))
    under, behind = partitions.check(seen(short))
    assert (under.severity, under.check, under.entity) == (Severity.ERROR, "under-min-isr", "topic t")
    assert under.problem == "1 partition with fewer replicas in sync than min.insync.replicas=2 asks for: 0"
    assert "bring brokers 2, 3 back into sync" in under.advice
    assert str(behind) == "warning under-replicated: topic t: 1 partition with replicas out of sync: 1"
    assert "bring broker 1 back into sync" in behind.advice


def test_no_more_replicas_are_asked_for_than_there_are() -> None:
    assert list(partitions.check(seen(topic("t", partition(1))))) == []
    [found] = partitions.check(seen(topic("t", partition(1, 2, isr=[1])), configs={"min.insync.replicas": "3"}))
    assert found.check == "under-min-isr"


def looks(
    before: Mapping[TopicPartition, int], now: Mapping[TopicPartition, int], ends: tuple[int, int]
) -> Examination:
    def look(taken: float, committed: Mapping[TopicPartition, int], end: int) -> Snapshot:
        return Snapshot(taken, brokers(), (), {("t", 0): end, ("t", 1): 50}, {"g": committed})

    return Examination(look(7.0, now, ends[1]), look(2.0, before, ends[0]))


def test_a_group_that_reads_more_slowly_than_is_written() -> None:
    [found] = partitions.check(looks({("t", 0): 10, ("t", 1): 50}, {("t", 0): 20, ("t", 1): 50}, (30, 60)))
    assert str(found) == "warning growing-lag: group g: lag grew from at most 20 to at most 40 in 5 s"
    assert "add more, up to one per partition" in found.advice


@pytest.mark.parametrize(
    ("start", "in_flight", "has_members", "problem", "advice"),
    [
        (0, 0, False, ", with 0 records in flight", "it has no members"),
        (0, 7, True, ", with 7 records in flight", "its oldest records stay unacknowledged"),
        (5, None, True, "", "add more consumers"),
    ],
)
def test_a_share_group_that_falls_behind(start, in_flight, has_members, problem, advice) -> None:
    def look(taken, start, lag):
        progress = ShareGroupProgress({("t", 0): start}, lag, in_flight, has_members)
        return Snapshot(taken, brokers(), (), {("t", 0): start + lag}, share_groups={"q": progress})

    [found] = partitions.check(Examination(look(7.0, start, 40), look(2.0, 0, 20)))
    assert str(found) == f"warning growing-lag: share group q: lag grew from at most 20 to at most 40 in 5 s{problem}"
    assert found.advice.startswith(advice)
    assert not list(partitions.check(Examination(look(7.0, start, 20), look(2.0, 0, 20))))


def test_a_share_group_that_finishes_records_behind_a_stuck_one_does_not_fall_behind() -> None:
    def look(taken, end, lag):
        progress = ShareGroupProgress({("t", 0): 0}, lag, lag, True)
        return Snapshot(taken, brokers(), (), {("t", 0): end}, share_groups={"q": progress})

    assert not list(partitions.check(Examination(look(7.0, 5000, 3), look(2.0, 4000, 1))))


def test_a_share_group_whose_whole_lag_is_being_worked_on_does_not_fall_behind() -> None:
    def look(taken, start, lag):
        progress = ShareGroupProgress({("t", 0): start}, lag, lag, True)
        return Snapshot(taken, brokers(), (), {("t", 0): start + lag}, share_groups={"q": progress})

    assert not list(partitions.check(Examination(look(7.0, 50, 1), look(2.0, 0, 0))))


@pytest.mark.parametrize(("group", "warnings"), [("g", 1), ("barnabas.delayed.progress", 0)])
def test_the_progress_of_forwarders_is_no_lag(group, warnings) -> None:
    def look(taken, end):
        return Snapshot(taken, brokers(), (), {("t", 0): end}, {group: {("t", 0): 10}})

    assert len(list(partitions.check(Examination(look(7.0, 60), look(2.0, 30))))) == warnings


def test_a_group_that_commits_nothing() -> None:
    [found] = partitions.check(looks({("t", 0): 10}, {("t", 0): 10}, (30, 31)))
    assert found.problem == "lag grew from at most 20 to at most 21 in 5 s, and nothing was committed"
    assert "check that they run and commit" in found.advice


@pytest.mark.parametrize(("lag", "runs", "warnings"), [(500, True, 0), (5000, True, 1), (500, False, 1)])
def test_a_sink_connector_may_commit_only_once_a_minute(lag, runs, warnings) -> None:
    def look(taken, end):
        assigned = {"connect-a": ["t"]} if runs else {}
        return Snapshot(taken, brokers(), (), {("t", 0): end}, {"connect-a": {("t", 0): 1}}, assigned=assigned)

    assert len(list(partitions.check(Examination(look(10.0, lag + 100), look(0.0, lag))))) == warnings


def test_a_group_that_is_only_between_two_commits_keeps_up() -> None:
    assert list(partitions.check(looks({("t", 0): 911}, {("t", 0): 2077}, (1000, 2200)))) == []


def test_lag_that_does_not_grow_is_nobodys_concern() -> None:
    assert list(partitions.check(looks({("t", 0): 10}, {("t", 0): 40}, (30, 60)))) == []
    assert list(partitions.check(looks({("t", 0): 10}, {("t", 0): 60}, (30, 60)))) == []


def test_fenced_brokers_and_addresses_that_lead_nowhere() -> None:
    examined = seen(cluster=brokers(fenced=(2,)), unreachable=(Unreachable(3, "inside:9092", "Connection refused"),))
    fenced, unreachable = placement.check(examined)
    assert told([fenced, unreachable]) == [
        ("warning", "fenced-broker", "broker 2"),
        ("error", "unreachable-address", "broker 3"),
    ]
    assert "inside:9092 cannot be connected to from here: Connection refused" in unreachable.problem
    assert "advertised.listeners" in unreachable.advice


def test_leaders_that_are_not_where_they_should_be() -> None:
    views = [partition(1, 2, 3) for _ in range(9)]
    within = seen(topic("t", *views, partition(1, 2, 3, leader=2)), cluster=brokers(3))
    assert "leader-imbalance" not in [found.check for found in placement.check(within)]
    beyond = seen(topic("t", *views[:3], partition(1, 2, 3, leader=2)), cluster=brokers(3))
    [found] = placement.check(beyond)
    assert str(found) == "warning leader-imbalance: broker 1: does not lead 1 of the 4 partitions that prefer it"


def test_one_that_is_away_is_not_imbalance() -> None:
    examined = seen(topic("t", partition(1, 2, 3, leader=2)), cluster=brokers(fenced=(1,)))
    assert [found.check for found in placement.check(examined)] == ["fenced-broker"]


def test_brokers_with_more_than_their_part() -> None:
    crowded = topic("t", *[partition(1) for _ in range(12)], partition(2), partition(3))
    replicas, leaders = placement.check(seen(crowded))
    assert told([replicas, leaders]) == [
        ("warning", "replica-skew", "broker 1"),
        ("warning", "leader-skew", "broker 1"),
    ]
    assert replicas.problem == "has 12 replicas, where the mean is 4.7"
    assert "to brokers 2, 3" in replicas.advice


def test_replicas_that_share_a_rack() -> None:
    views = [partition(1, 2), partition(1, 3), partition(3)]
    [found] = placement.check(seen(topic("t", *views), cluster=brokers(racks="aab")))
    assert str(found) == "warning one-rack: topic t: 1 partition with all replicas in one rack: 0"
    assert list(placement.check(seen(topic("t", *views), cluster=brokers(racks="aaa")))) == []
    assert list(placement.check(seen(topic("t", *views)))) == []


def test_one_replica_is_a_warning_where_there_could_be_more() -> None:
    alone = topic("t", partition(1))
    assert told(list(settings.check(seen(alone)))) == [("warning", "one-replica", "topic t")]
    assert told(list(settings.check(seen(alone, cluster=brokers(1))))) == [("note", "one-replica", "topic t")]
    two = list(settings.check(seen(alone, topic("u", partition(2)))))
    assert (two[0].entity, two[0].problem) == ("2 topics", "one replica only: t, u")


def test_internal_topics_need_what_the_cluster_can_give() -> None:
    internal = topic("__consumer_offsets", partition(1, 2), internal=True)
    assert told(list(settings.check(seen(internal, configs={})))) == [
        ("warning", "internal-topic-replicas", "topic __consumer_offsets")
    ]
    assert list(settings.check(seen(internal, cluster=brokers(2), configs={}))) == []


@pytest.mark.parametrize(
    ("min_isr", "views", "checks"),
    [
        ("3", [partition(1, 2, 3)], ["min-isr-equals-replicas"]),
        ("2", [partition(1, 2)], ["min-isr-equals-replicas"]),
        ("1", [partition(1, 2, 3)], ["min-isr-one"]),
        ("1", [partition(1, 2)], []),
        ("2", [partition(1, 2, 3)], []),
        ("1", [partition(1)], ["one-replica"]),
    ],
)
def test_min_insync_replicas(min_isr: str, views: list[PartitionView], checks: list[str]) -> None:
    found = settings.check(seen(topic("t", *views), configs={"min.insync.replicas": min_isr}))
    assert [each.check for each in found] == checks


def test_unclean_election() -> None:
    [found] = settings.check(seen(HEALTHY, configs={**GOOD, "unclean.leader.election.enable": "true"}))
    assert told([found]) == [("warning", "unclean-election", "topic t")]
    assert "--config unclean.leader.election.enable=false" in found.advice


def test_defaults_for_topics_to_come() -> None:
    configs = {"1": {"default.replication.factor": "1"}, "2": {"default.replication.factor": "3"}}
    [found] = settings.check(seen(HEALTHY, broker_configs=configs))
    assert str(found) == "note default-replicas: broker 1: default.replication.factor is 1"
    assert list(settings.check(seen(HEALTHY, cluster=brokers(1), broker_configs=configs))) == []


def test_brokers_that_do_not_check_records_are_named() -> None:
    configs = {"1": {"barnabas.record.validation": "full"}, "2": {"barnabas.record.validation": "batch"}, "3": {}}
    [found] = settings.check(seen(HEALTHY, broker_configs=configs))
    assert (found.severity, found.check, found.entity) == (Severity.NOTE, "unchecked-records", "broker 2")
    assert found.problem == "barnabas.record.validation is batch"


def voters(*behind_ms: int, leader: int = 1) -> QuorumDescription:
    """Voters 1 and on, each so far behind; -1: it never followed."""
    now = 1_000_000
    found = [
        QuorumReplica(i, "d", 100 - (ms > 0) * 7, now - ms, -1 if ms < 0 else now - ms)
        for i, ms in enumerate(behind_ms, start=1)
    ]
    return QuorumDescription(leader, 3, 100, found, [], {})


def test_a_quorum_without_a_leader() -> None:
    [found] = quorum.check(seen(quorum=voters(0, 0, 0, leader=-1)))
    assert told([found]) == [("error", "no-quorum-leader", "the controllers")]
    assert "2 of 3 must run" in found.advice


def test_voters_that_are_behind() -> None:
    assert list(quorum.check(seen(quorum=voters(0, 9_000, 0)))) == []
    [found] = quorum.check(seen(quorum=voters(0, 60_000, 0)))
    assert (
        str(found) == "error voter-behind: controller 2: has not kept up with the leader for 60 s, and lacks 7 records"
    )
    [found] = quorum.check(seen(quorum=voters(0, -1, 0, 0, 0)))
    assert str(found) == "warning voter-behind: controller 2: has not followed the leader since the last election"
    assert "only 1 more may be lost" in found.why


def test_a_single_controller_is_a_note() -> None:
    assert told(list(quorum.check(seen(quorum=voters(0))))) == [("note", "one-controller", "the controllers")]


def test_the_worst_comes_first_and_what_was_not_seen_is_said() -> None:
    examined = seen(
        topic("a", partition(1), partition(1, leader=NO_LEADER)), quorum=voters(0), failures=("the groups: timed out",)
    )
    found = judge(examined)
    assert [finding.severity for finding in found] == sorted(
        (finding.severity for finding in found), key=list(Severity).index
    )
    assert ("warning", "not-checked", "the groups") in told(found)


def test_long_lists_are_cut() -> None:
    assert listed(range(3)) == "0, 1, 2"
    assert listed(range(10), most=2) == "0, 1 and 8 more"


def clocks(**ahead: float) -> dict[int, BrokerDisks]:
    return {int(name[1:]): BrokerDisks([], [], ClockReading(s - 0.2, s + 0.2)) for name, s in ahead.items()}


def test_clocks_that_are_apart() -> None:
    """This machine's own clock is nobody's concern, nor is what may come from a slow answer."""
    assert not list(nodes.check(seen(HEALTHY, disks=clocks(b1=-50.0, b2=-49.0, b3=-50.5))))
    (finding,) = nodes.check(seen(HEALTHY, disks=clocks(b1=0.0, b2=0.1, b3=-3600.0)))
    assert (finding.check, finding.severity) == ("clocks-apart", Severity.WARNING)
    assert "broker 3 by -3600 s" in finding.problem
    (finding,) = nodes.check(
        seen(HEALTHY, disks=clocks(b1=0.0, b2=0.0), quorum=voters(0), controller_clock=ClockReading(5.0, 5.1))
    )
    assert "controller 1 by +5.0 s" in finding.problem


def test_logs_that_are_set_aside_and_directories_that_are_offline() -> None:
    directory = LogDirectoryDescription("/b", "KAFKA_STORAGE_ERROR", -1, -1, {})
    disks = {2: BrokerDisks([directory], [SetAsideLog("/a", f"t-{n}.x-stray", 2_000_000) for n in range(4)])}
    offline, aside = nodes.check(seen(HEALTHY, disks=disks))
    assert (offline.check, offline.entity, "/b" in offline.problem) == ("offline-log-directory", "broker 2", True)
    assert aside.problem == ("4 logs that no replica uses, 8 MB in all: /a/t-0.x-stray, /a/t-1.x-stray and 2 more")


@pytest.mark.parametrize(
    ("waits_for", "severity", "advice"),
    [
        ("", "note", "wait until"),
        ("broker 3", "error", "`barnabas topic repair t u --accept-loss`"),
        ("room in /a", "error", "provide room in /a; `barnabas topic repair t u` then"),
        ("a sound disk", "error", "provide a sound disk; `barnabas topic repair t u` then"),
    ],
)
def test_repairs_that_wait_for_the_same_are_one_finding(waits_for, severity, advice):
    disks = BrokerDisks([], damaged=["bad"], repairs=[ReplicaRepair(name, 0, "bad", waits_for) for name in "tu"])
    (finding,) = judge(seen(HEALTHY, disks={2: disks}))
    assert str(finding) == f"{severity} damaged-log: broker 2: has 2 corrupt logs: t-0, u-0 (bad)"
    assert advice in finding.advice


@pytest.mark.parametrize(
    ("end", "is_exact", "offsets"),
    [(6, True, "5"), (9, True, "5 to 8"), (9, False, "5 to 8 and perhaps later ones")],
)
def test_a_loss_that_two_brokers_report_is_told_once(end, is_exact, offsets):
    disks = {broker: BrokerDisks([], losses=[LostRecords("t", 1, 5, end, is_exact, broker)]) for broker in (1, 2)}
    (finding,) = judge(seen(HEALTHY, disks=disks))
    assert str(finding) == f"error lost-records: topic t: has lost offsets: {offsets} (partition 1)"
    assert "`barnabas topic losses t --acknowledge`" in finding.advice


def test_the_possible_losses_of_a_power_cut_are_one_finding():
    disks = {1: BrokerDisks([], losses=[LostRecords(topic, 1, 5, 5, False, 1) for topic in "tu"])}
    (finding,) = judge(seen(HEALTHY, disks=disks))
    assert str(finding) == "error lost-records: topics t, u: may have lost the newest records"


def test_replicas_that_wait_for_a_host_are_not_called_corrupt():
    waiting = [ReplicaRepair("t", 0, "no replica is known to be complete", "broker 3")]
    (finding,) = judge(seen(HEALTHY, disks={broker: BrokerDisks([], repairs=waiting) for broker in (1, 2)}))
    assert str(finding) == "error unclean-recovery: 1 partition: no replica is known to be complete: t-0"
    assert "`barnabas topic repair t --accept-loss`" in finding.advice


def test_a_broker_that_runs_but_does_not_follow_another() -> None:
    partial = topic("t", partition(1, 2, 3, isr=[1, 2]), partition(2, 3, 1), partition(1, 3, isr=[1]))
    (finding,) = nodes.check(seen(partial))
    assert (finding.check, finding.entity) == ("not-following", "broker 3")
    assert "is out of sync in all partitions led by broker 1: 2 replicas" in finding.problem
    away = seen(partial, cluster=brokers(fenced=(3,)))
    assert not list(nodes.check(away))


def test_one_dead_broker_is_one_cause() -> None:
    topics = [topic(name, partition(1, 2, 3, isr=[1, 2]), partition(NO_LEADER, 3, isr=[3])) for name in "abcdef"]
    examined = seen(*topics, cluster=brokers(fenced=(3,)), failures=("the groups: timed out",))
    found = judge(examined)
    first, *others = causes(found)
    assert (first.finding.check, first.severity, len(first.consequences)) == ("fenced-broker", Severity.ERROR, 12)
    assert first.summary() == [
        "offline-partitions: topic a, topic b, topic c, topic d, topic e, topic f",
        "under-replicated: topic a, topic b, topic c, topic d, topic e, topic f",
    ]
    assert sum(1 + len(cause.consequences) for cause in (first, *others)) == len(found)


def test_what_a_lost_broker_was_not_asked_is_its_own_fault() -> None:
    """It stood still when it was asked, and was fenced by the end."""
    failures = ("settings: broker 3: REQUEST_TIMED_OUT", "the quorum: CLUSTER_AUTHORIZATION_FAILED")
    first, second = causes(judge(seen(HEALTHY, cluster=brokers(fenced=(3,)), failures=failures)))
    assert (first.finding.check, [each.problem for each in first.consequences]) == ("fenced-broker", [failures[0]])
    assert second.finding.problem == "may not look at everything: the quorum"


def test_what_a_sick_broker_does_not_explain_stands_alone() -> None:
    examined = seen(topic("t", partition(1, 2, 3, isr=[1])), cluster=brokers(fenced=(3,)))
    assert [cause.finding.check for cause in causes(list(partitions.check(examined)))] == ["under-min-isr"]
    assert {cause.finding.check for cause in causes(judge(examined))} == {"fenced-broker", "not-following"}


def listening(listeners: str, protocols: str, controllers: str = "127.0.0.1:9093") -> dict[str, str]:
    return {
        "listeners": listeners,
        "listener.security.protocol.map": protocols,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": controllers,
    }


def test_listeners_without_encryption() -> None:
    plain = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
    configs = {
        "1": listening("PLAINTEXT://127.0.0.1:9092", plain),
        "2": listening("A://:9092,B://10.0.0.1:9094", "A:SASL_SSL,B:SASL_PLAINTEXT,CONTROLLER:SSL", "c.example:9093"),
        "3": listening("PLAINTEXT://localhost:9092", plain, "c.example:9093"),
    }
    [found, everybody] = security.check(seen(broker_configs=configs))
    assert str(everybody).startswith("note permissions-for-everybody: brokers 1, 2, 3: no authorizer")
    assert str(found) == (
        "note plain-text-listener: brokers 2, 3: other machines can connect without encryption: B://10.0.0.1:9094, "
        "CONTROLLER://c.example:9093"
    )


def test_permissions_for_everybody() -> None:
    here, elsewhere = (listening(f"A://{host}:9092", "A:SASL_SSL,CONTROLLER:SSL") for host in ("127.0.0.1", "10.0.0.1"))
    guarded = elsewhere | {"authorizer.class.name": "StandardAuthorizer"}
    [found] = security.check(seen(broker_configs={"1": here}))
    assert "administrator of Connect" in found.why
    private = listening("A://127.0.0.1:9092", "A:SSL,CONTROLLER:SSL")
    assert not [*security.check(seen(broker_configs={"1": guarded, "2": private}))]
    [found] = security.check(seen(broker_configs={"1": guarded, "2": elsewhere}))
    assert str(found) == "warning permissions-for-everybody: broker 2: no authorizer here, though others have one"


def test_brokers_that_do_not_agree_on_permissions() -> None:
    one = {"authorizer.class.name": "StandardAuthorizer", "super.users": "User:a;User:b"}
    same, other = one | {"super.users": "User:b; User:a"}, one | {"super.users": "User:a"}
    assert not [*security.check(seen(broker_configs={"1": one, "2": same}))]
    [found] = security.check(seen(broker_configs={"1": one, "2": other, "3": same}))
    assert str(found).startswith("warning differing-permissions: broker 2: super.users differs")


@pytest.mark.parametrize(
    ("days", "is_own", "severity", "problem"),
    [
        (-1, False, "error", "its certificate expired on"),
        (29, False, "warning", "its certificate expires on"),
        (59, True, "warning", "its certificate expires on"),
    ],
)
def test_certificates_that_end(days: int, is_own: bool, severity: str, problem: str) -> None:
    ends = [CertificateEnd(time.time() + each * 86400, own) for each, own in ((days, is_own), (31, False), (61, True))]
    [found] = certificates.check(seen(certificate_ends=dict(enumerate(ends, 1))))
    assert ("barnabas secure renew --all" in found.advice) == is_own
    assert told([found]) == [(severity, "certificate-ends", "broker 1")]
    assert found.problem.startswith(problem)


def test_salts_that_reveal_passwords() -> None:
    configs = {"1": {"barnabas.users.with.revealing.salt": "a"}, "2": {"barnabas.users.with.old.salt": "a,b"}}
    found = [*security.check(seen(broker_configs=configs))]
    assert told(found) == [("warning", "revealing-salt", "user a"), ("note", "old-salt", "user b")]
    assert "set the password again" in found[0].advice


@pytest.mark.parametrize(("policy", "count"), [("compact", 0), ("delete", 1), ("compact,delete", 1), ("", 1)])
def test_internal_topics_are_only_compacted(policy: str, count: int) -> None:
    internal = topic("__consumer_offsets", partition(1, 2, 3), internal=True)
    found = settings.check(seen(internal, HEALTHY, configs={"cleanup.policy": policy}))
    assert [each.check for each in found] == ["internal-topic-cleanup"] * count


@pytest.mark.parametrize(
    ("wrong", "mended"),
    [({}, None), ({"cleanup.policy": "compact"}, "cleanup.policy=delete"), ({"retention.ms": "5"}, "retention.ms=-1")],
)
def test_only_the_share_coordinator_deletes_from_its_topic(wrong, mended):
    internal = topic("__share_group_state", partition(1, 2, 3), internal=True)
    found = settings.check(seen(internal, configs={"cleanup.policy": "delete", "retention.ms": "-1", **wrong}))
    assert [f"--config {mended}`" in each.advice for each in found] == [True] * bool(wrong)


@pytest.mark.parametrize(
    ("hosts", "found"),
    [("abc", []), ("aab", [("warning", "shared-host", "topic t")]), ("aaa", [("note", "few-hosts", "the cluster")])],
)
def test_replicas_that_share_a_host(hosts, found):
    cluster = [BrokerDescription(each.node, False, host) for each, host in zip(brokers().brokers, hosts, strict=True)]
    views = topic("t", partition(1, 2), partition(3, 1))
    assert told(placement.check(seen(views, cluster=ClusterDescription("c", 1, cluster)))) == found


def test_refusals_are_no_second_cause_beside_a_stopped_broker_or_a_full_directory() -> None:
    disks = BrokerDisks([], refusals=[Refusal("t", 0, "NOT_ENOUGH_REPLICAS", "too few")])
    short = seen(topic("t", partition(1, 2, isr=[1])), cluster=brokers(fenced=(2,)), disks={1: disks})
    cause = causes(judge(short))[0]
    assert cause.finding.check == "fenced-broker"
    assert "refused-requests" in [each.check for each in cause.consequences]
    directory = LogDirectoryDescription("/a", None, 100, 1, {("t", 0): 9, ("small", 0): 1})
    refusal = Refusal("t", 0, "NOT_ENOUGH_REPLICAS", "/a is almost full")
    (found,) = judge(seen(HEALTHY, disks={1: BrokerDisks([directory], almost_full=["/a"], refusals=[refusal])}))
    assert (found.check, "(t is the largest" in found.advice) == ("full-log-directory", True)


@pytest.mark.parametrize(("end", "assigned", "count"), [(500, {"t"}, 0), (500, set(), 1), (5000, {"t"}, 1)])
def test_a_running_group_that_commits_rarely_wakes_nobody(end, assigned, count):
    def look(taken, end):
        return Snapshot(taken, brokers(), (), {("t", 0): end}, {"g": {("t", 0): 0}}, assigned={"g": assigned})

    assert len([*partitions.check(Examination(look(10.0, end), look(0.0, end - 100), commit_seconds=180))]) == count


def with_disk(free: int, size: int = 100_000, **more: object) -> dict[int, BrokerDisks]:
    return {2: BrokerDisks([LogDirectoryDescription("/a", None, size, free, {("t", 0): 5})], **more)}  # type: ignore[arg-type]


def test_a_disk_is_reported_with_its_host_while_it_still_takes_records() -> None:
    (found,) = judge(seen(HEALTHY, disks=with_disk(9000)))
    assert (found.severity, found.code, found.host) == (Severity.WARNING, "disk-fills-up:broker 2", "h")
    assert found.problem.startswith("the disk of /a is 91% full")
    assert "t is the largest" in found.advice
    assert judge(seen(HEALTHY, disks=with_disk(20_001))) == judge(seen(HEALTHY, disks=with_disk(-1, -1))) == []
    assert [it.check for it in judge(seen(HEALTHY, disks=with_disk(1, almost_full=["/a"])))] == ["full-log-directory"]


@pytest.mark.parametrize(
    ("name", "left"), [("disk-fills-up", 0), ("disk-fills-up:broker 2", 0), ("disk-fills-up:broker 1", 1), ("", 1)]
)
def test_a_finding_can_be_ignored(name: str, left: int) -> None:
    assert len(judge(seen(HEALTHY, disks=with_disk(9000), ignored=[name]))) == left


def test_a_code_stays_while_the_members_of_a_finding_change() -> None:
    topics = [topic(name, partition(number)) for number, name in enumerate("abc", start=1)]
    found = [it for count in (1, 2, 3) for it in judge(seen(*topics[:count])) if it.check == "one-replica"]
    assert [each.entity for each in found] == ["topic a", "2 topics", "3 topics"]
    assert {each.code for each in found} == {"one-replica:topics"}


@pytest.mark.parametrize(("end", "expected"), [(100_000, []), (100_001, [("note", "large-lag", "group g")])])
def test_a_large_lag_is_a_note(end: int, expected: list[tuple[str, str, str]]) -> None:
    snapshot = Snapshot(0.0, brokers(), (HEALTHY,), {("t", 0): end}, {"g": {("t", 0): 0}})
    assert told(list(partitions.check(Examination(snapshot)))) == expected
