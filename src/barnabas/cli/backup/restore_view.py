"""Prints the plan and the result of a restore."""

from __future__ import annotations

import time
from typing import Any

from barnabas.backup.restoring.plan import Plan, TopicPlan
from barnabas.backup.restoring.restore import Restored
from barnabas.backup.restoring.settings import retention_remark
from barnabas.cli.arguments.confirmation import warn
from barnabas.cli.backup.view import time_text
from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.cli.tier.bucket_view import fail_with
from barnabas.client.service_topics import is_service_topic
from barnabas.operations.wording import bytes_text, counted, listed


def show_plan(plan: Plan) -> None:
    """A line for each topic, and then all that will differ from the backup."""
    point = plan.point
    say(f"point {point.number} of {time_text(point.finished_ms)} UTC, from cluster {point.cluster_id}")
    show_table(
        ["topic", "partitions", "replicas", "size", "action"],
        (
            [_name(it), len(it.source.partitions), it.replication_factor, bytes_text(it.size), it.action]
            for it in plan.topics
        ),
    )
    groups = sum(bool(each.offsets) and each.name not in plan.target.active_groups for each in plan.groups)
    rest = f"{counted(len(plan.acls), 'ACL')} and {counted(len(plan.quotas), 'quota')}"
    rest = f"{counted(len(plan.users.names), 'user')}, {rest}" if plan.users.names else rest
    say(f"with the offsets of {counted(groups, 'group')}" + ("" if plan.wanted.topics else f", {rest}"))
    topics_by_remark: dict[str, list[str]] = {}
    for topic in plan.topics:
        for remark in _remarks(plan, topic):
            topics_by_remark.setdefault(remark, []).append(topic.name)
    for remark, names in topics_by_remark.items():
        say(f"{listed(names)}: {remark}")
    warn(plan.remarks)


def show_inexact(plan: Plan) -> None:
    """Also beside JSON, because the user may be asked next."""
    warn(f"the restore is inexact: {reason}" for reason in plan.inexact)


def _name(topic: TopicPlan) -> str:
    return topic.name if topic.name == topic.source.name else f"{topic.name} (from {topic.source.name})"


def _remarks(plan: Plan, topic: TopicPlan) -> list[str]:
    if not topic.is_restored:
        return [f"skipped: {topic.reason}"] if topic.action == "skip" else []
    remarks = list(topic.remarks)
    if topic.action == "replace":
        remarks.append("the cluster's topic has no records of yours, and is deleted first")
    if topic.paused_connectors:
        remarks.append(f"these connectors return paused: {listed(topic.paused_connectors)}")
    raised = plan.retention(topic, time.time_ns() // 1_000_000)
    return remarks + [f"{name} is raised, so that no restored record expires within a day" for name in raised]


def show_restored(plan: Plan, result: Restored | None, *, as_json: bool) -> None:
    """`result` is None if nothing was done. Exits with 1 if a topic or a user was refused, has failed or is lost."""
    if as_json:
        show_json(_facts(plan, result or Restored()))
    elif result is not None:
        _show_result(plan, result)
    lost = [f"{each.name}: no point has it, because its runs could not read it ({each.reason})" for each in plan.lost]
    lost += [f"user {name} is not restored: {why}" for name, why in (result or Restored()).refused_users.items()]
    if result is None:
        advice = "nothing was changed; --skip-existing leaves out the topics that the cluster has"
        is_taken = any(topic.action == "refuse" and topic.name in plan.target.topics for topic in plan.topics)
        is_taken = is_taken and not plan.wanted.skip_existing
        failing = [f"{topic.name}: {topic.reason}" for topic in plan.topics if topic.action == "fail"]
        fail_with([*lost, *failing, *plan.refusals, advice if is_taken and len(plan.topics) > 1 else None])
    elif result.failures:
        advice = (
            "these topics are not restored. If the bucket can be read again, run the same command. To take an earlier "
            f"point instead, delete them, and run `barnabas mirror delete {plan.link}`"
        )
        fail_with([*lost, *(f"{name}: {reason}" for name, reason in result.failures.items()), advice])
    else:
        fail_with(lost)


def _show_result(plan: Plan, result: Restored) -> None:
    say(f"\nrestored {counted(len(result.topics), 'topic')}")
    for topic, limits in result.retention.items():
        for name, (limit, raised) in limits.items():
            say(f"{topic}: {retention_remark(topic, name, limit, raised)}")
    warn(f"group {name} was not moved: {reason}" for name, reason in result.unmoved.items())
    if any(map(is_service_topic, result.topics)):
        say("Start the schema registry, Connect and SQL now, or restart those that are running.")
    if paused := [name for topic in plan.topics if topic.name in result.topics for name in topic.paused_connectors]:
        say(f"Paused connectors: {listed(paused)}. Resume each with `barnabas connector resume NAME`.")


def _facts(plan: Plan, result: Restored) -> dict[str, Any]:
    return {
        "point": plan.point.number,
        "finished_ms": plan.point.finished_ms,
        "cluster_id": plan.point.cluster_id,
        "topics": [
            {
                "name": topic.name,
                "source": topic.source.name,
                "point": topic.point,
                "action": topic.action,
                "restored": topic.name in result.topics,
                "error": result.failures.get(topic.name)
                or (topic.reason if topic.action in ("refuse", "fail") else None),
                "partitions": [{"start_offset": it.start, "end_offset": it.end} for it in topic.source.partitions],
                "bytes": topic.size,
                "replication_factor": topic.replication_factor,
                "settings": dict(topic.settings),
                "raised_limits": {name: new for name, (_, new) in result.retention.get(topic.name, {}).items()},
                "paused_connectors": list(topic.paused_connectors),
                "notes": _remarks(plan, topic),
            }
            for topic in plan.topics
        ],
        "groups": [each.name for each in plan.groups],
        "unmoved_groups": result.unmoved,
        "users": [name for name in plan.users.names if name not in result.refused_users],
        "missing_users": sorted({*plan.users.left_out, *result.refused_users}),
        "acls": len(plan.acls),
        "quotas": len(plan.quotas),
        "inexact": list(plan.inexact),
        "lost_topics": [each.name for each in plan.lost],
        "notes": list(plan.remarks),
    }
