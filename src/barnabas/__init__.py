"""A cluster of brokers and controllers that speaks the Apache Kafka wire protocol. Import its parts: `barnabas.client`,
`barnabas.testing`; `barnabas.__version__` is what is installed.

PYTEST_DONT_REWRITE: without this word, pytest warns if a program imports Barnabas before it calls `pytest.main`.
"""

from __future__ import annotations


def __getattr__(name: str) -> str:
    if name != "__version__":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from importlib.metadata import version  # noqa: PLC0415 - saves 25 ms at start

    return version(__name__)
