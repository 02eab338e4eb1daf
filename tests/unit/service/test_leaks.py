"""What errors and answers must not tell, and what an edit or an export must not lose."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
import trio

from barnabas.connect.herder.rights import Rights
from barnabas.connect.runtime.plan import owner_of, with_owner
from barnabas.runtime.settings.provided_values import hidden, note_provided
from barnabas.service.access.owners import Owner
from barnabas.service.access.permissions import AccessError
from barnabas.service.masking import MASK, Masker
from barnabas.sql.engine.refusals import Refused, forbidden
from barnabas.sql.engine.sizes import split_within
from barnabas.sql.engine.users import Users
from barnabas.sql.engine.visibility import plan_for
from barnabas.sql.errors import SqlError
from barnabas.sql.language.parser import parse
from barnabas.sql.rest.calls import failure_of


def test_an_administrators_edit_keeps_the_owner():
    before = SimpleNamespace(config=with_owner({}, Owner("anna")))
    config, _ = trio.run(Rights(AsyncMock(), AsyncMock(), is_limited=False).validated, {}, before)
    assert owner_of(config) == Owner("anna")


def test_a_short_provided_value_is_hidden_next_to_a_letter():
    note_provided("${env:A}", "hunter2")
    assert hidden("/bothunter2x") == "/bot${env:A}x"
    note_provided("${env:B}", "sesame", is_in_word=True)
    assert hidden("/botsesame") == "/bot${env:B}"


def test_an_echoed_login_is_hidden():
    assert hidden("Basic auth: 'Basic YW5uYTpzZXNhbWU='") == f"Basic auth: 'Basic {MASK}'"


@pytest.mark.parametrize("rest", ["'sesame');", '"sesame");', "'a'sesame');", "'sesame);", "sesame);"])
def test_a_refused_create_connector_shows_no_value(rest):
    start = "CREATE SINK CONNECTOR a WITH ('connector.class'='B', 'c'="
    error = SqlError("It exists.")
    try:
        parse(*split_within(start + rest, 1000))
    except SqlError as raised:
        error = raised
    _, answer = failure_of(error, start + rest)
    assert answer["statementText"].startswith(start)
    assert "sesame" not in str(answer).lower()


def test_a_refused_select_names_no_hidden_topic():
    request = SimpleNamespace(link=SimpleNamespace(require=AsyncMock(side_effect=forbidden("not on payroll"))))
    catalog = SimpleNamespace(sources={"T": SimpleNamespace(topic="payroll")})
    with pytest.raises(Refused) as refusal:
        trio.run(plan_for, request, parse(*split_within("SELECT * FROM t;", 1000)), catalog, 1)
    assert "payroll" not in refusal.value.message


@pytest.mark.parametrize(
    ("name", "form"),
    [
        ("headers", "X-Key: %s|Accept: text/plain|Authorization: Bearer ${env:B}"),
        ("sasl.jaas.config", 'a.PlainLoginModule required username="anna" password="%s" other="${env:B}";'),
        ("basic.auth.user.info", "anna:%s"),
    ],
)
def test_references_in_a_secret_setting_stay_readable(name, form):
    assert not Masker({name: form % "${env:A}"}, [name]).with_secrets()
    for secret in ("sesame", "sesame${env:A}", "${env:A}sesame"):
        assert Masker({name: form % secret}, [name]).masked() == {name: MASK}


def test_a_refused_pull_query_names_no_hidden_topic():
    user = SimpleNamespace(require=AsyncMock(side_effect=AccessError(403, "not on payroll")))
    with pytest.raises(Refused) as refusal:
        trio.run(Users(None, None, None).require_read, user, "payroll")
    assert "payroll" not in refusal.value.message
