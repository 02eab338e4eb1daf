"""`barnabas schema`: which registry is asked, questions before a deletion, and the fields that reasons name."""

from __future__ import annotations

import fcntl
import json
from pathlib import Path

import pytest

from barnabas.cli.connection.access import Access, read_client_properties
from barnabas.cli.schema.files import read_schema
from barnabas.cli.schema.session import registry_settings
from barnabas.client.schemas.schema import Schema
from barnabas.operations.schemas.reasons import Reason, read_reasons
from barnabas.operations.schemas.texts import readable
from tests.support.cli.command_harness import Run
from tests.support.registry.memory_registry import MemoryConnections

PROPERTIES = """schema.registry.url=https://r:1
schema.registry.ssl.truststore.location=ca.pem
basic.auth.user.info=anna:secret
security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=PlainLoginModule required username="bob" password="b";
"""


def access_of(tmp_path: Path, more: str = "") -> Access:
    file = tmp_path / "client.properties"
    file.write_text(PROPERTIES + more)
    found = read_client_properties(file)
    assert found.registry is not None
    assert found.security is not None
    return Access(security=found.security, registry=found.registry)


def test_the_clients_file_names_the_registry(tmp_path: Path) -> None:
    access = access_of(tmp_path)
    user = {"basic_auth_user_info": "anna:secret"}
    assert registry_settings(None, access) == {"url": "https://r:1", **user, "ssl_cafile": "ca.pem"}
    assert registry_settings("http://other:2", access) == {"url": "http://other:2", **user}
    inherits = access_of(tmp_path, "basic.auth.credentials.source=SASL_INHERIT")
    assert registry_settings(None, inherits)["basic_auth_user_info"] == "bob:b"


def test_the_development_cluster_of_this_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert registry_settings(None, Access()) == {"url": "http://127.0.0.1:8081"}
    file = tmp_path / ".barnabas" / "cluster.json"
    file.parent.mkdir()
    file.write_text(json.dumps({"bootstrap": "127.0.0.1:1", "schema.registry.url": "http://127.0.0.1:9291"}))
    with file.with_name(".dev.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert registry_settings(None, Access()) == {"url": "http://127.0.0.1:9291"}
    assert registry_settings(None, Access()) == {"url": "http://127.0.0.1:8081"}, "the port may be another's by now"


def test_a_deletion_is_asked_about(run: Run, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    MemoryConnections(monkeypatch)
    schema = tmp_path / "a.avsc"
    schema.write_text('"int"')
    assert run("schema", "register", "a", str(schema)).code == 0
    monkeypatch.setattr("barnabas.cli.arguments.confirmation.at_terminal", lambda: True)
    refused = run("schema", "delete", "a", "--permanent", stdin=b"n\n")
    assert "Delete a, for good?" in refused.err
    assert refused.err.endswith("barnabas: nothing was deleted\n")
    assert run("schema", "list", "--json").json[0]["subject"] == "a"
    assert run("schema", "delete", "a", stdin=b"y\n").out.strip() == "deleted version 1 of a"
    assert run("schema", "delete", "a", "--permanent", "--yes").out == "deleted version 1 of a, for good\n"
    assert run("schema", "list", "--deleted", "--json").json == []


def test_a_reason_names_the_field_of_the_schema_that_reads() -> None:
    new = '{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}'
    old = new.replace('"a"', '"b"')
    text = "The type (path '/fields/0/type') of a field in the {} schema does not match with the {} schema"
    forward = "{errorType:'TYPE_MISMATCH', description:'" + text.format("old", "new") + "', additionalInfo:'why'}"
    backward = '{errorType:"TYPE_MISMATCH", description:"' + text.format("new", "old") + '"}'
    about = ["{oldSchemaVersion: 3}", f"{{oldSchema: '{old}'}}", "{validateFields: 'false', compatibility: 'FULL'}"]
    found = read_reasons([forward, backward, "something else", *about], new)
    assert (found.version, found.level) == (3, "FULL")
    assert [each.field for each in found.reasons] == ["b", "a", None]
    assert found.reasons[0].text == text.format("old", "new") + " (why)"
    assert found.reasons[2] == Reason("something else")


def test_an_avro_file_may_have_comments_and_refer_to_the_latest_version(tmp_path) -> None:
    (path := tmp_path / "a.avsc").write_text('// by hand\n"Item"')
    schema = read_schema(path, None, ["Item=items:latest"])
    assert (schema.text, schema.references[0].version) == ('// by hand\n"Item"', -1)


def test_a_schema_is_shown_with_its_exact_numbers() -> None:
    assert readable(Schema('{"maximum":9999999999999999.99}', "JSON")) == '{\n  "maximum": 9999999999999999.99\n}'
