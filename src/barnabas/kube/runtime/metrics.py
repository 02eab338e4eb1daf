"""The operator's metrics. No label names a single resource, so the page stays small."""

from collections import Counter

from barnabas.kube.api.lease import Lease
from barnabas.kube.runtime.conditions import is_ready
from barnabas.kube.runtime.manager import Manager
from barnabas.runtime.monitoring.metrics import Metrics, Reading


def add_metrics(metrics: Metrics, manager: Manager, lease: Lease) -> None:
    drivers = {type.kind: driver for type, driver in manager.drivers.items()}

    def resources() -> Reading:
        return Counter[tuple[str, ...]](
            (kind, item["metadata"]["namespace"], str(is_ready(item)).lower())
            for kind, driver in drivers.items()
            for item in manager.cached(driver.reconciler.kind)
        )

    metrics.gauge("barnabas_operator_leader", "1 if this operator holds the lease.", lambda: int(lease.held))
    metrics.gauge("barnabas_operator_resources", "Resources.", resources, ["kind", "resource_namespace", "ready"])
    metrics.gauge(
        "barnabas_operator_queued",
        "Resources that wait for their turn.",
        lambda: {(kind,): len(driver.queue) for kind, driver in drivers.items()},
        ["kind"],
    )
    metrics.gauge(
        "barnabas_operator_failing_watches",
        "Watches whose last attempt failed.",
        lambda: sum(cache.problem is not None for caches in manager.caches.values() for cache in caches),
    )
    metrics.counter(
        "barnabas_operator_reconciliations",
        "Looks at resources.",
        lambda: {(kind, result): count for kind, driver in drivers.items() for result, count in driver.results.items()},
        ["kind", "result"],
    )
    metrics.histogram(
        "barnabas_operator_reconciliation_seconds",
        "The time of one look at a resource.",
        lambda: {(kind,): driver.durations for kind, driver in drivers.items()},
        ["kind"],
    )
    metrics.counter(
        "barnabas_operator_api_requests",
        "Requests to the API server. The code is 0 if no answer came.",
        lambda: {(verb, str(code)): count for (verb, code), count in manager.api.requests.items()},
        ["verb", "code"],
    )
