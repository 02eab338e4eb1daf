"""Writes the dashboards in this folder: `python deploy/grafana/generate.py`.

Each panel is a tuple of its title, its unit, and its queries keyed by legend. `$instance` is the selected nodes.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
_SOURCE = {"type": "prometheus", "uid": "${source}"}
_COLUMNS, _HEIGHT = 3, 8
_OF = '{instance=~"$instance"}'


def _rate(metric: str, by: str = "instance") -> str:
    return f"sum by ({by}) (rate({metric}{_OF}[$__rate_interval]))"


def _quantile(share: float, metric: str, by: str, labels: str = "") -> str:
    chosen = f'{{instance=~"$instance"{labels}}}'
    return f"histogram_quantile({share}, sum by ({by}, le) (rate({metric}_bucket{chosen}[$__rate_interval])))"


def _busiest(metric: str) -> str:
    return f"topk(20, {_rate(metric, 'topic')})"


Panel = tuple[str, str, Mapping[str, str]]

CLUSTER: Sequence[Panel] = (
    ("Active controllers (1 is right)", "none", {"controllers": "sum(barnabas_active_controller)"}),
    ("Partitions without a leader", "none", {"partitions": "max(barnabas_offline_partitions)"}),
    (
        "Partitions that lack copies",
        "none",
        {
            "under-replicated": "sum(barnabas_under_replicated_partitions)",
            "below min.insync.replicas": "sum(barnabas_under_min_isr_partitions)",
        },
    ),
    ("Brokers", "none", {"live": "max(barnabas_live_brokers)", "fenced": "max(barnabas_fenced_brokers)"}),
    (
        "Topics and partitions",
        "none",
        {"topics": "max(barnabas_topics)", "partitions": "max(barnabas_cluster_partitions)"},
    ),
    (
        "Records of clients",
        "Bps",
        {
            "written": "sum(rate(barnabas_produced_bytes_total[$__rate_interval]))",
            "read": "sum(rate(barnabas_fetched_bytes_total[$__rate_interval]))",
        },
    ),
    ("Partitions led by each broker", "none", {"{{instance}}": "barnabas_partitions_led"}),
    (
        "Elections of leaders",
        "none",
        {
            "all": "sum(increase(barnabas_leader_elections_total[$__rate_interval]))",
            "unclean": "sum(increase(barnabas_unclean_leader_elections_total[$__rate_interval]))",
        },
    ),
    (
        "Used space of disks",
        "percentunit",
        {
            "{{instance}} {{directory}}": "1 - barnabas_log_directory_free_bytes"
            " / (barnabas_log_directory_size_bytes > 0)"
        },
    ),
)
NODES: Sequence[Panel] = (
    ("Written by clients", "Bps", {"{{instance}}": _rate("barnabas_produced_bytes_total")}),
    ("Read by clients", "Bps", {"{{instance}}": _rate("barnabas_fetched_bytes_total")}),
    (
        "Replication",
        "Bps",
        {
            "{{instance}} in": _rate("barnabas_replicated_in_bytes_total"),
            "{{instance}} out": _rate("barnabas_replicated_out_bytes_total"),
        },
    ),
    ("Requests", "reqps", {"{{api}}": _rate("barnabas_request_latency_seconds_count", "api")}),
    (
        "Produce latency, p99",
        "s",
        {"{{instance}}": _quantile(0.99, "barnabas_request_latency_seconds", "instance", ',api="Produce"')},
    ),
    (
        "Delay of the event loop, p99",
        "s",
        {"{{instance}}": _quantile(0.99, "barnabas_event_loop_delay_seconds", "instance")},
    ),
    ("CPU", "percentunit", {"{{instance}}": _rate("process_cpu_seconds_total")}),
    ("Memory", "bytes", {"{{instance}}": f"process_resident_memory_bytes{_OF}"}),
    ("Connections", "none", {"{{instance}}": f"barnabas_connections{_OF}"}),
    (
        "Changes of the ISR",
        "none",
        {
            "{{instance}} shrinks": _rate("barnabas_isr_shrinks_total"),
            "{{instance}} expands": _rate("barnabas_isr_expands_total"),
        },
    ),
    (
        "Waiting requests",
        "none",
        {
            "{{instance}} produces": f"barnabas_waiting_produces{_OF}",
            "{{instance}} fetches": f"barnabas_waiting_fetches{_OF}",
        },
    ),
    ("Open files", "none", {"{{instance}}": f"process_open_fds{_OF}"}),
)
GROUPS: Sequence[Panel] = (
    ("Lag", "none", {"{{group}} {{topic}}": "topk(20, sum by (group, topic) (barnabas_group_lag))"}),
    (
        "Growth of the lag, records a second",
        "none",
        {"{{group}} {{topic}}": "topk(20, sum by (group, topic) (deriv(barnabas_group_lag[15m])))"},
    ),
    ("Groups", "none", {"{{type}} {{state}}": "sum by (type, state) (barnabas_groups)"}),
    (
        "Rebalances",
        "none",
        {"{{type}}": "sum by (type) (increase(barnabas_group_rebalances_total[$__rate_interval]))"},
    ),
    (
        "Members that were silent for too long",
        "none",
        {"{{type}}": "sum by (type) (increase(barnabas_group_members_expired_total[$__rate_interval]))"},
    ),
    (
        "Committed offsets, a second",
        "none",
        {"commits": "sum(rate(barnabas_group_offset_commits_total[$__rate_interval]))"},
    ),
)
TIERS: Sequence[Panel] = (
    ("Upload lag", "bytes", {"{{topic}}": "topk(20, sum by (topic) (barnabas_topic_remote_copy_lag_bytes))"}),
    ("Longest wait for an upload", "s", {"{{instance}}": "barnabas_remote_copy_lag_seconds"}),
    ("In the bucket", "bytes", {"{{topic}}": "topk(20, sum by (topic) (barnabas_topic_remote_log_size_bytes))"}),
    (
        "Traffic",
        "Bps",
        {
            "uploaded": "sum(rate(barnabas_remote_copy_bytes_total[$__rate_interval]))",
            "downloaded": "sum(rate(barnabas_remote_fetch_bytes_total[$__rate_interval]))",
        },
    ),
    (
        "Failures a second",
        "none",
        {
            "uploads": "sum(rate(barnabas_remote_copy_errors_total[$__rate_interval]))",
            "reads": "sum(rate(barnabas_remote_fetch_errors_total[$__rate_interval]))",
            "deletions": "sum(rate(barnabas_remote_delete_errors_total[$__rate_interval]))",
        },
    ),
    ("Cache", "bytes", {"{{instance}}": "barnabas_remote_cache_bytes"}),
)
QUEUES: Sequence[Panel] = (
    ("Lag", "none", {"{{group}} {{topic}}": "topk(20, sum by (group, topic) (barnabas_share_group_lag))"}),
    (
        "Records in flight",
        "none",
        {"{{group}} {{topic}}": "topk(20, sum by (group, topic) (barnabas_share_records_in_flight))"},
    ),
    (
        "Records a second",
        "none",
        {
            "delivered": "sum(rate(barnabas_share_deliveries_total[$__rate_interval]))",
            "{{kind}}": "sum by (kind) (rate(barnabas_share_acknowledgements_total[$__rate_interval]))",
        },
    ),
    (
        "Records in trouble, a second",
        "none",
        {
            "lock expired": "sum(rate(barnabas_share_lock_timeouts_total[$__rate_interval]))",
            "dead letter": "sum(rate(barnabas_share_dead_letters_total[$__rate_interval]))",
            "dead letter lost": "sum(rate(barnabas_share_dead_letters_lost_total[$__rate_interval]))",
        },
    ),
    ("Share groups", "none", {"{{state}}": 'sum by (state) (barnabas_groups{type="share"})'}),
    ("Share sessions", "none", {"{{instance}}": f"barnabas_share_sessions{_OF}"}),
)
QUORUM: Sequence[Panel] = (
    ("Epoch (rises with each election)", "none", {"epoch": "max(barnabas_quorum_epoch)"}),
    ("Leader", "none", {"node": "max(barnabas_quorum_leader)"}),
    (
        "Time to commit a change, p99",
        "s",
        {"{{instance}}": _quantile(0.99, "barnabas_quorum_commit_seconds", "instance")},
    ),
    (
        "Lag of controllers, in records",
        "none",
        {"{{instance}}": "scalar(max(barnabas_quorum_log_end_offset)) - barnabas_quorum_log_end_offset"},
    ),
    (
        "Metadata lag of brokers",
        "none",
        {"{{instance}}": "scalar(max(barnabas_metadata_offset)) - barnabas_metadata_offset"},
    ),
    (
        "Decisions of the controller, p99",
        "s",
        {"{{instance}}": _quantile(0.99, "barnabas_controller_decision_seconds", "instance")},
    ),
)
TOPICS: Sequence[Panel] = (
    ("Written by clients", "Bps", {"{{topic}}": _busiest("barnabas_topic_produced_bytes_total")}),
    ("Records written by clients", "cps", {"{{topic}}": _busiest("barnabas_topic_produced_records_total")}),
    ("Read by consumers", "Bps", {"{{topic}}": _busiest("barnabas_topic_fetched_bytes_total")}),
    (
        "Produces and fetches of partitions",
        "reqps",
        {
            "{{topic}} produces": _busiest("barnabas_topic_produces_total"),
            "{{topic}} fetches": _busiest("barnabas_topic_fetches_total"),
        },
    ),
    (
        "Refused",
        "reqps",
        {
            "{{topic}} produces": f"{_busiest('barnabas_topic_refused_produces_total')} > 0",
            "{{topic}} fetches": f"{_busiest('barnabas_topic_refused_fetches_total')} > 0",
        },
    ),
    ("Size of all replicas", "bytes", {"{{topic}}": f"topk(20, sum by (topic) (barnabas_topic_size_bytes{_OF}))"}),
    (
        "Largest partition, compared with the average (1 is even)",
        "none",
        {
            "{{topic}}": f"topk(20, max by (topic) (barnabas_topic_largest_replica_bytes{_OF})"
            f" * sum by (topic) (barnabas_topic_replicas{_OF})"
            f" / (sum by (topic) (barnabas_topic_size_bytes{_OF}) > 0))"
        },
    ),
    (
        "Leader imbalance between brokers",
        "none",
        {
            "{{topic}}": f"topk(20, max by (topic) (barnabas_topic_partitions_led{_OF})"
            f" - min by (topic) (barnabas_topic_partitions_led{_OF}))"
        },
    ),
    ("Topics that a broker leaves out", "none", {"{{instance}}": f"barnabas_topics_left_out{_OF}"}),
)
REGISTRY: Sequence[Panel] = (
    ("Requests", "reqps", {"{{route}}": _rate("barnabas_registry_requests_total", "route")}),
    ("Answers by status", "reqps", {"{{status}}": _rate("barnabas_registry_requests_total", "status")}),
    (
        "Response time, p99",
        "s",
        {"{{route}}": _quantile(0.99, "barnabas_registry_request_seconds", "route")},
    ),
    (
        "Subjects and schemas",
        "none",
        {"subjects": "max(barnabas_registry_subjects)", "schemas": "max(barnabas_registry_schemas)"},
    ),
    (
        "Lag of nodes, in records",
        "none",
        {"{{instance}}": "scalar(max(barnabas_registry_applied_offset)) - barnabas_registry_applied_offset"},
    ),
    ("Records that could not be read", "none", {"{{instance}}": f"barnabas_registry_records_skipped_total{_OF}"}),
)


def _each(metric: str, by: str = "instance") -> dict[str, str]:
    """A line for each value of the labels: the rate of a counter, or the sum of a gauge."""
    legend = " ".join("{{" + label + "}}" for label in by.split(", "))
    return {legend: _rate(metric, by) if metric.endswith("_total") else f"sum by ({by}) ({metric}{_OF})"}


def _slowest(metric: str) -> dict[str, str]:
    return {"{{instance}}": _quantile(0.99, metric, "instance")}


def _processing(by: str) -> Sequence[Panel]:
    return (
        ("Offsets not processed yet", "none", _each("barnabas_streams_input_lag", f"{by}, topic")),
        ("Records into each step", "ops", _each("barnabas_streams_records_total", f"{by}, step")),
        ("Bad records", "ops", _each("barnabas_streams_bad_records_total", f"{by}, reason")),
        ("Offsets not restored yet", "none", _each("barnabas_streams_restore_lag", by)),
        ("Time of a commit, 99th percentile", "s", _slowest("barnabas_streams_commit_seconds")),
    )


_PROCESS: Sequence[Panel] = (
    ("Ready (1 is right)", "none", _each("barnabas_service_ready")),
    ("CPU", "percentunit", _each("process_cpu_seconds_total")),
    ("Memory", "bytes", _each("process_resident_memory_bytes")),
)
_WEB: Sequence[Panel] = (
    ("Requests by status", "reqps", _each("barnabas_web_requests_total", "status")),
    ("Time until a response, 99th percentile", "s", _slowest("barnabas_web_request_seconds")),
    ("Connections", "none", _each("barnabas_web_connections")),
)
_QUERY_STATES = f"max by (query, state) (barnabas_sql_query_state{_OF})"  # each server reports every query
SERVICES: Mapping[str, Sequence[Panel]] = {
    "connect": (
        ("Tasks", "none", _each("barnabas_connect_task_state", "connector, state")),
        ("Records written", "ops", _each("barnabas_connect_task_records_written_total", "connector")),
        ("Bad records", "ops", _each("barnabas_connect_task_record_errors_total", "connector")),
        ("Failures of tasks", "ops", _each("barnabas_connect_task_failures_total", "connector")),
        ("Waits for other systems", "s", _each("barnabas_connect_task_held_back_seconds", "connector, task")),
        ("In the group (1 is right)", "none", _each("barnabas_connect_member")),
        *_WEB,
    ),
    "sql": (
        ("Persistent queries", "none", {"{{state}}": f"sum by (state) ({_QUERY_STATES})"}),
        ("Connections to brokers", "none", _each("barnabas_sql_broker_connections")),
        ("Restarts of queries", "ops", _each("barnabas_sql_query_restarts_total", "query")),
        ("Open queries", "none", _each("barnabas_sql_open_queries", "kind")),
        ("Refused queries", "ops", _each("barnabas_sql_refused_queries_total", "kind")),
        *_processing("query"),
        *_WEB,
    ),
    "console": (
        ("Sessions", "none", _each("barnabas_console_sessions")),
        ("Users", "none", _each("barnabas_console_users")),
        ("Running jobs", "none", _each("barnabas_console_jobs")),
        *_WEB,
    ),
    "streams": (("Tasks", "none", _each("barnabas_streams_tasks", "instance, role")), *_processing("job")),
    "operator": (
        ("Resources, and whether they are ready", "none", _each("barnabas_operator_resources", "kind, ready")),
        ("Looks at resources", "ops", _each("barnabas_operator_reconciliations_total", "result")),
        ("Requests to Kubernetes", "reqps", _each("barnabas_operator_api_requests_total", "code")),
    ),
}

DASHBOARDS = {
    "cluster": CLUSTER,
    "nodes": NODES,
    "topics": TOPICS,
    "groups": GROUPS,
    "queues": QUEUES,
    "tiers": TIERS,
    "quorum": QUORUM,
    "registry": REGISTRY,
    **{role: (*_PROCESS, *panels) for role, panels in SERVICES.items()},
}


def _by_broker(panel: Panel) -> Panel:
    """With `barnabas.cores`, one instance has several brokers."""
    title, unit, queries = panel
    return (
        title,
        unit,
        {
            legend.replace("{{instance}}", "{{instance}} {{node_id}}"): query.replace(
                "by (instance", "by (instance, node_id"
            )
            for legend, query in queries.items()
        },
    )


def dashboard(name: str, panels: Sequence[Panel]) -> dict[str, Any]:
    """The dashboard in Grafana's JSON format."""
    width = 24 // _COLUMNS
    of_each_node = "barnabas_registry_ready" if name == "registry" else "barnabas_metadata_offset"
    if name in SERVICES:
        of_each_node = f'barnabas_service_ready{{role="{name}"}}'
    elif name != "registry":
        panels = [*map(_by_broker, panels)]
    return {
        "uid": f"barnabas-{name}",
        "title": f"Barnabas: {name}",
        "tags": ["barnabas"],
        "schemaVersion": 39,
        "time": {"from": "now-3h", "to": "now"},
        "refresh": "30s",
        "templating": {
            "list": [
                {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
                {
                    "name": "instance",
                    "label": "Nodes",
                    "type": "query",
                    "datasource": _SOURCE,
                    "query": f"label_values({of_each_node}, instance)",
                    "includeAll": True,
                    "multi": True,
                    "refresh": 2,
                    "current": {"text": ["All"], "value": ["$__all"]},
                },
            ]
        },
        "panels": [
            {
                "id": number + 1,
                "title": title,
                "type": "timeseries",
                "datasource": _SOURCE,
                "gridPos": {
                    "x": number % _COLUMNS * width,
                    "y": number // _COLUMNS * _HEIGHT,
                    "w": width,
                    "h": _HEIGHT,
                },
                "fieldConfig": {"defaults": {"unit": unit, "custom": {"axisSoftMin": 0}}, "overrides": []},
                "targets": [
                    {"refId": chr(ord("A") + place), "datasource": _SOURCE, "expr": query, "legendFormat": legend}
                    for place, (legend, query) in enumerate(queries.items())
                ],
            }
            for number, (title, unit, queries) in enumerate(panels)
        ],
    }


def text_of(name: str) -> str:
    return json.dumps(dashboard(name, DASHBOARDS[name]), indent=1) + "\n"


if __name__ == "__main__":
    for each in DASHBOARDS:
        (HERE / f"{each}.json").write_text(text_of(each), encoding="utf-8")
