"""The names of the Secrets with certificates, of their entries, and of the users that the certificates stand for."""

from __future__ import annotations

from typing import Final, Literal, TypeAlias

Role: TypeAlias = Literal["cluster", "clients"]
CLUSTER: Final = "cluster"
"""The CA that signs for nodes and the operator."""
CLIENTS: Final = "clients"
"""The CA that signs for users."""

KEYSTORE: Final = "node.pem"
CLUSTER_TRUST: Final = "cluster-ca.crt"
CLIENTS_TRUST: Final = "clients-ca.crt"
CA_CERTIFICATE: Final = "ca.crt"
CA_KEY: Final = "ca.key"

OPERATOR_SUBJECT: Final = "CN=cluster-operator,O=io.barnabas"
"""A user's certificate has no organisation, so no user can get this subject or a node's."""


def node_subject(cluster: str) -> str:
    """All nodes share it, so `super.users` stays the same when the cluster grows."""
    return f"CN={cluster[:58]}-kafka,O=io.barnabas"


def super_users(cluster: str) -> list[str]:
    """The principals of the nodes and of the operator."""
    return [f"User:{node_subject(cluster)}", f"User:{OPERATOR_SUBJECT}"]


def listener_keystore(listener: str) -> str:
    """The entry of a node's Secret with a listener's own key and certificate."""
    return f"listener-{listener}.pem"


def key_secret(cluster: str, role: Role) -> str:
    """Has the key of the CA that the cluster should use."""
    return f"{cluster}-{role}-ca"


def public_secret(cluster: str, role: Role) -> str:
    """Has the certificates to trust, and no key."""
    return f"{cluster}-{role}-ca-cert"


def state_secret(cluster: str, role: Role) -> str:
    """Has the CA that signs now, and how far a replacement has come."""
    return f"{cluster}-{role}-ca-state"


def operator_secret(cluster: str) -> str:
    """Has the certificate that the operator shows to the nodes."""
    return f"{cluster}-cluster-operator-certs"
