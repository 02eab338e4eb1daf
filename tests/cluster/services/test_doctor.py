"""`doctor` and the dashboards, against real services."""

import json
import re
import socket
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest

from barnabas.testing import embedded
from barnabas.testing.ports import claimed
from tests.support.cli.command_harness import run_here
from tests.support.deploy.services import COMMANDS, STRICT, feed_a_bad_record, service, url_of
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.costly

GRAFANA = Path(__file__).parents[3] / "deploy" / "grafana"


@pytest.fixture(scope="module")
def bootstrap():
    with embedded() as address:
        yield address


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("services")


@pytest.fixture(scope="module")
def urls(bootstrap, folder):
    (folder / "users").write_text("ann: secret\n")
    (folder / "files").mkdir()
    own = {
        "registry": {"barnabas.http.users.file": "users"},
        "connect": {"barnabas.connect.restart.enable": "false", "barnabas.connect.allowed.paths": folder / "files"},
        "sql": STRICT,
        "console": {},
    }
    with ExitStack() as stack:
        started = {
            role: stack.enter_context(service(role, folder, {"bootstrap.servers": bootstrap, **own[role]}))
            for role in COMMANDS
        }
        yield {role: url_of(process) for role, process in started.items()}


def doctor(bootstrap, **urls):
    options = [f"--{role}={url}" for role, url in urls.items()]
    return json.loads(run_here("doctor", "--bootstrap", bootstrap, "--between", "0", "--json", *options).stdout)


def errors(report):
    return {each["check"]: each for each in report["findings"] if each["severity"] == "error"}


def test_each_service_has_a_line(bootstrap, urls, monkeypatch):
    for role, url in urls.items():
        monkeypatch.setenv(f"BARNABAS_{role.upper()}_URL", url.replace("//", "//ann:secret@"))
    text = run_here("doctor", "--bootstrap", bootstrap, "--between", "0").stdout
    assert dict(re.findall(r"^(\w+) at (\S+): ready", text, re.M)) == urls


def test_a_file_of_users_is_noted(bootstrap, urls):
    noted = [each["entity"] for each in doctor(bootstrap, **urls)["findings"] if each["check"] == "service-users-file"]
    assert noted == [f"registry at {urls['registry']}"]


def test_a_missing_login_a_wrong_address_and_a_closed_port(bootstrap, urls):
    with claimed(1, 1) as port:
        report = doctor(bootstrap, registry=urls["registry"], sql=urls["connect"], console=f"http://127.0.0.1:{port}")
    assert [each["state"] for each in report["services"]] == ["not checked", "unreachable", "unreachable"]
    assert "`barnabas console --config FILE`" in errors(report)["service-unreachable"]["advice"]
    assert not report["healthy"]


def test_a_service_that_waits_for_its_brokers(bootstrap, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent, claimed(1, 1) as port:
        url = f"http://127.0.0.1:{port}"
        with service(
            "registry", tmp_path, {"bootstrap.servers": f"127.0.0.1:{silent.getsockname()[1]}", "listeners": url}
        ):
            eventually(lambda: "service-unready" in errors(doctor(bootstrap, registry=url)), pause=0.5)


def test_a_failed_task_and_a_failed_query(bootstrap, urls, folder):
    feed_a_bad_record(urls["sql"], "orders")
    sink = {"connector.class": "FileStreamSink", "topics": "orders", "file": str(folder / "files" / "out")}
    httpx.put(f"{urls['connect']}/connectors/copy/config", json=sink, timeout=SECONDS).raise_for_status()
    eventually(lambda: errors(doctor(bootstrap, **urls)).keys() == {"connector-failed", "query-failed"}, pause=0.5)
    found = errors(doctor(bootstrap, **urls))
    assert re.match("task 0 failed: .*JSON", found["connector-failed"]["problem"])
    assert "WITH (SKIP_RECORD='orders:0:0');" in found["query-failed"]["advice"]


def test_a_query_whose_rows_find_no_partner(bootstrap, urls):
    topic = "WITH (kafka_topic='{}', partitions=1, value_format='JSON')".format
    statements = f"""
        CREATE STREAM facts (k STRING KEY, a ARRAY<INT>) {topic("facts")};
        CREATE TABLE prices (id STRING PRIMARY KEY, price INT) {topic("prices")};
        CREATE STREAM many AS SELECT k, EXPLODE(a) AS n FROM facts;
        CREATE STREAM priced AS SELECT k, price FROM many JOIN prices ON k = id;
        INSERT INTO facts VALUES ('a', GENERATE_SERIES(1, 100));
    """
    httpx.post(f"{urls['sql']}/ksql", json={"ksql": statements}, timeout=SECONDS).raise_for_status()

    def problems():
        return [it["problem"] for it in doctor(bootstrap, **urls)["findings"] if it["check"] == "query-loses-rows"]

    eventually(lambda: problems() == ["100 of 100 records found no row of their time in the step join-1"], pause=0.5)


@pytest.mark.parametrize("role", COMMANDS)
def test_it_has_the_metrics_of_its_dashboard(role, urls):
    """Those of streams exist only while a query runs."""
    used = re.findall(r"\b(?:barnabas(?!_streams)|process)_\w+", (GRAFANA / f"{role}.json").read_text())
    page = httpx.get(f"{urls[role]}/metrics", auth=("ann", "secret"), timeout=SECONDS).text
    served = re.findall(r"^# TYPE (\w+)", page, re.M)
    assert {name.removesuffix("_bucket") for name in used} <= set(served)


def test_the_registry_names_its_cluster(bootstrap, urls):
    about = httpx.get(f"{urls['registry']}/v1/metadata/id", auth=("ann", "secret"), timeout=SECONDS).json()
    assert about["scope"]["clusters"]["kafka-cluster"] == doctor(bootstrap)["cluster_id"]


@pytest.mark.parametrize("path", ["/metrics", "/health/live", "/health/ready"])
def test_a_registry_with_users_shows_nothing_without_a_login(path, urls):
    answers = (httpx.get(urls["registry"] + path, auth=login, timeout=SECONDS) for login in (None, ("ann", "secret")))
    assert [each.status_code for each in answers] == [401, 200]


def test_services_are_checked_although_no_broker_answers():
    with claimed(1, 1) as port:
        nowhere = f"127.0.0.1:{port}"
        words = ("doctor", "--bootstrap", nowhere, "--timeout", "1")
        text, data = (run_here(*words, f"--sql=http://{nowhere}", *more) for more in ([], ["--json"]))
        alone = run_here(*words, "--json")
    assert f"sql at http://{nowhere}: unreachable" in text.stdout
    assert nowhere in text.stderr
    report = json.loads(data.stdout)
    assert (report["healthy"], [*errors(report)], alone.stdout) == (False, ["service-unreachable"], "")
