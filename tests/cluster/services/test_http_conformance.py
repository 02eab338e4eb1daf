"""The rules for HTTP requests, on all four services. They run once without logins, and once with Kafka's users."""

import json
import re
from contextlib import ExitStack, contextmanager
from itertools import count
from unittest.mock import MagicMock

import httpx
import pytest

from barnabas import testing
from barnabas.client.authentication.token_endpoint import ALLOWED
from barnabas.client.blocking import Admin
from barnabas.client.errors import AuthenticationFailed
from barnabas.connect.rest.requirements import REQUIREMENTS
from barnabas.console.areas import all_areas
from barnabas.console.frame.app import make_app
from barnabas.protocol.acls import Acl, AclFilter
from barnabas.registry.rest import routes as registry
from barnabas.sql.rest import app as sql
from tests.support.console.browser import Browser
from tests.support.deploy.services import COMMANDS, service, url_of
from tests.support.routes import routes
from tests.support.security.token_issuer import AUDIENCE, ISSUER, running_issuer
from tests.support.waiting import SECONDS, eventually

each_service = pytest.mark.parametrize("role", COMMANDS)
READS = {"registry": "/subjects", "connect": "/connectors", "sql": "/status", "console": "/local/topics"}
WRITES = {"registry": "/subjects/a/versions", "connect": "/connectors", "sql": "/ksql", "console": "/local/logout"}
NUMBERS = count()


@contextmanager
def started(folder, settings_of):
    with ExitStack() as stack:
        urls = {}
        for roles in ("registry", "connect", "sql"), ("console",):
            processes = {role: stack.enter_context(service(role, folder, settings_of(role, urls))) for role in roles}
            urls |= {role: url_of(process) for role, process in processes.items()}
        yield urls


@pytest.fixture(scope="module")
def http():
    with httpx.Client(timeout=SECONDS, trust_env=False, limits=httpx.Limits(max_keepalive_connections=0)) as client:
        yield client


@pytest.fixture(scope="module")
def open_urls(tmp_path_factory):
    def settings_of(role, _):
        limit = "barnabas.schema.max.characters" if role == "registry" else "barnabas.http.max.request.bytes"
        return {"bootstrap.servers": bootstrap, limit: 5000 if role == "registry" else 30_000}

    with testing.embedded() as bootstrap, started(tmp_path_factory.mktemp("open"), settings_of) as urls:
        yield urls


@pytest.mark.costly
@each_service
def test_a_foreign_host_is_refused(http, open_urls, role):
    url = open_urls[role] + READS[role]
    assert [http.get(url, headers={"host": it}).status_code for it in ("localhost:1", "other.example")] == [200, 421]


@each_service
@pytest.mark.parametrize("origin", ["http://other.example", "null"])
def test_a_foreign_origin_changes_nothing(http, open_urls, role, origin):
    headers = {"origin": origin, "content-type": "application/x-www-form-urlencoded"}
    body = json.dumps({"schema": '"int"', "ksql": "SHOW TOPICS;"})
    assert http.post(open_urls[role] + WRITES[role], content=body, headers=headers).status_code == 403


@each_service
def test_sizes_and_nesting(http, open_urls, role):
    kind = "application/x-www-form-urlencoded" if role == "console" else "application/json"

    def status(body):
        return http.post(open_urls[role] + WRITES[role], content=body, headers={"content-type": kind}).status_code

    assert status(b" " * 30_001) == status(iter([b" " * 30_001])) == 413
    assert status(b'{"properties": {"a":' + b"[" * 14_000 + b"]" * 14_000 + b"}}") in (400, 403, 422)


