"""What the one masker hides, and what it leaves readable."""

import pytest

from barnabas.connect import SettingError
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.secrets import Secrets
from barnabas.console.properties import HIDDEN, read_settings
from barnabas.runtime.settings.settings import SettingsError
from barnabas.service.masking import MASK, Masker
from barnabas.service.own_topics import has_service_records, is_service_topic

PLACES = [
    *((name, "%s") for name in ("db.password", "gcs.credentials.json", "azure.connection.string", "mail.pass")),
    ("url", "https://%s@host/a"),
    ("url", "https://%s:@host/a"),
    ("url", "postgresql://anna:%s@host/db"),
    ("url", "https://anna@example.com:%s@host/"),
    ("url", "redis://:%s@host"),
    ("url", "https://u:%s@one,https://u:%s@two"),
    ("url", "https://${env:USER}:%s@host"),
    ("url", "https://host/a?b=c&access_token=%s&d=e"),
    ("url", "https://host/a?key=%s"),
    ("url", "jdbc:sqlserver://host;password={%s};a=b"),
    ("url", "jdbc:oracle:thin:scott/%s@host:1521/d"),
    ("url", "https://hooks.slack.com/services/%s"),
    ("options", "host=h password='%s' port=1"),
    ("headers", "Accept: text/plain|X-Api-Key: %s|A: b"),
    ("headers", "X-Auth-Token:%s"),
    ("body", '{"a": 1, "client_secret": "%s"}'),
    ("key", "-----BEGIN PRIVATE KEY-----%s-----END PRIVATE KEY-----"),
]


@pytest.mark.parametrize(("name", "form"), PLACES)
def test_a_secret_is_masked_and_outlives_a_round_trip(name, form):
    stored = {name: form.replace("%s", "sesame")}
    secrets = Secrets(stored, Plugins())
    shown = secrets.masked()
    assert shown == {name: form.replace("%s", MASK)} == Masker(shown).masked()
    assert secrets.scrubbed("cannot use 'sesame'") == f"cannot use '{MASK}'"
    assert secrets.restored(shown | {"tasks.max": "2"}) == stored | {"tasks.max": "2"}
    with pytest.raises(SettingError, match="give the secret"):
        secrets.restored({name: shown[name] + "x"})


@pytest.mark.parametrize(("name", "form"), PLACES)
@pytest.mark.parametrize("reference", ["${env:TOKEN}", "${file:/run/secret:password}"])
def test_a_reference_stays_readable_but_covers_nothing_else(name, form, reference):
    config = {name: form.replace("%s", reference)}
    assert (Masker(config).masked(), Masker(config).secrets()) == (config, set())
    assert "sesame" not in Masker({name: form.replace("%s", f"{reference}sesame")}).masked()[name]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("url", "postgresql://anna@host/db"),
        ("url", "http://token:8080/a"),
        ("token.url", "https://host/token"),
        ("headers", "Authorization: Bearer ${env:TOKEN}"),
        ("transforms.a.renames", "token:code,api_key:id"),
        ("transforms.a.spec", "secret:string"),
        ("db.password", ""),
    ],
)
def test_other_values_stay(name, value):
    assert Masker({name: value}).masked() == {name: value}


@pytest.mark.parametrize("pattern", [r"payments\..*", "^pay", "a|b", "pay.+", "a b", "pay[0-9"])
def test_a_pattern_that_can_hide_nothing_is_refused(pattern):
    given = {"kafka.bootstrap.servers": "127.0.0.1:1"}
    assert read_settings(given | {HIDDEN: "pay*,a?[0-9]"}).hidden_records == ("pay*", "a?[0-9]")
    with pytest.raises(SettingsError, match="no topic can match"):
        read_settings(given | {HIDDEN: pattern})


def test_the_topics_of_services_are_told_from_those_of_users():
    closed = ["_schemas", "connect-configs", "connect-cluster-status", "_barnabas-sql-default__command_topic"]
    assert list(filter(is_service_topic, [*closed, "connect-test", "car-connect-status", "schemas"])) == closed
    assert has_service_records([b"task-a-0"], [b'{"properties":{"a":"b"}}'])
    assert not has_service_records([b"task-1", b"task-2", None], [b'{"title":"wash up"}', None, b""])
    offset = [b'["a",{"file":"b"}]'], [b'{"position":1}']
    assert (has_service_records(*offset), has_service_records(*offset, offsets=False)) == (True, False)


def test_a_tiny_password_is_hidden_where_it_stands_alone():
    assert Masker({"password": "an"}).scrubbed("cannot use 'an'") == f"cannot use '{MASK}'"
