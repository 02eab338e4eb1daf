"""The runtime around a reconciler, on the API in memory and in virtual time."""

from contextlib import asynccontextmanager

import pytest
import trio

from barnabas.kube.api.objects import CONFIG_MAP, EVENT
from barnabas.kube.api.transport import Response
from barnabas.kube.runtime.conditions import conditions_of
from barnabas.kube.runtime.driver import FINALIZER, PAUSE
from barnabas.kube.runtime.kinds import NotReady, Outcome
from barnabas.kube.runtime.queue import WIDTH
from barnabas.kube.runtime.reconciler import Watch
from tests.support.kube.memory import MemoryApi
from tests.support.kube.notes import NOTE, Notes, NoteStatus, config_map, note
from tests.support.kube.operating import operating
from tests.support.logs import capture_logs

A = NOTE.type, "default", "a"
MAP = CONFIG_MAP, "default", "a"


@pytest.fixture
def api():
    with capture_logs():  # structlog takes seconds to draw a traceback
        yield MemoryApi()


def reason(api, name="a"):
    return conditions_of(api.get(NOTE.type, "default", name))["Ready"]["reason"]


def events(api):
    return [request.body["reason"] for request in api.writes if request.type == EVENT]


async def run(api, seconds=1, reconciler=Notes):
    async with operating(api, [reconciler]):
        await trio.sleep(seconds)


async def test_changes_and_drift_are_acted_on_at_once(autojump_clock, api):
    async with operating(api, [Notes]):
        for change in (
            lambda: api.put(note("a")),
            lambda: api.put(note("a", "two words")),
            lambda: api.patch(*MAP, {"data": {"text": "drift"}}),
            lambda: api.delete(*MAP),
        ):
            change()
            await trio.sleep(1)
            assert api.get(*MAP)["data"]["text"] == api.get(*A)["spec"]["text"]
    status = api.get(*A)["status"]
    assert (status["words"], status["observedGeneration"], events(api)) == (["two", "words"], 2, ["Reconciled"])


async def test_nothing_is_written_while_nothing_changes_even_by_a_new_operator(autojump_clock, api):
    for name, text in enumerate(["hello", "refuse", "crash", "hang", 7]):
        api.put(note(str(name), text, tidy=True))
    await run(api, 200)
    api.requests.clear()
    await run(api, 500)
    assert api.writes == []


@pytest.mark.parametrize(
    ("text", "expected"),
    [("refuse", "Impossible"), ("crash", "InternalError"), ("hang", "TimedOut"), (7, "InvalidSpec")],
)
async def test_a_bad_resource_says_why_and_holds_up_no_other(autojump_clock, api, text, expected):
    api.put(note("a", text))
    api.put(note("b"))
    async with operating(api, [Notes]):
        await trio.sleep(1)
        assert reason(api, "b") == "Reconciled"
        await trio.sleep(Notes.time_limit)
    assert reason(api) == expected
    assert "password" not in str(api.get(*A))


async def test_a_cluster_that_hangs_holds_up_no_other(autojump_clock, api):
    for number in range(3 * WIDTH):
        api.put(note(f"a{number}", "hang"))
    api.put(note("b", cluster="two"))
    await run(api)
    assert reason(api, "b") == "Reconciled"


async def test_a_watch_or_an_index_that_fails_on_an_object_stops_nothing(autojump_clock, api):
    class Odd(Notes):
        watches = (Watch(CONFIG_MAP, lambda context, item: item["missing"]),)

    def tidy(item):
        return item["spec"]["tidy"]

    async with operating(api, [Odd]) as context:
        assert context.indexed(NOTE, tidy, False) == []
        api.put(note("a"))
        api.put(note("b", tidy=False))
        await trio.sleep(1)
        assert context.indexed(NOTE, tidy, False) == [api.get(NOTE.type, "default", "b")]


async def test_failures_are_tried_again_less_and_less_often(autojump_clock, api):
    api.put(config_map("a"))
    api.put(note("a"))
    async with operating(api, [Notes]) as context:
        await trio.sleep(120)
        assert 8 <= context.drivers[NOTE.type].results["failed"] <= 10
        api.delete(*MAP)
        await trio.sleep(31)
    assert events(api) == ["NameTaken", "Reconciled"]


async def test_a_reconciler_sees_its_own_status_although_the_watch_lags(autojump_clock, api):
    seen = []

    class Counting(Notes):
        async def reconcile(self, resource):
            seen.append(len(resource.status.words))
            await self.context.save_status(resource, NoteStatus((*resource.status.words, "more")))
            return Outcome(again_after=1)

    api.watch_delay = 2.5
    api.put(note("a"))
    await run(api, 7.5, Counting)
    assert seen == list(range(8))


