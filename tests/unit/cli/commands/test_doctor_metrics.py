"""What the doctor finds in pages of metrics."""

from __future__ import annotations

import pytest

from barnabas.client.errors import ConfigurationError
from barnabas.operations.doctor.metric_pages import pages_at
from barnabas.operations.doctor.metric_readings import Reading, check, figures_in
from barnabas.operations.doctor.metric_rules import RULES, Kind
from barnabas.runtime.monitoring.metrics import Histogram, Metrics

BY_CHECK = {rule.check: rule for rule in RULES}


def reading(at, name, value, quick=0, **labels):
    """Of a real page, on which the rule's first metric has this value. A histogram has so many slow ones."""
    rule, metrics, histogram = BY_CHECK[name], Metrics(), Histogram()
    labels = {"connector": "c"} | {label: starts[0] for label, starts in rule.only.items()} | labels
    metric, values = rule.metrics[0], tuple(labels.values())
    if rule.kind is Kind.SLOW:
        for seconds in [rule.limit * 1.1] * value + [rule.limit] * quick:
            histogram.observe(seconds)
        metrics.histogram(metric, "", lambda: {values: histogram}, list(labels))
    else:
        add = metrics.counter if metric.endswith("_total") else metrics.gauge
        add(metric.removesuffix("_total"), "", lambda: {values: value}, list(labels))
    return Reading(at, {"p": figures_in(metrics.render().decode(), "p")})


def found(*readings):
    return [each.check for each in check(readings[:-1], readings[-1])]


@pytest.mark.parametrize("name", [rule.check for rule in RULES if rule.kind is not Kind.CHANGES])
def test_each_rule_fires_beyond_its_limit_only(name):
    rule, before = BY_CHECK[name], reading(0, name, 0)
    limit = 10 if rule.kind is Kind.SLOW else rule.limit
    assert found(before, reading(60, name, limit, quick=990)) == []
    assert found(before, reading(60, name, limit + 1, quick=990)) == [name]
    for label in rule.only:
        assert found(before, reading(60, name, 999, **{label: "other"})) == []


@pytest.mark.parametrize("name", [rule.check for rule in RULES if rule.kind not in (Kind.LEVEL, Kind.CHANGES)])
def test_only_the_growth_of_a_counter_counts(name):
    assert found(reading(0, name, 50)) == found(reading(0, name, 50), reading(60, name, 50)) == []
    assert found(reading(0, name, 50), reading(60, name, 20)) == [name], "it has counted 20 since a restart"


@pytest.mark.parametrize(("epochs", "is_found"), [((0, 9), False), ((1, 2, 2, 3, 9), False), ((1, 2, 3, 4, 5), True)])
def test_elections_count_once_for_each_reading(epochs, is_found):
    readings = [reading(60 * number, "frequent-elections", epoch) for number, epoch in enumerate(epochs)]
    assert found(*readings) == ["frequent-elections"] * is_found


def test_one_slow_request_is_no_finding():
    assert found(reading(0, "slow-produce", 0), reading(10, "slow-produce", 1)) == []


def test_a_finding_names_the_connector_and_the_figure():
    (finding,) = check([], reading(0, "connector-waits", 95, connector='a"b'))
    assert (finding.code, finding.problem) == ('connector-waits:connector a"b', "has waited 95 s for another system")


def test_a_process_on_loopback_is_named_by_its_host():
    pages = pages_at(["http://127.0.0.1:9292/metrics", " http://me:SECRET@b:9302/"], "notify.metrics", "a")
    assert {name: page.path for name, page in pages.items()} == {"process a:9292": "", "process b:9302": ""}
    with pytest.raises(ConfigurationError, match=r"^notify\.metrics must be"):
        pages_at(["b:9292"], "notify.metrics")
