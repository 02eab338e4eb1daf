"""What `barnabas notify` needs on the hosts of an encrypted cluster: its own settings, and its user's ACLs. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from barnabas.client.errors import ConfigurationError
from barnabas.client.service_topics import WAITING_PREFIX
from barnabas.deploy.secure.hosts import Host
from barnabas.local.services.grants import Grant
from barnabas.operations import backup_status
from barnabas.operations.errors import InvalidInput
from barnabas.operations.notify.settings import HEARTBEAT_URL, HOST, HOSTS, TOPIC, URL, check_url
from barnabas.runtime.settings.service_urls import SERVICE_URLS

NOTIFY_GRANTS: Final = (
    Grant("CLUSTER", "kafka-cluster", "DESCRIBE DESCRIBE_CONFIGS"),
    Grant("TOPIC", "*", "DESCRIBE DESCRIBE_CONFIGS"),
    Grant("GROUP", "*", "DESCRIBE DESCRIBE_CONFIGS"),
    Grant("TOPIC", TOPIC, "CREATE READ WRITE"),
    Grant("TOPIC", backup_status.TOPIC, "READ"),  # to see how the last backup ended
    Grant("TOPIC", WAITING_PREFIX, "READ", is_prefix=True),  # to see whether a record is due while no forwarder runs
)


def check_urls(url: str, heartbeat_url: str | None) -> None:
    """Raises InvalidInput, which does not quote them."""
    try:
        check_url("--notify", url)
        if heartbeat_url is not None:
            check_url("--heartbeat", heartbeat_url)
    except ConfigurationError as error:
        raise InvalidInput(str(error)) from None


def of_notifier(
    url: str, heartbeat_url: str | None, host: Host, hosts: Sequence[Host], service_urls: Mapping[str, Sequence[str]]
) -> dict[str, str]:
    """The settings besides those of a Kafka client.

    `hosts` has one node of each host that notifies, in the same order for all of them. `service_urls` is by role.
    """
    return {
        URL: url,
        **({} if heartbeat_url is None else {HEARTBEAT_URL: heartbeat_url}),
        HOST: host.address(),
        HOSTS: ",".join(each.address() for each in hosts),
        **{SERVICE_URLS[role]: ",".join(urls) for role, urls in service_urls.items() if urls},
    }
