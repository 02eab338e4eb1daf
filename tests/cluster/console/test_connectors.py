"""The pages of connectors, with a real worker."""

import json

import pytest

from barnabas.client import NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.connect.api import Settings, Source, setting
from barnabas.connect.client import ConnectClient, WorkerError
from barnabas.connect.data import SourceRecord
from barnabas.console.connectors.worker import masker_of
from tests.support.connect.workers import worker_in_thread
from tests.support.console.browser import Browser
from tests.support.console.running import running_console


class GreeterSettings(Settings):
    topic: str = setting("Where the <b>greeting</b> goes.")
    password: str | None = setting("It opens the door.", default=None, secret=True)
    count: int = setting("How many greetings.", default=1, minimum=1)


class Greeter(Source[GreeterSettings]):
    def start(self, offsets):
        if self.settings.password != "sesame":
            raise RuntimeError("the door stays <shut>")
        self.sent = (offsets.get({"door": 1}) or {"sent": 0})["sent"]

    def poll(self):
        if self.sent >= self.settings.count:
            return []
        self.sent += 1
        return [
            SourceRecord(self.settings.topic, "hi", source_partition={"door": 1}, source_offset={"sent": self.sent})
        ]


@pytest.fixture(scope="module")
def worker(kafka, tmp_path_factory):
    settings = {"bootstrap.servers": kafka.bootstrap, "offset.flush.interval.ms": "50"}
    settings["offset.storage.file.filename"] = str(tmp_path_factory.mktemp("worker") / "offsets")
    with worker_in_thread(settings, {"Greeter": Greeter}) as rest:
        yield rest


@pytest.fixture(scope="module")
def pages(kafka, worker):
    with running_console(kafka.bootstrap, connect=worker.url) as url, Browser(url) as browser:
        yield browser


def form(name, **settings):
    return {"class": "Greeter", "name": name, **{f"setting:{key}": value for key, value in settings.items()}}


def test_a_connector_is_created_edited_reset_and_deleted(pages):
    assert "Greeter" in pages.get("/connector-classes").text
    assert "Where the <b>greeting</b> goes." in pages.get("/do/connector-create", **{"class": "Greeter"}).text
    refused = pages.preview("connector-create", 400, **form("hello", topic="greetings", count="0"))
    assert "must be at least 1" in refused.text
    preview = pages.preview("connector-create", **form("hello", topic="greetings", password="sesame", count=""))
    assert "sesame" not in preview.html
    pages.agree(preview)
    assert "sesame" not in pages.until("/connectors/hello", "sent=1").html
    assert pages.get("/connectors").rows() == [["hello", "running", "1 of 1", "source", "Greeter"]]

    pages.act(
        "connector-edit",
        connector="hello",
        **{"setting:topic": "greetings", "setting:count": "2", "setting:password": ""},
    )
    pages.until("/connectors/hello", "sent=2")

    pages.act("connector-stop", connector="hello")
    pages.until("/connectors/hello", "It has no tasks now.")
    assert "It has no offsets yet." in pages.act("connector-offsets", "hello", connector="hello").text
    assert pages.act("connector-delete", "hello", connector="hello").rows() == []
    pages.get("/connectors/hello", 404)


def test_a_failure_is_shown_unless_records_are_hidden(kafka, worker, pages):
    pages.act("connector-create", **form("shut", topic="greetings"))
    pages.until("/connectors/shut", "the door stays <shut>")
    with running_console(kafka.bootstrap, connect=worker.url, hidden_records=("pay*",)) as url, Browser(url) as shy:
        assert "the door" not in shy.until("/connectors/shut", "Task 0 has failed").text
        shy.preview("connector-create", 403, **form("copy", topic="t"))
    pages.act("connector-delete", "shut", connector="shut")


def test_a_console_with_logins_refuses_a_worker_without(secure_kafka, worker):
    access = secure_kafka.access
    with (
        running_console(secure_kafka.bootstrap, security=access.barnabas, connect=worker.url, login=True) as url,
        Browser(url) as browser,
    ):
        browser.log_in(access.username, access.password)
        assert "has no authentication" in browser.get("/connectors", 403).text
        browser.until("/", "The Connect worker has no authentication")


def test_the_passwords_that_javas_worker_shows_are_hidden():
    config = {"pin": "1", "a.password": "2", "url": "jdbc:x://h/d?password=3&b=c", "to": "https://u:4@h/", "n": "5"}
    masker = masker_of([{"name": "pin", "type": "PASSWORD"}], config)
    assert list(masker.masked().values()) == [
        "[hidden]",
        "[hidden]",
        "jdbc:x://h/d?password=[hidden]&b=c",
        "https://u:[hidden]@h/",
        "5",
    ]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("db.password", "sesame"),
        ("snowflake.private.key", "sesame"),
        ("url", "https://u:a@b/sesame@h/"),
        ("url", "https://h/hook?access_token=sesame"),
        ("url", "jdbc:sqlserver://h;pwd=sesame"),
        ("url", "jdbc:oracle:thin:scott/sesame@h:1521/d"),
        ("headers", "Accept: text/plain|Authorization: Bearer sesame"),
    ],
)
def test_secrets_are_hidden_in_their_other_forms(name, value):
    masker = masker_of([{"name": "db.password", "type": "STRING"}], {name: value})
    assert "sesame" not in masker.masked()[name]


