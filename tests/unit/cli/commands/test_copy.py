"""The connectors that `barnabas copy create` would make, and the arguments that it refuses."""

from __future__ import annotations

import json

import pytest

from barnabas.cli.copy.progress import Progress
from barnabas.connect.connectors.capture.settings import matches
from tests.support.cli.command_harness import Run

SOURCE, TARGET = "postgresql://anna@db/shop", "clickhouse://olap/shop"


def planned(run: Run, *words: str) -> list[dict[str, str]]:
    result = run("copy", "create", "shop", *words, "--dry-run")
    assert (result.code, result.err) == (0, "")
    return [each["config"] for each in json.loads(result.out)]


def test_a_dry_run_shows_no_password(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BARNABAS_SOURCE_PASSWORD", "sesame")
    lake = ["iceberg+https://id@lake/api?warehouse=w", "--target-set", "iceberg.catalog.s3.secret-access-key=sesame"]
    source, sink = planned(run, SOURCE, *lake)
    assert "sesame" not in str([source, sink])
    assert (sink["iceberg.catalog.uri"], sink["iceberg.catalog.warehouse"]) == ("https://lake/api", "w")


@pytest.mark.parametrize(
    "host", ["127.0.0.1:5432", "127.0.1.1", "[::1]", "LOCALHOST.", "db.localhost", "ip6-localhost"]
)
def test_all_names_of_loopback_are_one_host(run: Run, host: str) -> None:
    source = "postgresql://localhost/shop"
    result = run("copy", "create", "shop", source, f"postgres://{host}/shop", "--dry-run")
    assert (result.code, "the target is the source itself" in result.err) == (2, True)
    planned(run, source, f"postgres://{host}/other")
    planned(run, "postgresql://localhost:5433/shop", f"postgres://{host}/shop")


@pytest.mark.parametrize(
    "uri", ["postgresql://u:sesame@h/db", "postgresql://:a/sesame@h", "jdbc:x://h?password=sesame"]
)
def test_a_password_inside_a_value_is_refused_in_a_url_and_hidden_in_a_dry_run(run: Run, uri: str) -> None:
    result = run("copy", "create", "shop", SOURCE, f"iceberg:///lake?uri={uri}", "--dry-run")
    assert (result.code, "${env:" in result.err, "sesame" in result.out + result.err) == (2, True, False)
    _, sink = planned(run, SOURCE, "iceberg:///lake", "--target-set", f"iceberg.catalog.uri={uri}")
    assert sink["iceberg.catalog.uri"] == "[hidden]"


@pytest.mark.parametrize("uri", ["postgresql://u@h:5432/db", "postgresql://u:${env:PW}@h/db", "abfs://a@b/c"])
def test_a_value_may_name_a_user_or_the_place_of_a_password(run: Run, uri: str) -> None:
    assert planned(run, SOURCE, f"iceberg:///lake?uri={uri}")[1]["iceberg.catalog.uri"] == uri


def test_no_two_copies_share_a_slot_or_a_topic(run: Run) -> None:
    first, second = (planned(run, SOURCE, TARGET)[0] for _ in range(2))
    own = {"slot.name", "publication.name", "transforms.mark.replacement"}
    assert {it for it in first if first[it] != second[it]} == own


def test_tls_is_the_connectors_own_choice_unless_the_url_has_one(run: Run) -> None:
    assert [name for config in planned(run, SOURCE, TARGET) for name in config if "ssl" in name] == []
    source, sink = planned(run, "mysql://db/shop?sslmode=preferred", "postgresql://[::1]/a b?sslrootcert=/ca.pem")
    assert source["database.ssl.mode"] == "preferred"
    assert sink["connection.url"] == "jdbc:postgresql://[::1]/a%20b?sslrootcert=/ca.pem"


@pytest.mark.parametrize("name", ["a.b", "sales.a+b", "sales.a b", "sales.\\Ex|.*", "sales.订单"])
def test_a_tables_name_is_no_pattern(run: Run, name: str) -> None:
    patterns = planned(run, SOURCE, TARGET, "--tables", name)[0]["table.include.list"].split(",")
    others = (name.upper(), name.replace(".", "x"), f"{name}s", "sales.aab")
    assert [each for each in (name, *others) if matches(patterns, each)] == [name]


@pytest.mark.parametrize(
    ("words", "why"),
    [
        (f"shop postgresql://anna:sesame@db/shop {TARGET}", "put the password in BARNABAS_SOURCE_PASSWORD"),
        (f"shop {SOURCE} {TARGET}?password=sesame", "put the password in BARNABAS_TARGET_PASSWORD"),
        (f"shop postgresql://anna:12/sesame@db/shop {TARGET}", "the source is a URL such as"),
        (f"shop postgresql://anna:sesame/@db/shop {TARGET}", "the source is a URL such as"),
        (f"shop {TARGET} {SOURCE}", "the source is a URL such as"),
        (f"shop postgresql://db {TARGET}", "needs a host and a database"),
        (f"shop {SOURCE} iceberg://lake", "give the whole path"),
        (f"shop {SOURCE}?ssl=true {TARGET}", "takes only sslmode"),
        (f"shop {SOURCE} postgres://db:5432/shop", "the target is the source itself"),
        (f"Shop {SOURCE} {TARGET}", "small letters"),
        (f"shop {SOURCE} {TARGET} --tables a --exclude b", "not both"),
        (f"shop {SOURCE} {TARGET} --tables=", "an empty name"),
        (f"shop {SOURCE} {TARGET} --source-set slot.name=others", "cannot change slot.name"),
        (f"shop {SOURCE} {TARGET}", "set BARNABAS_SOURCE_PASSWORD"),
    ],
)
def test_wrong_arguments_are_refused_before_it_connects(run: Run, words: str, why: str) -> None:
    result = run("copy", "create", *words.split())
    assert (result.code, why in result.err, "sesame" in result.err) == (2, True, False), result.err


def test_at_a_terminal_it_asks_for_each_password_unseen(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[tuple[str, object]] = []
    monkeypatch.setattr("barnabas.cli.arguments.confirmation.at_terminal", lambda: True)
    monkeypatch.setattr("typer.prompt", lambda question, **how: asked.append((question, how["hide_input"])))
    monkeypatch.setattr("barnabas.cli.copy.command.with_worker", lambda *_: Progress("shop", "empty", {}, [], {}, []))
    assert run("copy", "create", "shop", SOURCE, TARGET).code == 0
    assert asked == [("Password for the source at db", True), ("Password for the target at olap", True)]
