"""Schemathesis draws valid and invalid requests from the bridge's own document, and checks the responses against it."""

import os
import subprocess
import sys

import pytest

from barnabas import testing
from tests.support.bridge import running_bridge

pytestmark = pytest.mark.costly

CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"


@pytest.mark.parametrize("names", ["real", pytest.param("drawn", marks=pytest.mark.proof)])
def test_every_route_keeps_to_the_document(tmp_path, names):
    """With real names in the paths, requests get past the 404. An event stream never ends, so it is left out."""
    with testing.kafka(topics={"orders": 2}) as kafka:
        settings = {"schema.registry.url": kafka.schema_registry, "barnabas.bridge.max.wait.ms": "10"}
        with running_bridge(kafka.bootstrap, settings) as bridge:
            bridge.write("orders", [1, {"a": None}])
            bridge.consumer("group", ["orders"], name="mine")
            real = {"topic": "orders", "partition": 0, "group": "group", "instance": "mine"}
            real["cluster"] = bridge.get("/v3/clusters")["data"][0]["cluster_id"]
            lines = [f'"path.{name}" = {value!r}' for name, value in real.items() if names == "real"]
            (tmp_path / "schemathesis.toml").write_text("\n".join(["[parameters]", *lines]))
            options = f"--checks {CHECKS} --phases fuzzing --seed 1 --max-examples {os.environ.get('EXAMPLES', '10')}"
            options += " --exclude-path-regex /events$ --suppress-health-check all --request-timeout 120 --no-color"
            options += " --exclude-method DELETE" * (names == "real")
            command = [sys.executable, "-c", "from schemathesis.cli import schemathesis; schemathesis()", "run"]
            done = subprocess.run(
                [*command, f"{bridge.url}/openapi", *options.split()],
                cwd=tmp_path,
                capture_output=True,
                text=True,
                check=False,
            )
    assert done.returncode == 0, done.stdout + done.stderr
