"""Disks fill up on one host or on several: see each script for what must hold."""

from __future__ import annotations

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.disks import full_hosts


@pytest.mark.parametrize("seed", seeds(1, proof=[2, 3]))
def test_a_full_host_leaves_until_it_has_room(seed: int) -> None:
    full_hosts.run(full_hosts.one_host, seed)


@pytest.mark.parametrize("script", ["trimmed_while_out", "all_hosts", "another_host_fails", "few_replicas"])
def test_a_full_replica_is_in_the_isr_only_if_it_is_needed(script: str) -> None:
    full_hosts.run(getattr(full_hosts, script), 1)


def test_the_other_directories_of_a_broker_stay_in_sync() -> None:
    full_hosts.run(full_hosts.one_of_two_directories, 1, directories=2)


def test_the_balancer_drains_a_full_broker() -> None:
    settings = {"barnabas.balancer.enable": True, "barnabas.balancer.interval.ms": 500}
    full_hosts.run(full_hosts.drained_by_the_balancer, 1, settings, brokers=4)
