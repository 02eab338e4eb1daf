"""Two platforms that differ only in what a user may not see give this user the same answers, on every route.

The twins are one platform before and after an administrator plants things named "hidden". Their records, schemas,
statements and settings carry a mark, and the connectors have secrets. Anna may read the topic "open", and use the name
of one connector. Ben may use every connector's name, and describe "hidden". So he learns what exists, but must see no
mark of its contents.

The console's pages have times and tokens, so only their statuses are compared. Names are shared by all users, so
nobody can create what is there. As with a topic's id, a user can learn that a schema's id exists.
"""

import json
import re
import ssl
from contextlib import ExitStack
from itertools import product
from types import SimpleNamespace

import pytest

from barnabas.client import Acl, NewTopic
from barnabas.client.blocking import Admin
from barnabas.local.secure.files import access_in
from tests.support.cli.dev_harness import Dev
from tests.support.connect.workers import STRINGS, Rest
from tests.support.console.browser import Browser
from tests.support.routes import routes
from tests.support.waiting import eventually

pytestmark = pytest.mark.costly

MARK, SECRET = "zebra", "sesame"
SERVICES = ("registry", "connect", "sql", "console")
OWN_TOPICS = ("connect-configs", "connect-status", "_schemas", "_barnabas-sql-default__command_topic")
SCHEMA = {"schema": '{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}'}
QUERY = "CTAS_HIDDEN_COUNTS_2"
STATEMENTS = [
    *(f"SHOW {what};" for what in ("STREAMS EXTENDED", "TABLES EXTENDED", "QUERIES EXTENDED", "ALL TOPICS EXTENDED")),
    *(f"SHOW {what};" for what in ("CONNECTORS", "TYPES", "PROPERTIES")),
    *(f"DESCRIBE {what};" for what in ("hidden EXTENDED", "hidden_counts", "CONNECTOR `hidden`")),
    *(f"EXPLAIN {what};" for what in ("SELECT * FROM hidden", "SELECT * FROM veiled", QUERY)),
]
CHANGES = [
    "CREATE STREAM peek (v STRING) WITH (kafka_topic='hidden', value_format='JSON');",
    "CREATE STREAM peek WITH (kafka_topic='open') AS SELECT * FROM hidden;",
    "DROP TABLE hidden_counts;",
    "DROP CONNECTOR `hidden`;",
    "DROP STREAM IF EXISTS veiled;",
    "ALTER STREAM veiled ADD COLUMN w INT;",
    "INSERT INTO veiled VALUES ('a');",
    "INSERT INTO veiled SELECT * FROM hidden;",
    *(f"{verb} {QUERY};" for verb in ("PAUSE", "RESUME", "TERMINATE")),
    *(f"{verb} ALL; -- but no hidden one" for verb in ("PAUSE", "RESUME", "TERMINATE")),
]
QUERIES = [
    "SELECT * FROM hidden;",
    "SELECT * FROM hidden_counts;",
    "SELECT * FROM hidden_counts WHERE v = 'a';",
    "SELECT * FROM veiled;",
    "SELECT * FROM veile;",
    *(f"PRINT '{topic}' FROM BEGINNING LIMIT 1;" for topic in ("hidden", *OWN_TOPICS)),
]
FORM = dict.fromkeys(("topic", "connector", "name", "group", "application", "link", "user"), "hidden") | {
    "subject": "hidden-value",
    "partition": "0",
    "offset": "0",
    "statements": QUERIES[0],
    **dict.fromkeys(("broker", "value", "producer_byte_rate"), "1"),
    **dict.fromkeys(("password", "again"), "unused"),
    **dict.fromkeys(("operation", "operations"), "read"),
    "before": "all",
    "json": '{"name": "hidden", "connector.class": "HttpSink", "topics": "hidden"}',
    "script": "on",
    "setting": "retention.ms",
    "permission": "allow",
    "role": "both",
    "quota": "producer_byte_rate",
    **SCHEMA,
}
OWN_FIELDS = {
    "topic-grow": {"partitions": "9"},
    "sql-run": {"statements": CHANGES[2]},
    "record-produce": {"copy": "0-0"},
    **{each: {"type": "topic"} for each in ("acl-add", "acl-remove")},
}
ARTIFACT = {"artifactId": "hidden-value", "artifactType": "AVRO"}
NOTHING_THERE = {"GET /local/hidden", "POST /local/hidden", "POST /close-query"}
CLASHES = "PUT /connectors/hidden/config"


def values_after(word, site):
    """What to put into a path after this part of it."""
    subjects = ("subjects", "config", "mode", "artifacts", "schemas")
    return {
        **{each: ["hidden-value"] for each in subjects},
        **{each: ["1"] for each in ("versions", "ids", "contentIds", "globalIds", "schema-ids", "brokers")},
        "tasks": ["0"],
        "static": ["tail.js"],
        "groups": ["default", "connect-hidden-pattern"],
        "topics": ["hidden", "connect-configs"],
        "connector-plugins": ["HttpSink"],
        "connectors": ["hidden", "hidden-pattern"],
        "queries": [QUERY],
        "guids": [site.guid],
    }.get(word, ["hidden"])


