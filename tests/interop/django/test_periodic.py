"""Each time of a periodic task is enqueued once, however many workers run."""

import json
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from tests.support.django_shop.running import NEEDS_DJANGO_6, running_shop
from tests.support.waiting import eventually

pytestmark = [pytest.mark.cluster, NEEDS_DJANGO_6]
ECHO = "tests.support.django_shop.tasks.echo"
BERLIN = ZoneInfo("Europe/Berlin")


class Workers:
    """The periodic parts of three workers, with a clock that the test sets."""

    def __init__(self, shop):
        from django.core.management import call_command
        from django.tasks import default_task_backend

        from barnabas.django.periodic import Periodic

        call_command("create_task_queues")
        self._shop = shop
        self._parts = [Periodic(default_task_backend, ["tasks.default"]) for _ in range(3)]

    def at(self, now):
        """Returns the names that were enqueued."""
        from barnabas.django.database import own_connection

        def look(part):
            part.enqueue_due(now)
            own_connection().close()

        before = set(self._shop.sql("SELECT job FROM barnabas_storedresult"))
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(look, self._parts))
        new = set(self._shop.sql("SELECT job FROM barnabas_storedresult")) - before
        return [json.loads(job)["args"][0] for (job,) in new]


def in_berlin(cron, name):
    return {"task": ECHO, "cron": cron, "zone": "Europe/Berlin", "args": [name]}


@pytest.mark.parametrize(
    ("day", "nightly", "hourly"),
    [
        ((2027, 3, 28), "03:00 CEST", ["01:30 CET", "03:30 CEST", "04:30 CEST", "05:30 CEST"]),
        ((2027, 10, 31), "02:30 CEST", ["02:30 CEST", "02:30 CET", "03:30 CET", "04:30 CET"]),
    ],
)
def test_daylight_saving_skips_and_repeats_no_time(barnabas, postgres, day, nightly, hourly):
    periodic = {"nightly": in_berlin("30 2 * * *", "nightly"), "hourly": in_berlin("30 * * * *", "hourly")}
    with running_shop(barnabas.bootstrap, postgres, periodic=periodic) as shop:
        workers, start, times = Workers(shop), int(datetime(*day, tzinfo=UTC).timestamp()), {}
        for now in range(start, start + 4 * 3600, 600):
            for name in workers.at(now):
                times.setdefault(name, []).append(f"{datetime.fromtimestamp(now, BERLIN):%H:%M %Z}")
        assert times == {"nightly": [nightly], "hourly": hourly}
        assert len(barnabas.records("tasks.default")) == 5
        shop.start_worker()
        eventually(lambda: shop.notes("'nightly'") and len(shop.notes("'hourly'")) >= 4)


def test_an_outage_in_the_repeated_hour_runs_the_missed_time_once(barnabas, postgres):
    with running_shop(barnabas.bootstrap, postgres, periodic={"nightly": in_berlin("30 2 * * *", "it")}) as shop:
        workers, back = Workers(shop), datetime(2027, 10, 31, 2, 10, fold=1, tzinfo=BERLIN).timestamp()
        assert [workers.at(now) for now in (back - 5 * 86_400, back, back + 1, back + 3600)] == [[], ["it"], [], []]


def test_a_worker_that_dies_after_sending_makes_no_second_task(barnabas, postgres):
    with running_shop(barnabas.bootstrap, postgres, periodic={"a": {"task": ECHO, "every": 60, "args": ["a"]}}) as shop:
        workers = Workers(shop)
        assert [workers.at(0), workers.at(60)] == [[], ["a"]]
        shop.sql("UPDATE barnabas_storedschedule SET due = 60, locked_until = now()")
        assert Workers(shop).at(61) == []
        assert shop.sql("SELECT due FROM barnabas_storedschedule") == [(120,)]


def test_real_workers_enqueue_each_time_once(barnabas, postgres):
    with running_shop(barnabas.bootstrap, postgres, periodic={"a": {"task": ECHO, "every": 1, "args": ["a"]}}) as shop:
        Workers(shop)
        shop.start_worker("--processes", "2")
        eventually(lambda: len(shop.notes("'a'")) >= 4)
        assert shop.stop_workers() == [0]
        ids = [job["id"] for job in barnabas.values("tasks.default", value=json.loads)]
        assert len(set(ids)) == len(ids) >= len(shop.notes("'a'"))