@pytest.mark.parametrize("replaced", [False, True])
async def test_an_outcome_counts_only_for_what_the_reconciler_saw(autojump_clock, api, replaced):
    class Overtaken(Notes):
        async def reconcile(self, resource):
            outcome = await super().reconcile(resource)
            if replaced:
                api.delete(*A)
            api.put(note("a", "hang"))
            return outcome

    api.put(note("a"))
    await run(api, 1, Overtaken)
    assert api.get(*A).get("status", {}).get("observedGeneration") == (None if replaced else 1)


async def test_the_finalizer_follows_the_spec_and_leaves_others_alone(autojump_clock, api):
    api.put(note("a"))
    api.patch(*A, {"metadata": {"finalizers": ["other"]}})
    for tidy in (True, False, True):
        api.put(note("a", tidy=tidy))
        await run(api)
        assert api.get(*A)["metadata"]["finalizers"] == ["other"] + [FINALIZER] * tidy
    api.delete(*A)
    await run(api)
    assert (api.get(*A)["metadata"]["finalizers"], api.get(*MAP)) == (["other"], None)


@pytest.mark.parametrize("text", ["hang", "crash", "refuse", 7])
async def test_a_cleanup_that_fails_ends_after_ten_minutes(autojump_clock, api, text):
    api.put(note("a", tidy=True))
    await run(api)
    api.put(note("a", text, tidy=True))
    api.delete(*A)
    # A namespace that is being deleted takes no events, and has lost its roles.
    api.intercept = lambda request: Response(403, {}) if request.verb in ("create", "update") else None
    await run(api, 500)
    assert api.get(*A) is not None
    await run(api, 160)
    assert (api.get(*A), events(api)[-1]) == (None, "CleanupAbandoned")


async def test_a_cleanup_that_needs_no_spec_works_with_an_invalid_one(autojump_clock, api, monkeypatch):
    monkeypatch.setattr(Notes, "cleanup_spec", {"text": "", "tidy": True})
    api.put(note("a", tidy=True))
    await run(api)
    api.put(note("a", 7))
    api.delete(*A)
    await run(api)
    assert (api.get(*A), api.get(*MAP)) == (None, None)


@pytest.mark.parametrize("change", [{"spec": {"tidy": False}}, {"metadata": {"annotations": {PAUSE: "true"}}}])
async def test_a_cleanup_can_be_called_off_while_no_operator_runs(autojump_clock, api, change):
    api.put(note("a", tidy=True))
    await run(api)
    api.delete(*A)
    api.patch(*A, change)
    await run(api)
    assert api.get(*A) is None
    assert api.get(*MAP) is not None


@pytest.mark.parametrize("annotation", [PAUSE, "strimzi.io/pause-reconciliation"])
async def test_a_paused_resource_is_left_alone(autojump_clock, api, annotation):
    api.put(note("a"))
    api.patch(*A, {"metadata": {"annotations": {annotation: "true"}}})
    async with operating(api, [Notes]):
        await trio.sleep(1)
        assert (reason(api), api.get(*MAP)) == ("ReconciliationPaused", None)
        api.put(note("a"))
        await trio.sleep(1)
    assert reason(api) == "Reconciled"


async def test_a_forbidden_namespace_holds_up_no_other_and_does_not_look_empty(autojump_clock, api):
    api.intercept = lambda request: Response(403, {}) if request.namespace == "closed" else None
    api.put(note("a"))
    api.put(note("a", namespace="unwatched"))
    async with operating(api, [Notes], watched=["closed", "default"]) as context:
        await trio.sleep(1)
        with pytest.raises(NotReady, match="cannot list notes"):
            context.cached(NOTE, "closed")
    assert api.list(CONFIG_MAP) == [api.get(*MAP)]


async def test_only_the_metadata_of_the_operators_own_objects_is_cached(autojump_clock, api):
    api.put(config_map("foreign"))
    api.put(note("a"))
    async with operating(api, [Notes]) as context:
        await trio.sleep(1)
    (cached,) = context.caches[CONFIG_MAP][0].items.values()
    assert set(cached) == {"apiVersion", "kind", "metadata"}


async def test_a_shared_object_is_opened_once(autojump_clock, api):
    opened = []

    @asynccontextmanager
    async def pool(context):
        await trio.sleep(1)
        opened.append(object())
        yield opened[-1]

    async with operating(api, [Notes]) as context, trio.open_nursery() as nursery:
        nursery.start_soon(context.shared, pool)
        shared = await context.shared(pool)
    assert opened == [shared]
