import pytest

from barnabas.bridge.settings import VOCABULARY, read_settings
from barnabas.runtime.settings.settings import SettingsError
from barnabas.service.sources import Sources

SASL = {"kafka.security.protocol": "SASL_PLAINTEXT", "kafka.sasl.mechanism": "SCRAM-SHA-512"}


def test_by_default_it_is_on_loopback_without_cors():
    http = read_settings({}).http
    assert (http.listener.host, http.listener.port, http.origins) == ("127.0.0.1", 8082, ())


def test_strimzis_names_work_also_as_variables():
    variables = {"HTTP_CORS_ENABLED": "true", "HTTP_CORS_ALLOWEDORIGINS": "https://a", "HTTP_TIMEOUTSECONDS": "-1"}
    environment = {f"BARNABAS_BRIDGE_{name}": text for name, text in variables.items()}
    settings = read_settings(Sources(VOCABULARY, None, ["http.port=8080", "bootstrap.servers=b:1"], environment).values)
    assert (settings.http.listener.port, settings.http.origins) == (8080, ("https://a",))
    assert (settings.bootstrap, settings.consumer_idle_seconds) == ("b:1", -1)
    assert read_settings({"http.cors.allowedOrigins": "*"}).http.origins == ()


def test_a_bridge_for_kafkas_users_needs_no_password_of_its_own():
    assert read_settings({"http.host": "0.0.0.0", "authentication.method": "AUTO", **SASL}).http.has_kafka_login


@pytest.mark.parametrize(
    ("given", "says"),
    [
        ({"http.host": "0.0.0.0"}, "without authentication"),
        ({"http.port": "1", "listeners": "127.0.0.1:2"}, "either"),
        ({"http.cors.enabled": "true"}, "allowedOrigins"),
        ({"kafka.producer.acks": "0"}, "none of all"),
        ({"authentication.method": "BASIC"}, "SASL"),
        ({"http.consumer.enable": "false"}, "http.consumer.enabled"),
        ({"basic.auth.user.info": "a:b"}, "schema.registry.url"),
    ],
)
def test_a_wrong_setting_is_refused(given, says):
    with pytest.raises(SettingsError, match=says):
        read_settings(given)
