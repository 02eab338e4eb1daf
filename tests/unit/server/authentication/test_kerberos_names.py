"""Names of Kerberos' principals, by Kafka's rules."""

from __future__ import annotations

import pytest

from barnabas.server.authentication.kerberos_names import local_name, parse_rules


@pytest.mark.parametrize(
    ("rules", "principal", "name"),
    [
        (["DEFAULT"], "alice@A.B", "alice"),
        (["DEFAULT"], "kafka/host@A.B", "kafka"),
        (["DEFAULT"], "alice@OTHER", None),
        (["RULE:[1:$1@$0](.*@OTHER)s/@.*//", "DEFAULT"], "alice@OTHER", "alice"),
        (["RULE:[1:$1@$0](.*@OTHER)s/@.*//", "DEFAULT"], "alice@A.B", "alice"),
        (["RULE:[2:$1.$2](.*admin)"], "alice/admin@A.B", "alice.admin"),
        (["RULE:[2:$1.$2](.*admin)"], "alice@A.B", None),
        (["RULE:[1:$1]s/a/x/g"], "anna@A.B", "xnnx"),
        (["RULE:[1:$1]s/(a)(n)/$2$1//U"], "anna@A.B", "NANA"),
        (["RULE:[1:$1@$0]"], "alice@A.B", None),
        (["DEFAULT"], "admin/a/b@A.B", None),
        (["DEFAULT"], r"admin/a\@OTHER@A.B", None),
        ([r"RULE:[1:$1](\w+)"], "älice@A.B", None),
        ([r"RULE:[1:$1]s/-/\./"], "a-b@A.B", "a.b"),
        ([r"RULE:[1:$1]s/(a)/\$1/"], "ab@A.B", "$1b"),
    ],
)
def test_the_first_rule_that_fits(rules: list[str], principal: str, name: str | None) -> None:
    assert local_name(principal, parse_rules(rules), "A.B") == name


@pytest.mark.parametrize(
    "rule", ["", "RULE:x", "RULE:[1:$2]", "RULE:[1:$1](()", "RULE:[1:$1]s/(/x/", "RULE:[1:$1]s/a/$1/"]
)
def test_mistakes(rule: str) -> None:
    with pytest.raises(ValueError, match=r"RULE|neither"):
        parse_rules([rule])
