"""Decides whether a client traces. Only `spans.py` imports OpenTelemetry, and only this module imports that."""

from __future__ import annotations

import os
import sys
from importlib.util import find_spec
from typing import TYPE_CHECKING

from barnabas.client.errors import ConfigurationError

if TYPE_CHECKING:
    from barnabas.client.spans import Spans


def spans_for(tracing: bool | None, client_id: str, group: str | None = None) -> Spans | None:
    """None unless the client traces. If `tracing` is None, it traces if the program has a tracer provider by now."""
    if tracing is None:
        tracing = _has_provider()
    elif tracing and not (find_spec("opentelemetry") and find_spec("opentelemetry.trace")):
        raise ConfigurationError("tracing=True needs OpenTelemetry: pip install opentelemetry-api")
    if not tracing:
        return None
    from barnabas.client.spans import Spans  # noqa: PLC0415 - only programs that trace pay for the import

    return Spans(client_id, group)


def _has_provider() -> bool:
    trace = sys.modules.get("opentelemetry.trace")
    if trace is None or os.environ.get("OTEL_SDK_DISABLED", "").strip().lower() == "true":
        return False
    return not isinstance(trace.get_tracer_provider(), (trace.ProxyTracerProvider, trace.NoOpTracerProvider))
