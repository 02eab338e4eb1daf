"""`barnabas registry` as a process of its own, encrypted and with a password."""

from __future__ import annotations

import base64
import signal
import ssl
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path

import pytest
import trustme

from barnabas.local.secure.files import access_in
from barnabas.runtime.settings.properties import read_properties
from barnabas.service.own_topics import MARKS
from barnabas.testing.ports import free_base_port
from barnabas.testing.running import Kafka
from tests.support.cli.dev_harness import Dev
from tests.support.registry.schema_checks import produced_without_schema

COMMAND = str(Path(sys.executable).with_name("barnabas"))


def test_a_registry_runs_until_it_is_stopped(barnabas: Kafka, tmp_path: Path) -> None:
    authority = trustme.CA()
    authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(tmp_path / "server.pem")
    (tmp_path / "users").write_text("anna: secret\n")
    (tmp_path / "permissions").write_text("anna: read orders-*\n")
    config = tmp_path / "registry.properties"
    config.write_text(
        f"listeners=https://127.0.0.1:0\nssl.keystore.location={tmp_path / 'server.pem'}\n"
        f"barnabas.http.users.file={tmp_path / 'users'}\nkafkastore.bootstrap.servers={barnabas.bootstrap}\n"
        f"barnabas.http.permissions.file={tmp_path / 'permissions'}\nkafkastore.topic=renamed\n"
    )
    context = ssl.create_default_context()
    authority.configure_trust(context)
    with subprocess.Popen([COMMAND, "registry", "--config", config], stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            url = process.stdout.readline().strip().removeprefix("ready: schema.registry.url=")
            anna = {"Authorization": "Basic YW5uYTpzZWNyZXQ="}
            request = urllib.request.Request(f"{url}/subjects", headers=anna)
            with urllib.request.urlopen(request, context=context) as answer:
                assert answer.read() == b"[]"
            unknown = urllib.request.Request(f"{url}/subjects")
            forbidden = urllib.request.Request(f"{url}/subjects/orders-value", headers=anna, method="DELETE")
            for wrong, status in ((unknown, "401"), (forbidden, "403")):
                with pytest.raises(urllib.error.HTTPError, match=status) as refused:
                    urllib.request.urlopen(wrong, context=context)
                refused.value.close()
        finally:
            process.send_signal(signal.SIGTERM)
        assert process.wait() == 0
    assert [each.key for each in barnabas.records("renamed")] == [MARKS["schemas"]]


@pytest.mark.costly
def test_a_secure_development_cluster_has_a_secure_registry(tmp_path: Path) -> None:
    port = free_base_port(1, 1, services=["schema-registry"])
    with Dev(tmp_path / ".barnabas", "--secure", "--schema-registry", base_port=port) as dev:
        assert dev.output.wait_for("schema.registry.url") == f"schema.registry.url=https://127.0.0.1:{port + 199}"
        properties, _ = read_properties(tmp_path / ".barnabas" / "secure" / "client.properties")
        client = {entry.name: entry.value for entry in properties}
        assert client["schema.registry.url"] == dev.cluster["schema.registry.url"]
        user = base64.b64encode(client["basic.auth.user.info"].encode()).decode()
        request = urllib.request.Request(f"{client['schema.registry.url']}/subjects")
        context = ssl.create_default_context(cafile=client["schema.registry.ssl.truststore.location"])
        with pytest.raises(urllib.error.HTTPError, match="401") as refused:
            urllib.request.urlopen(request, context=context)
        refused.value.close()
        request.add_header("Authorization", f"Basic {user}")
        with urllib.request.urlopen(request, context=context) as answer:
            assert answer.read() == b"[]"
        listed = subprocess.run([COMMAND, "schema", "list", "--json"], cwd=tmp_path, capture_output=True, text=True)
        assert (listed.stdout, listed.stderr) == ("[]\n", "")
        access = access_in(tmp_path / ".barnabas" / "secure", client["bootstrap.servers"])
        assert produced_without_schema(access.confluent_kafka) == "INVALID_RECORD"
        assert dev.stop()[0] == 0
        assert "killed" not in "".join(dev.output.all())