class Site:
    def __init__(self, kafka, admin, urls, folder, issuer):
        self.kafka, self.admin, self.urls, self.folder, self.issuer = kafka, admin, urls, folder, issuer
        self.boss = kafka.access.username, kafka.access.password

    def user(self, *rights):
        """The broker learns of the password last."""
        name = f"user{next(NUMBERS)}"
        for topic, operation, *more in rights:
            self.admin.create_acls([Acl("topic", topic, f"User:{name}", operation, **dict(more))])
        self.admin.set_password(name, "right")
        eventually(lambda: self._logs_in(name))
        return name, "right"

    def _logs_in(self, name):
        login = self.kafka.access.barnabas | {"sasl_username": name, "sasl_password": "right"}
        try:
            with Admin(self.kafka.bootstrap, **login) as admin:
                return admin.describe_cluster()
        except AuthenticationFailed:
            return None

    def last_change(self, role):
        lines = [json.loads(it) for it in (self.folder / f"{role}.log").read_text().splitlines() if '"audit"' in it]
        first, last = (each for each in lines if each["id"] == lines[-1]["id"])
        assert first["outcome"] == "attempted"
        return last["user"], last["action"], last["outcome"]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    def settings_of(role, urls):
        own = kafka.access.service_settings() | {"bootstrap.servers": kafka.bootstrap}
        logs = {"barnabas.log.format": "json", "barnabas.log.level": "error"}
        prefix = {"registry": "kafkastore.", "console": "kafka."}.get(role, "")
        own = {prefix + name: value for name, value in own.items()} | logs
        if role != "console":
            return own | {"authentication.method": "AUTO"}
        others = {"schema.registry.url": urls["registry"], "connect.url": urls["connect"], "sql.url": urls["sql"]}
        return own | others | {"barnabas.console.login": "auto", "basic.auth.credentials.source": "SASL_INHERIT"}

    folder = tmp_path_factory.mktemp("secure")
    with running_issuer() as issuer, pytest.MonkeyPatch.context() as patch:
        patch.setenv("KAFKA_OPTS", f"-D{ALLOWED}={issuer.address}/keys")
        settings = {
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url": f"{issuer.address}/keys",
            "sasl.oauthbearer.expected.issuer": ISSUER,
            "sasl.oauthbearer.expected.audience": AUDIENCE,
            "sasl.oauthbearer.sub.claim.name": "login",
            "connection.failed.authentication.delay.ms": 0,
        }
        with (
            testing.kafka(secure=True, settings=settings) as kafka,
            Admin(kafka.bootstrap, **kafka.access.barnabas) as admin,
            started(folder, settings_of) as urls,
        ):
            yield Site(kafka, admin, urls, folder, issuer)


@pytest.mark.costly
@each_service
def test_wrong_passwords_are_limited(http, site, role):
    name, _ = site.user()
    with Browser(site.urls["console"], "local") as browser:

        def attempt(*login):
            if role == "console":
                return browser.log_in(*login, status=None).status
            return http.get(site.urls[role] + READS[role], auth=login).status_code

        assert {attempt(name, f"wrong{number}") for number in range(11)} == {403 if role == "console" else 401, 429}
        assert attempt(name, "right") == 429
        assert attempt(*site.user()) == 200


@each_service
def test_a_token_logs_in(http, site, role):
    def status(token):
        http.cookies.clear()
        return http.get(site.urls[role] + READS[role], headers={"authorization": f"Bearer {token}"}).status_code

    assert status(site.issuer.token(login="alice")) == 200
    foreign = site.issuer.token(login="alice", aud="other")
    assert {status(foreign), status("a.b.c")} == {303 if role == "console" else 401}


@pytest.mark.parametrize(("role", "path"), [("connect", "/connectors/a/restart"), ("sql", "/ksql/terminate")])
def test_the_brokers_say_whose_token_it_is(http, site, role, path):
    headers = {"authorization": f"Bearer {site.issuer.token(site.boss[0], login='alice')}"}
    assert "alice lacks" in http.post(site.urls[role] + path, json={}, headers=headers).text


@each_service
def test_every_route_declares_a_permission(role):
    """The registry finds its routes in its table of permissions."""
    console = [each for each in make_app(MagicMock(), all_areas()).routes if getattr(each, "requires", None)]
    declared = {
        "registry": [*registry.ROUTES, *registry.APICURIO],
        "connect": REQUIREMENTS,
        "sql": [f"{sql._ROUTES[path][0]} {path}" for path in sql.REQUIREMENTS],
        "console": [f"{method} {each.path}" for each in console for method in each.methods - {"HEAD"}],
    }
    served = {line for line in routes() if line.startswith(f"{role}: ")}
    assert served == {f"{role}: {re.sub('{.*?}', '{}', each)}" for each in declared[role]}


@pytest.mark.costly
@each_service
def test_every_route_needs_a_login(http, site, role):

    found = [line.split()[1:] for line in routes() if line.startswith(f"{role}: ")]
    assert len(found) > 10
    http.cookies.clear()
    for method, route in found:
        if not re.fullmatch(r"/health.*|/metrics|/static/.*|/\{[^/]*\}(/login(/oidc|/callback)?|/logout)?|/", route):
            answer = http.request(method, site.urls[role] + re.sub(r"\{.*?\}|\*", "local", route))
            assert answer.status_code == 401 or answer.headers.get("location", "").startswith("/local/login"), route


