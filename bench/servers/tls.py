"""Encrypts all connections of a cluster, for `python -m bench --tls`."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from barnabas.local.secure.certificates import Authority

_FILES: Final = "BENCH_TLS_FILES"
"""Names the directory with the certificates, for the processes that make load too."""
_HOSTS: Final = ("localhost", "127.0.0.1")
_NODE: Final = "node.pem"


@contextmanager
def encrypted() -> Iterator[None]:
    """Clusters and clients that begin in this block speak TLS."""
    with tempfile.TemporaryDirectory(prefix="bench-tls-") as directory:
        (Path(directory) / _NODE).write_text(Authority.create(Path(directory)).issue(_HOSTS))
        os.environ[_FILES] = directory
        try:
            yield
        finally:
            del os.environ[_FILES]


def client(bootstrap: str) -> dict[str, Any]:
    """How librdkafka connects. It logs nothing: it would report every node that a benchmark kills or stops."""
    files = os.environ.get(_FILES)
    more = {} if files is None else {"security.protocol": "SSL", "ssl.ca.location": f"{files}/authority.pem"}
    return {"bootstrap.servers": bootstrap, "log_level": 0, **more}


def nodes() -> dict[str, str]:
    """Settings of all nodes, under Kafka's names."""
    files = os.environ.get(_FILES)
    if files is None:
        return {}
    return {
        "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:SSL",
        "inter.broker.listener.name": "PLAINTEXT",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": f"{files}/{_NODE}",
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": f"{files}/authority.pem",
    }
