"""Finds an Open Policy Agent that does not decide, and a policy that does not protect what it seems to."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from barnabas.client.admin_types import PolicyStatus
from barnabas.metadata.topic_configs import BrokerConfigs, effective_value, topic_configs
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.wording import listed, named_brokers

_URL: Final = "barnabas.policy.opa.url"


def check(seen: Examination) -> Iterator[Finding]:
    """The active controller reports its policy with the quorum."""
    if seen.quorum is None:
        return
    controller, policy = f"controller {seen.quorum.leader_id}", seen.quorum.policy
    if policy is None:
        if brokers := [int(broker) for broker, settings in seen.broker_configs.items() if settings.get(_URL)]:
            yield Finding(
                Severity.WARNING,
                "policy-not-enforced",
                controller,
                f"has no {_URL}, although it is set on {named_brokers(brokers)}",
                "only the active controller asks Open Policy Agent, so no change is checked",
                f"set {_URL} in the properties file of every controller, and restart them one at a time",
            )
        return
    if policy.trouble is not None:
        yield Finding(
            Severity.ERROR,
            "policy-unavailable",
            controller,
            f"gets no decisions from Open Policy Agent at {policy.url}: {policy.trouble}",
            "nobody can create, change or delete a topic, or create an ACL; records are not affected",
            f"start OPA with its policy, or correct {_URL}; the controller then continues automatically",
        )
    differing = {int(broker): _differing(policy, settings) for broker, settings in seen.broker_configs.items()}
    if names := sorted({name for names in differing.values() for name in names}):
        yield Finding(
            Severity.WARNING,
            "policy-differing-defaults",
            named_brokers([broker for broker, names in differing.items() if names]),
            f"the default of {listed(names)} differs from that of {controller}",
            "the policy judges topics by the controller's defaults, but brokers apply their own",
            "give brokers and controllers the same defaults for topics in their properties files",
            several="brokers",
        )


def _differing(policy: PolicyStatus, settings: Mapping[str, str | None]) -> list[str]:
    broker = BrokerConfigs({}, {}, {name: value for name, value in settings.items() if value is not None})
    known = topic_configs()
    return [
        name
        for name, text in policy.defaults.items()
        if name in known and known[name].parse(text) != effective_value(name, {}, broker)
    ]
