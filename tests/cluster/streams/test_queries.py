"""Any instance answers for the whole store, in any kind of program, and only to those who know the secret."""

import asyncio
import re
import sys
import threading
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from types import ModuleType

import httpx
import pytest
import trio

from barnabas import testing
from barnabas.client import ConfigurationError
from barnabas.client.blocking import Producer
from barnabas.streams import App, QueryError, StateUnavailable, Windowed, session, tumbling
from tests.support.security.tls import authority
from tests.support.security.tls_cluster import certificate
from tests.support.waiting import eventually

DOCS = Path(__file__).parents[3] / "docs" / "streams"
KEYS = "abcdefgh"
LISTENING = {"query_listener": "127.0.0.1:0"}


@pytest.fixture(scope="module")
def kafka():
    with testing.kafka(settings={"log.retention.ms": -1}) as running:
        running.create_topics({"in": 4, "all": 2, "lines": 2})
        with Producer(running.bootstrap) as producer:
            for time, value in ((1000, b"1"), (61_000, b"2")):
                for number, key in enumerate(KEYS):  # not where the keys hash to
                    producer.send_soon("in", value, key=key.encode(), partition=number % 4, timestamp=time)
            producer.send("all", b"5", key=b"g")
            producer.send("lines", b"To be or not to be")
        yield running


def new_app(kafka, name, folder, **options):
    app = App(name, kafka.bootstrap, state_dir=folder, session_timeout=6, **options)
    groups = app.table("in", name="latest", history=3600).to_stream().group_by_key()
    groups.sum(lambda value: value, name="sums")
    groups.window(tumbling(60, grace=600)).count(name="minutes")
    groups.window(session(30, grace=600)).count(name="visits")
    app.global_table("all")
    return app


def share_the_work(stack, *apps):
    instances = [stack.enter_context(app.running()) for app in apps]

    def active_tasks():
        return [sum(it.role == "active" and not it.is_restoring for it in each.status().tasks) for each in instances]

    eventually(lambda: active_tasks() == [2, 2])
    return instances


@pytest.fixture(scope="module")
def pair(kafka, tmp_path_factory):
    folder = tmp_path_factory.mktemp("state")
    apps = [new_app(kafka, "pair", folder, **LISTENING) for _ in range(2)]
    with ExitStack() as stack:
        instances = share_the_work(stack, *apps)
        eventually(lambda: apps[0].store("sums").blocking.range() == [(key, 3) for key in KEYS])
        yield apps, instances


@pytest.mark.parametrize("number", [0, 1])
def test_each_instance_answers_for_all_partitions_of_each_kind_of_store(pair, number):
    sums, latest, minutes, visits, everywhere = (
        pair[0][number].store(name).blocking for name in ("sums", "latest", "minutes", "visits", "all")
    )
    assert [sums.get(key) for key in KEYS + "z"] == [3] * 8 + [None]
    assert sums.range("b", "g", limit=3, reverse=True) == [("g", 3), ("f", 3), ("e", 3)]
    assert [latest.get("a", at=at) for at in (0, datetime.fromtimestamp(2, UTC), None)] == [None, 1, 2]
    assert latest.range("c", limit=2) == [("c", 2), ("d", 2)]
    assert minutes.windows("b") == [(Windowed("b", 0, 60_000), 1), (Windowed("b", 60_000, 120_000), 1)]
    assert [window.key for window, _ in minutes.windows(since=1)] == list(KEYS)
    assert visits.windows("c", reverse=True, limit=1) == [(Windowed("c", 61_000, 61_000), 1)]
    assert visits.windows(until=1000) == [(Windowed(key, 1000, 1000), 1) for key in KEYS]
    assert everywhere.range() == [("g", 5)]


def test_trio_and_asyncio_await_queries(pair):
    sums = pair[0][0].store("sums")
    assert trio.run(sums.range) == asyncio.run(sums.range()) == [(key, 3) for key in KEYS]


def test_mistakes_are_named(pair):
    app = pair[0][0]
    for mistake, text in (
        (lambda: app.store("sum"), "there is no store sum, only latest, sums"),
        (lambda: app.store("minutes").blocking.get("a"), "has windows: use windows()"),
        (lambda: app.store("sums").blocking.windows("a"), "has no windows"),
        (lambda: app.store("sums").blocking.get("a", at=1), "keeps no history"),
        (lambda: app.store("sums").blocking.range(limit=0), "limit=0"),
    ):
        with pytest.raises(QueryError, match=re.escape(text)):
            mistake()


