"""The routes of all HTTP servers, for tests that must leave none out."""

from __future__ import annotations

import re
from collections.abc import Iterator
from unittest.mock import MagicMock

from barnabas.bridge.api import routes as bridge_routes
from barnabas.broker import test_controls
from barnabas.connect.rest import connectors, verify, worker
from barnabas.console.areas import all_areas
from barnabas.console.frame.app import make_app
from barnabas.registry.rest import routes as registry_routes
from barnabas.runtime.http.node_pages import node_pages, probe_pages
from barnabas.sql.rest import app as sql_app


def routes() -> Iterator[str]:
    """As in `connect: GET /connectors/{}`."""
    unused = MagicMock()
    controls = test_controls.TestControls(*[unused] * 8)._actions
    of_connect, of_console = worker.ROUTES | connectors.ROUTES | verify.ROUTES, make_app(unused, all_areas()).routes
    served = {
        "node": [f"GET {path}" for path in node_pages(unused, list, dict)],
        "broker": [f"POST {test_controls.PREFIX}{action}" for action in controls],
        "service": [f"GET {path}" for path in probe_pages(unused, list)],
        "registry": [*registry_routes.ROUTES, *registry_routes.APICURIO],
        "connect": [f"{method} {path}" for path, methods in of_connect.items() for method in methods],
        "sql": [f"{method} {path}" for path, (method, _) in sql_app._ROUTES.items()],
        "bridge": [*bridge_routes.ROUTES],
        "console": [f"{method} {each.path}" for each in of_console for method in each.methods - {"HEAD"}],
    }
    for server, found in served.items():
        yield from (f"{server}: {re.sub('{.*?}', '{}', route)}" for route in found)
