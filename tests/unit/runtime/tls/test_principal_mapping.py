"""Users' names from certificates, as Apache Kafka makes them."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from barnabas.runtime.tls.principal_mapping import distinguished_name, parse_rules, subject_of, user_name
from tests.support.security.tls import STORES

SUBJECT = (
    (("countryName", "GB"),),
    (("organizationName", "Example, Ltd"),),
    (("organizationalUnitName", "Shop"),),
    (("commonName", "Orders"),),
)


def test_the_subject_is_written_last_part_first() -> None:
    assert distinguished_name(SUBJECT) == r"CN=Orders,OU=Shop,O=Example\, Ltd,C=GB"


def test_subjects_are_those_of_java() -> None:
    """The file has names in DER, of every kind of attribute and string, and `X500Principal.getName` of Java 25."""
    expected = json.loads((STORES / "subjects.json").read_text())
    found = {name: distinguished_name(subject_of(SimpleNamespace(subject=bytes.fromhex(name)))) for name in expected}
    assert found == expected


@pytest.mark.parametrize(
    ("rules", "name"),
    [
        ("DEFAULT", r"CN=Orders,OU=Shop,O=Example\, Ltd,C=GB"),
        ("", r"CN=Orders,OU=Shop,O=Example\, Ltd,C=GB"),
        ("RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L,DEFAULT", "orders@shop"),
        ("RULE:^CN=(.*?),OU=Other.*$/$1/, RULE:^CN=(.*?),.*$/$1/U", "ORDERS"),
        ("RULE:^CN=(.*?),.*$/user\\/$1/", "user/Orders"),
        ("RULE:^CN=(?<app>\\w+),.*$/${app}/", "Orders"),
        ("RULE:^CN=(\\w+),.*$/$10/", "Orders0"),
        ("RULE:^UID=(.*)$/$1/", None),
    ],
)
def test_the_first_rule_that_fits_names_the_user(rules: str, name: str | None) -> None:
    assert user_name(SUBJECT, parse_rules(rules)) == name


@pytest.mark.parametrize(
    ("rules", "reason"),
    [
        ("RULE:a/b", "neither DEFAULT"),
        ("default", "neither"),
        ("RULE:(/x/", "unterminated"),
        ("RULE:a/$1/", "no group for"),
    ],
)
def test_a_rule_that_cannot_be_used_is_named(rules: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        parse_rules(rules)