def paths_of(service, route, site):
    if service == "console":
        route = re.sub(r"^/\{\}", "/local", route).replace("records/{}/{}", "records/0/0").replace("0/{}", "0/value")
    route = route.replace("property/*", "property/auto.offset.reset")
    parts = route.replace("*", "table/`HIDDEN_COUNTS`/create").split("/")
    choices = [values_after(parts[at - 1], site) if part == "{}" else [part] for at, part in enumerate(parts)]
    return ["/".join(each) for each in product(*choices)]


def bodies_of(service, path, site, *, only_reading):
    if path.startswith("/apis/"):
        content = {"content": SCHEMA["schema"]}
        return [ARTIFACT | {"firstVersion": {"content": content}} | json.loads(SCHEMA["schema"])]
    if service == "registry":
        return [SCHEMA | {"compatibility": "NONE", "mode": "READONLY"}]
    if service == "connect":
        offsets = [{"partition": {"kafka_topic": "hidden", "kafka_partition": 0}, "offset": None}]
        if path.endswith("offsets"):
            return [{"offsets": offsets}]
        if path.endswith("signals"):
            return [{"id": "a", "type": "log"}]
        config = site.sink | {"topics": "hidden"}
        return [{"name": "copy", "config": config}] if path == "/connectors" else [config, config | {"name": "hidden"}]
    if path == "/ksql":
        return [{"ksql": text} for text in (*STATEMENTS, *([] if only_reading else CHANGES))]
    if path.startswith("/query"):
        return [{"ksql" if path == "/query" else "sql": text} for text in QUERIES]
    return [{"target": name, "queryId": QUERY} for name in ("hidden", "veiled")]


def answers_of(site, service, login, *, only_reading=False):
    """The status and the text for each request."""
    listed = [line.split()[1:] for line in routes() if line.startswith(f"{service}:")]
    requests = [(method, path) for method, route in listed for path in paths_of(service, route, site)]
    if only_reading:
        requests = [each for each in requests if each[0] == "GET" or each[1] in ("/ksql", "/query", "/query-stream")]
    if service == "console":
        return pages_of(site, login, requests)
    found = {}
    with Rest(site.urls[service], auth=login, verify=site.tls) as rest:
        for method, path in requests:
            has_body = method not in ("GET", "DELETE")
            query = {"expand": ["info", "status"]} if path == "/connectors" else None
            query = ARTIFACT if path.endswith("search/versions") else query
            headers = {f"X-Registry-{name}": value for name, value in ARTIFACT.items()}
            for body in bodies_of(service, path, site, only_reading=only_reading) if has_body else [None]:
                answer = rest.request(method, path, json=body, params=query, headers=headers)
                found[f"{method} {path} {json.dumps(body)}"] = answer.status_code, answer.text
    return found


def pages_of(site, login, requests):
    found = {}
    with Browser(site.urls["console"], "local", verify=site.tls) as browser:
        browser.log_in(*login)
        token = {"_token": browser.token()}
        for method, path in sorted(requests, key=lambda each: each[1].endswith(("/login", "/logout"))):
            form = FORM | {"id": QUERY, "query": QUERY} | OWN_FIELDS.get(path.rpartition("/")[2], {})
            given = {"data": form | token} if method == "POST" else {"params": form if "/do/" in path else None}
            with browser.http.stream(method, path, **given) as answer:
                is_endless = "event-stream" in answer.headers.get("content-type", "")
                text = next(answer.iter_text()) if is_endless else answer.read().decode(errors="replace")
            found[f"{method} {path}"] = answer.status_code, text
    return found


