"""The order in which a deployment reaches the hosts."""

from pathlib import Path

import pytest

from barnabas.deploy.order import Grow, Install, Unregister, deployment_steps
from barnabas.deploy.secure.hosts import Host
from barnabas.deploy.secure.plan import Plan
from barnabas.operations.errors import InvalidInput

A, B, C, GONE = Host(1, "a", 9092), Host(2, "b", 9092), Host(3, "c", 9192), Host(4, "gone", 9092)
PLAN = Plan([A], Path("/etc/barnabas"), [B, C], {"registry": ["r", "a"]})
GROWING = PLAN.with_controllers([B, C])
ON_A, ON_B, ON_C, ON_R = Install("a", "a"), Install("b", "b"), Install("c-9192", "c"), Install("r", "r")


def steps(plan, *only, removed=None):
    return deployment_steps(plan, removed or {}, only, Path("secure"))


def test_nodes_come_before_services_and_each_folder_comes_once():
    assert steps(PLAN) == [ON_A, ON_B, ON_C, ON_R]
    assert steps(PLAN, "r", "a", "r") == [ON_A, ON_R]


def test_new_controllers_join_before_the_old_one_restarts():
    assert steps(GROWING) == [ON_B, ON_C, Grow(), ON_A, ON_R, Grow(is_last=True)]


def test_a_deployment_to_some_hosts_does_not_end_the_growth():
    assert steps(GROWING, "b", "c-9192") == [ON_B, ON_C, Grow()]
    assert steps(GROWING, "b", "a") == [ON_A, ON_B]


@pytest.mark.parametrize("is_controller", [True, False])
def test_a_removed_broker_is_stopped_and_unregistered_first(is_controller):
    removal = [Install("gone", "gone", is_removed=True), Unregister(GONE, is_controller)]
    assert steps(GROWING, removed={GONE: is_controller}) == [*removal, *steps(GROWING)]
    assert steps(PLAN, "a", removed={GONE: is_controller}) == [ON_A]


def test_a_removed_brokers_host_that_keeps_a_service_is_installed_once():
    node = Host(4, "r", 9092)
    removal = [Install("r", "r", is_removed=True), Unregister(node, is_controller=False)]
    assert steps(PLAN, removed={node: False}) == [*removal, ON_A, ON_B, ON_C]


def test_an_unknown_host_is_refused():
    with pytest.raises(InvalidInput, match=r"secure has no host c\. It has: a, b, c-9192, r"):
        steps(PLAN, "a", "c")
