"""The permissions that a service needs in a secure cluster."""

from __future__ import annotations

from typing import Final, Literal, NamedTuple


class Grant(NamedTuple):
    """`operations` has names of `AclOperation`, with spaces between them."""

    resource: Literal["TOPIC", "GROUP", "TRANSACTIONAL_ID", "CLUSTER"]
    name: str
    operations: str
    is_prefix: bool = False


OWN_TOPIC: Final = "READ WRITE CREATE DESCRIBE_CONFIGS"
READ_ACLS: Final = Grant("CLUSTER", "kafka-cluster", "DESCRIBE")
"""To hold connectors and queries to the rights of their owners."""
ALL_DATA: Final = (Grant("TOPIC", "*", "ALL"), Grant("GROUP", "*", "ALL"), Grant("TRANSACTIONAL_ID", "*", "ALL"))
"""For the connectors and queries that people start, unless they ask for `--least-permissions`."""