def plant(site):
    registry, connect, sql = (site.rest[each] for each in SERVICES[:3])
    marked = {"schema": SCHEMA["schema"].replace('"a"', f'"{MARK}"')}
    for subject in ("hidden-value", f"{MARK}-value"):
        registry.ok("POST", f"/subjects/{subject}/versions", marked)
    script = f"""
        SET 'auto.offset.reset' = 'earliest';
        CREATE STREAM hidden (v STRING) WITH (kafka_topic='hidden', value_format='JSON', partitions=1);
        INSERT INTO hidden VALUES ('{MARK}');
        CREATE TABLE hidden_counts WITH (kafka_topic='hidden.counts') AS
            SELECT v, COUNT(*) FROM hidden WHERE v <> 'no {MARK}' GROUP BY v;
        CREATE STREAM {MARK} (v STRING) WITH (kafka_topic='{MARK}', value_format='JSON', partitions=1);
        CREATE STREAM veiled (v STRING) WITH (kafka_topic='{MARK}', value_format='JSON');
    """
    assert re.search(r"CTAS_\w+", str(sql.ok("POST", "/ksql", {"ksql": script})))[0] == QUERY
    site.guid = registry.ok("GET", "/subjects/hidden-value/versions/1")["guid"]
    secrets = {"http.api.url": f"{site.sink['http.api.url']}/{MARK}?key={SECRET}1", "bearer.token": f"{SECRET}2"}
    failing = site.sink | secrets | {"auth.type": "BEARER", "value.converter": "LongConverter"}
    for name, topics in {"hidden": {"topics": "hidden"}, "hidden-pattern": {"topics.regex": "hidde."}}.items():
        connect.configure(name, failing | topics)
        connect.wait_for(name, "RUNNING", "FAILED")
    eventually(lambda: MARK in sql.post("/query", json={"ksql": QUERIES[1]}).text)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    options = (
        "--secure --schema-registry --connect --sql --console --override=connect:barnabas.connect.restart.enable=false"
    )
    with Dev(tmp_path_factory.mktemp("twins"), *options.split()) as dev, ExitStack() as stack:
        access = access_in(dev.directory / "secure", dev.wait_ready().bootstrap)
        ports = {"sql": 196, "connect": 197, "console": 198, "registry": 199}
        urls = {name: f"https://127.0.0.1:{dev.base_port + step}" for name, step in ports.items()}
        tls, boss = ssl.create_default_context(cafile=access.authority), (access.username, access.password)
        site = SimpleNamespace(dev=dev, urls=urls, tls=tls, boss=boss, guid="hidden")
        site.rest = {name: stack.enter_context(Rest(url, auth=boss, verify=tls)) for name, url in urls.items()}
        site.sink = STRINGS | {"connector.class": "HttpSink", "http.api.url": f"{urls['connect']}/unused"}
        with Admin(dev.bootstrap, **access.barnabas) as admin:
            admin.create_topics([NewTopic("open", 1, 1)])
            admin.create_acls([Acl("group", "connect-", "User:ben", "read", pattern="prefixed")])
            admin.create_acls([Acl("topic", "hidden", "User:ben", "describe", pattern="prefixed")])
            admin.create_acls([Acl("group", "connect-hidden", "User:anna", "read")])
            for user in ("anna", "ben"):
                admin.create_acls([Acl("topic", "open", f"User:{user}", "read")])
                admin.set_password(user, "right")
            eventually(lambda: "ben" in admin.describe_users())
        site.before = {service: answers_of(site, service, ("anna", "right")) for service in SERVICES}
        plant(site)
        yield site


def showing(word, answers):
    return [request for request, (_, text) in answers.items() if word in text.lower()]


def unreached(answers):
    """The paths at which no request got as far as the permissions."""
    places = {request: " ".join(request.split()[:2]) for request in answers}
    lost = re.compile("There is no such pa[gt]|HTTP 404|form is too old")
    passed = (it for it, (status, text) in answers.items() if status in (200, 307, 403, 404) and not lost.search(text))
    return set(places.values()) - set(map(places.get, [*passed, *showing("you may not see", answers)]))


def comparable(service, answers):
    answers = {request: each for request, each in answers.items() if "ids/1" not in request.lower()}
    if service == "console":
        return {request: status for request, (status, _) in answers.items()}
    return {request: each for request, each in answers.items() if not re.search(f"{CLASHES}|clusterStatus", request)}


@pytest.mark.parametrize("service", SERVICES)
def test_the_twins_answer_alike(site, service):
    after = answers_of(site, service, ("anna", "right"))
    assert showing(MARK, after) + showing(SECRET, after) == []
    assert 200 in {status for status, _ in after.values()}
    assert unreached(after) <= NOTHING_THERE
    one, other = comparable(service, site.before[service]), comparable(service, after)
    assert {each: (one[each], other[each]) for each in one.keys() & other.keys() if one[each] != other[each]} == {}


@pytest.mark.parametrize(("service", "series"), [("connect", "task_state{connector="), ("sql", "query_state{query=")])
def test_metrics_have_names_only_for_a_login_with_the_right(site, service, series):
    for login in (None, ("ben", "right"), site.boss):
        page = site.rest[service].get("/metrics", auth=login).text
        assert series in page
        assert ("hidden" in page.lower()) == (login == site.boss)
    assert site.rest[service].get("/metrics", auth=("carl", "wrong")).status_code == 401


@pytest.mark.turns("service")
@pytest.mark.parametrize("service", SERVICES)
def test_a_user_who_may_know_the_names_sees_no_contents(site, service):
    answers = answers_of(site, service, ("ben", "right"))
    assert showing(MARK, answers) + showing(SECRET, answers) == []
    assert site.rest["connect"].ok("GET", "/connectors/hidden/status")["connector"]["state"] == "RUNNING"
    assert site.rest["connect"].ok("GET", "/connectors") == ["hidden", "hidden-pattern"]


@pytest.mark.turns("service")
@pytest.mark.parametrize("service", SERVICES)
def test_an_administrator_finds_the_marks_but_no_secret(site, service):
    answers = answers_of(site, service, site.boss, only_reading=True)
    assert len(showing(MARK, answers)) > 5
    assert showing(SECRET, answers) == []
    logs = list(site.dev.directory.glob(f"*{service}*/*.log"))
    assert logs
    assert not any(SECRET in log.read_text() for log in logs)