@pytest.mark.costly
def test_a_removed_user_or_right_ends_sessions_and_streams(http, site):
    site.kafka.create_topics(["live"])
    declaration = "CREATE STREAM live (n INT) WITH (kafka_topic='live', value_format='JSON');"
    http.post(f"{site.urls['sql']}/ksql", json={"ksql": declaration}, auth=site.boss).raise_for_status()
    removed, demoted = site.user(("live", "read")), site.user(("live", "read"))
    with ExitStack() as stack:
        queries, tails = [], []
        for user in demoted, removed:
            body = {"sql": "SELECT * FROM live EMIT CHANGES;"}
            queries.append(
                stack.enter_context(http.stream("POST", f"{site.urls['sql']}/query-stream", json=body, auth=user))
            )
            browser = stack.enter_context(Browser(site.urls["console"], "local"))
            browser.log_in(*user)
            tails.append(stack.enter_context(browser.http.stream("GET", "/local/topics/live/records/tail/events")))

        def let_in():
            ask = browser.http.get
            return {
                it for it in READS if ask(site.urls[it] + READS[it], auth=removed, follow_redirects=False).is_success
            }

        assert let_in() == set(COMMANDS)
        assert {each.status_code for each in queries + tails} == {200}
        site.admin.remove_password(removed[0])
        site.admin.delete_acls(AclFilter(principal=f"User:{demoted[0]}"))
        codes = [json.loads(each.read().splitlines()[-1])["error_code"] // 100 for each in queries]
        assert codes in ([403, 401], [403, 403])  # the server or the broker may notice the removal first
        assert all(b"event: failed" in each.read() for each in tails)
        eventually(lambda: not let_in(), pause=0.5)


def record(name, kind="int", subject=None):
    schema = json.dumps({"type": "record", "name": name, "fields": [{"name": f"of_{name}", "type": kind}]})
    return {"schema": schema, "references": [{"name": kind, "subject": subject, "version": 1}] if subject else []}


@pytest.mark.costly
def test_subjects_follow_their_topics(http, site):
    def ask(user, method, path, body=None):
        return http.request(method, site.urls["registry"] + path, json=body, auth=user)

    hidden = ask(site.boss, "POST", "/subjects/shop.pay-value/versions", record("Pay")).json()["id"]
    shown = ask(site.boss, "POST", "/subjects/shop.a-value/versions", record("A", "Pay", "shop.pay-value")).json()["id"]
    anna = site.user(
        ("shop.", "read", ("pattern", "prefixed")), ("shop.pay", "all", ("permission", "deny")), ("own", "write")
    )
    assert ask(site.boss, "GET", f"/schemas/ids/{hidden}").is_success
    assert ask(anna, "GET", f"/schemas/ids/{shown}").is_success
    assert ask(anna, "POST", "/subjects/own-key/versions", record("Own")).is_success
    assert ask(anna, "GET", "/subjects").json() == ["own-key", "shop.a-value"]
    for request in [
        ("GET", f"/schemas/ids/{hidden}"),
        ("GET", f"/apis/registry/v3/ids/contentIds/{hidden}"),
        ("GET", f"/schemas/ids/{shown}?format=resolved"),
        ("GET", "/subjects/:.::.:shop.pay-value/versions"),
        ("POST", "/subjects/shop.a-value/versions", record("A")),
        ("POST", "/subjects/own-value/versions", record("B", "Pay", "shop.pay-value")),
        ("POST", "/subjects/own-value/versions", record("B", "A", "shop.a-value")),
        ("POST", "/compatibility/subjects/shop.a-value/versions/1?verbose=true", record("A")),
        ("DELETE", "/subjects/own-key"),
        ("PUT", "/config/own-key", {"compatibility": "NONE"}),
        ("PUT", "/config", {"compatibility": "NONE"}),
    ]:
        assert ask(anna, *request).status_code == 403, request
    token = {"authorization": f"Bearer {site.issuer.token(anna[0], login=anna[0])}"}
    with Browser(site.urls["console"], "local", headers=token) as browser:
        page = browser.get("/schemas").text
        assert "shop.a-value" in page
        assert "shop.pay" not in page
        browser.get("/connectors")


def test_a_context_needs_acls_of_its_own(http, site):
    def status(user, path, body=None):
        return http.request("POST" if body else "GET", site.urls["registry"] + path, json=body, auth=user).status_code

    path, context = "/subjects/:.far:sales-value/versions", (":.far:", "write", ("pattern", "prefixed"))
    id = http.post(site.urls["registry"] + path, json=record("Far"), auth=site.boss).json()["id"]
    here, both = site.user(("sales", "all")), site.user(("sales", "write"), context)
    denied = site.user(("*", "all"), ("sales", "all", ("permission", "deny")))
    for body in None, record("Far"):
        assert [status(user, path, body) for user in (here, denied, both)] == [403, 403, 200]
    assert status(both, f"/schemas/ids/{id}?subject=sales-value") == 200
    stranger = site.user()
    for name in "sales-value", "missing-value":
        paths = f"/subjects/:.far:{name}/versions", *(f"/schemas/ids/{it}?subject={name}" for it in (id, 999))
        assert {status(stranger, each) for each in paths} == {403}


def test_changes_are_audited_at_any_log_level(http, site):
    user, urls = site.user(("noted", "all")), site.urls
    token = {"authorization": f"Bearer {site.issuer.token('somebody-else', login=user[0])}"}
    with Browser(urls["console"], "local", headers=token) as browser:
        browser.agree(browser.preview("topic-create", topic="noted"), status=None)
    http.delete(f"{urls['registry']}/subjects/noted-key", auth=user)
    http.post(f"{urls['sql']}/ksql", json={"ksql": "DROP STREAM noted;"}, auth=user)
    http.delete(f"{urls['connect']}/connectors/noted", auth=user)
    assert {site.last_change(role)[2] for role in ("registry", "sql", "connect")} == {"failed"}
    http.post(f"{urls['registry']}/subjects/noted-key/versions", json=record("N"), headers=token).raise_for_status()
    http.post(f"{urls['sql']}/ksql", json={"ksql": "DROP STREAM IF EXISTS noted;"}, auth=user).raise_for_status()
    for who, status in (user, 403), (site.boss, 200):
        assert (
            http.put(f"{urls['connect']}/admin/loggers/root", json={"level": "ERROR"}, auth=who).status_code == status
        )
    assert [site.last_change(role) for role in COMMANDS] == [
        (user[0], "POST /subjects/noted-key/versions", "succeeded"),
        (site.boss[0], "PUT /admin/loggers/root", "succeeded"),
        (user[0], "DropSource", "succeeded"),
        (user[0], "topic-create", "succeeded"),
    ]


def test_the_registry_audits_refused_changes(http, site):
    user, url, action = site.user(), site.urls["registry"], "POST /subjects/refused/versions"
    assert http.delete(f"{url}/config", auth=user).status_code == 403
    assert site.last_change("registry") == (user[0], "DELETE /config", "failed")
    artifacts, named = f"{url}/apis/registry/v2/groups/default/artifacts", {"X-Registry-ArtifactId": "refused"}
    assert (
        http.post(
            artifacts, content='"int"', headers=named | {"X-Registry-ArtifactType": "AVRO"}, auth=user
        ).status_code
        == 403
    )
    assert site.last_change("registry") == (user[0], action, "failed")


def test_an_unknown_schema_looks_like_a_forbidden_one(http, site):
    url = site.urls["registry"]
    known = http.post(f"{url}/subjects/veiled-value/versions", json=record("Veiled"), auth=site.boss).json()
    paths = f"ids/{known['id']}", f"guids/{known['guid']}", "ids/9999", f"guids/{known['guid'][::-1]}"
    for user in site.user(), site.user(("*", "all"), ("veiled", "all", ("permission", "deny"))):
        answers = [http.get(f"{url}/schemas/{path}", auth=user) for path in paths]
        assert {(each.status_code, each.text) for each in answers} == {(403, answers[0].text)}
    reader = site.user(("*", "read"))
    assert [http.get(f"{url}/schemas/{path}", auth=reader).status_code for path in paths] == [200, 200, 404, 404]


def test_the_console_shows_a_readable_name_and_the_principal(site):
    for claims, shown in ({"email": "a@b.test"}, "a@b.test (alice)"), ({"preferred_username": "alice"}, "alice"):
        token = {"authorization": f"Bearer {site.issuer.token('f81d4fae', login='alice', **claims)}"}
        with Browser(site.urls["console"], "local", headers=token) as browser:
            header = browser.http.get("/local/jobs").text.partition('class="user">')[2].partition("<button")[0]
            assert re.sub("<.*?>", "", header).strip() == shown


@pytest.mark.costly
def test_connect_warns_if_every_user_is_an_administrator(tmp_path):
    with testing.kafka(secure=True, settings={"authorizer.class.name": ""}) as kafka:
        own = kafka.access.service_settings() | {"bootstrap.servers": kafka.bootstrap, "authentication.method": "AUTO"}
        with service("connect", tmp_path, own) as process:
            url_of(process)
    assert "every Kafka user is an administrator" in (tmp_path / "connect.log").read_text()
