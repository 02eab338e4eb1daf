"""Where a service's settings come from."""

import pytest

from barnabas.registry.settings import VOCABULARY, read_settings
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.service.sources import Sources, refuse_two_spellings


def test_variables_override_the_file_and_overrides_both_in_either_spelling(tmp_path):
    file = tmp_path / "file"
    file.write_text("kafkastore.bootstrap.servers=file:1\n")
    variables = {"BARNABAS_REGISTRY_BOOTSTRAP_SERVERS": "variable:1"}
    assert Sources(VOCABULARY, file, [], variables).values == {"kafkastore.bootstrap.servers": "variable:1"}
    overridden = Sources(VOCABULARY, file, ["kafkastore.bootstrap.servers=override:1"], variables)
    assert overridden.values == {"kafkastore.bootstrap.servers": "override:1"}


def test_the_variables_of_others_do_no_harm():
    names = ("LISTENERS", "SQL_LISTENERS", "REGISTRY_URL", "REGISTRY_PORT_8081_TCP", "REGISTRY_COLOUR")
    sources = Sources(VOCABULARY, None, [], {f"BARNABAS_{name}": "x" for name in names})
    assert (sources.values, sources.ignored) == ({}, ["BARNABAS_REGISTRY_COLOUR: colour is not a known setting"])
    assert Settings.load(None, environment={"BARNABAS_REGISTRY_SSL_CLIENT_AUTH": "required"}).ignored == []


def test_a_misspelt_variable_does_not_leave_the_service_open():
    with pytest.raises(ValueError, match=r"did you mean barnabas\.http\.users\.file"):
        read_settings(Sources(VOCABULARY, None, [], {"BARNABAS_REGISTRY_HTTP_USER_FILE": "users"}).values)


@pytest.mark.parametrize(("prefix", "meant"), [("", "kafkastore.ssl.protocol"), ("kafkastore.", "ssl.protocol")])
def test_ssl_goes_with_the_security_protocol(prefix, meant):
    assert meant in Sources(VOCABULARY, None, [f"{prefix}security.protocol=SSL", "ssl.protocol=TLS"]).values


def test_a_demand_for_certificates_is_not_lost_between_two_spellings():
    with pytest.raises(SettingsError, match=r"ssl\.client\.auth: "):
        refuse_two_spellings({"listeners.https.ssl.keystore.location": "a", "ssl.client.auth": "required"})


def test_only_the_security_protocol_that_counts_takes_ssl_with_it(tmp_path):
    (file := tmp_path / "file").write_text("security.protocol=SSL\n")
    assert "ssl.protocol" in Sources(VOCABULARY, file, ["security.protocol=PLAINTEXT", "ssl.protocol=TLS"]).values