def test_answers_in_javas_manner_and_malformed_ones(pages, monkeypatch):
    url = "jdbc:x://h/d?password=sesame"
    failed = {"state": "FAILED", "worker_id": "w", "trace": f"No suitable driver found for {url}"}
    complaint = {"name": "url", "errors": [f"cannot reach {url}"]}
    answers = {
        "connectors/j": {"config": {"connector.class": "J", "url": url, "empty": None}},
        "connectors/j/status": {"type": "sink", "connector": failed, "tasks": []},
        "connector-plugins": [],
        "connector-plugins/J/config": [],
        "connector-plugins/J/config/validate": {"configs": [{"value": None}, {"value": complaint}]},
    }

    async def ask(self, method, *path, **_):
        return json.loads(json.dumps(answers.get("/".join(path), ["odd"])))

    monkeypatch.setattr(ConnectClient, "ask", ask)
    page = pages.get("/connectors/j")
    assert "No suitable driver found for jdbc:x://h/d?password=[hidden]" in page.text
    assert "does not answer as a Connect worker does" in page.text
    assert "Lag unknown" in page.text
    refused = pages.preview("connector-edit", 400, connector="j", more="n=1")
    assert "cannot reach" in refused.text
    assert "sesame" not in page.html + refused.html
    edited = {"setting:url": "jdbc:x://h/other?password=[hidden]"}
    assert "give the secret" in pages.preview("connector-edit", 400, connector="j", **edited).text
    assert "does not answer as a Connect worker does" in pages.get("/connectors", 503).text


def send(pages, page, status=200, **fields):
    """Sends the first form of a step of an action."""
    target, hidden = next(each for each in page.forms if "/do/" in each[0])
    answer = pages.post(target, status, **hidden | fields)
    assert "sesame" not in page.html + page.url + answer.html + answer.url
    return answer


def test_a_pasted_secret_outlasts_every_step_and_is_on_no_page(pages):
    config = {"connector.class": "Greeter", "topic": "pasted", "password": "sesame", "count": 0, "tasks.max": None}
    text = json.dumps({"name": "pasted", "config": config, "initial_state": "PAUSED"})
    assert "sesame" not in pages.post("/connector-classes", 400, json=text[:-1]).html
    page = pages.post("/connector-classes", json=text)
    with Browser(pages.url) as other:
        other.get(page.url, 409)
    page = send(pages, page, 400, more="password sesame\nerrors.tolerance=all")
    assert "not added: line 1." in page.text
    page = send(pages, page, 400, **{"setting:password": ""})
    page = send(pages, page, _edit="1", **{"add:transforms": "RegexRouter", "add:predicates": "RecordIsTombstone"})
    assert "transforms.RegexRouter.negate" in page.text
    removal = {"setting:transforms.RegexRouter.type": "", "setting:transforms.RegexRouter.regex": "x"}
    edited = send(pages, send(pages, page, **removal, **{"setting:count": "1"}))
    preview = send(pages, edited)
    assert "transforms" not in preview.text
    assert "errors.tolerance = all" in preview.text
    assert "tasks.max is null" in preview.text
    assert "password" not in send(pages, edited, remove="password").text
    pages.agree(preview)
    pages.until("/connectors/pasted", "State paused")
    pages.act("connector-resume", connector="pasted")
    assert "Lag" not in pages.until("/connectors/pasted", "sent=1").text
    pages.act("connector-delete", "pasted", connector="pasted")


def test_a_transforms_secret_stays_hidden_when_javas_worker_quotes_it(pages, monkeypatch):
    pin = {"name": "pin", "type": "PASSWORD", "required": True, "importance": "LOW"}

    async def ask(self, method, *path, **_):
        if method == "PUT":
            raise WorkerError(400, "Invalid value sesame")
        return {} if path == ("connectors",) else [pin | {"default_value": None, "documentation": ""}] * ("T" in path)

    monkeypatch.setattr(ConnectClient, "ask", ask)
    config = {"connector.class": "J", "transforms": "t", "transforms.t.type": "T", "transforms.t.pin": "sesame"}
    page = pages.post("/connector-classes", json=json.dumps(config))
    assert "Invalid value [hidden]" in send(pages, page, 400, name="j", **{"setting:transforms.t.type": "U"}).text


def test_a_sink_shows_the_lag_of_its_group(kafka, worker, monkeypatch):
    with Admin(kafka.bootstrap) as admin, Producer(kafka.bootstrap) as producer:
        admin.create_topics([NewTopic("drained", 1)])
        for _ in range(3):
            producer.send("drained", b"x")
        producer.flush()
        admin.alter_group_offsets("drains", {("drained", 0): 1})
    config = {"connector.class": "J", "consumer.override.group.id": "drains"}

    async def ask(self, method, *path, **_):
        sink = {"config": config, "type": "sink", "connector": {"state": "PAUSED", "worker_id": "w"}, "tasks": []}
        return sink if path[0] == "connectors" else []

    monkeypatch.setattr(ConnectClient, "ask", ask)
    with running_console(kafka.bootstrap, connect=worker.url) as url, Browser(url) as browser:
        assert "/test/groups/drains" in browser.until("/connectors/j", "Lag 2 records").links
        config["topics"] = "drained, unread"
        assert "Lag unknown" in browser.get("/connectors/j").text