def test_the_listener_refuses_a_request_without_a_signature(pair, tmp_path):
    apps, instances = pair
    with httpx.Client(base_url=instances[0].address, trust_env=False) as client:
        assert (client.post("/query", content=b"x" * 80).status_code, client.get("/").status_code) == (401, 404)
    assert (Path(apps[0].settings.state_dir) / "pair" / "query-secret").stat().st_mode & 0o777 == 0o600


def test_instances_talk_over_tls_and_one_takes_over_from_the_other(kafka, tmp_path):
    authority().cert_pem.write_to_path(tmp_path / "ca.pem")
    tls = {"query_certfile": certificate(tmp_path, "own"), "query_cafile": tmp_path / "ca.pem"}
    apps = [new_app(kafka, "tls", tmp_path / name, **LISTENING, **tls, query_secret="s" * 16) for name in "ab"]
    sums = apps[0].store("sums", timeout=120).blocking
    with ExitStack() as stack:
        _, other = share_the_work(stack, *apps)
        assert other.address.startswith("https://127.0.0.1:")
        eventually(lambda: sums.range() == [(key, 3) for key in KEYS])
        other.stop()
        eventually(lambda: other.status().state == "stopped")
        assert sums.range() == [(key, 3) for key in KEYS]
    with pytest.raises(StateUnavailable, match="does not run in this process"):
        sums.get("a")


def test_an_instance_with_another_secret_is_refused(kafka, tmp_path):
    apps = [new_app(kafka, "apart", tmp_path, **LISTENING, query_secret=letter * 16) for letter in "ab"]
    with ExitStack() as stack:
        share_the_work(stack, *apps)
        with pytest.raises(QueryError, match="query_secret differs"):
            apps[0].store("sums").blocking.range()


def test_a_query_sees_nothing_uncommitted_and_does_not_wait_for_slow_code(kafka, tmp_path):
    app, entered, may_go_on = App("slow", kafka.bootstrap, state_dir=tmp_path), threading.Event(), threading.Event()
    app.table("all").to_stream().peek(lambda _: (entered.set(), may_go_on.wait()))
    store = app.store("all", timeout=120).blocking
    with app.running():
        try:
            eventually(entered.is_set)
            assert store.get("g") is None
        finally:
            may_go_on.set()
        eventually(lambda: store.get("g") == 5)


def test_a_query_says_what_a_restore_waits_for_and_a_blocking_one_never_stops_the_loop(kafka, tmp_path):
    async def main():
        async with app.running():
            with pytest.raises(QueryError, match="await the query instead"):
                store.blocking.get("g")
            while True:
                with pytest.raises(StateUnavailable, match="the store all is not available") as caught:
                    await store.get("g")
                if "is being restored" in str(caught.value):
                    return

    app = App("held", kafka.bootstrap, state_dir=tmp_path)
    app.table("all")
    store = app.store("all", timeout=0.2)
    with app.running():
        eventually(lambda: app.store("all", timeout=120).blocking.get("g") == 5)
    with Producer(kafka.bootstrap, transactional_id="holder") as producer, producer.transaction():
        for partition in (0, 1):
            producer.send("held-all-changelog", None, key=b"x", partition=partition)
        trio.run(main)


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"query_listener": "0.0.0.0:0"}, "give all instances the same query_secret"),
        ({"query_listener": "7070"}, "query_listener: '7070' is not host:port"),
        ({**LISTENING, "query_secret": "short"}, "at least 16 characters"),
        ({**LISTENING, "query_certfile": "missing.pem"}, "cannot be loaded"),
        ({"query_secret": "s" * 16}, "no effect without query_listener"),
    ],
)
def test_options_that_cannot_work_stop_the_start(kafka, tmp_path, options, text):
    with pytest.raises(ConfigurationError, match=text), new_app(kafka, "wrong", tmp_path, **options).running():
        pass


def example(page, monkeypatch, bootstrap):
    [source] = re.findall(
        r"^```python\n(.*?)^```$", (DOCS / page).read_text(encoding="utf-8"), re.DOTALL | re.MULTILINE
    )
    module = ModuleType("example")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(source.replace("127.0.0.1:9092", bootstrap), vars(module))
    return module


def test_the_guides_examples_run(kafka, tmp_path, monkeypatch):
    async def serve():
        client = httpx.AsyncClient(transport=httpx.ASGITransport(words.api), base_url="http://words")
        assert (await client.get("/words/be")).status_code == 503
        async with words.lifespan(words.api), asyncio.timeout(120):
            while (await client.get("/words/be")).json() != 2:  # noqa: ASYNC110 - it polls, as a client would
                await asyncio.sleep(0.05)
            assert (await client.get("/words/question")).json() == 0

    monkeypatch.chdir(tmp_path)
    example("state.md", monkeypatch, kafka.bootstrap)
    words = example("queries.md", monkeypatch, kafka.bootstrap)
    asyncio.run(serve())
