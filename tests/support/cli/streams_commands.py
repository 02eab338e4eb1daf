"""What `barnabas streams` finds in place of a cluster with an application."""

from barnabas.streams.operations.overview import overview_of
from barnabas.streams.operations.reset import Reset
from barnabas.streams.status import Deployment
from tests.support.streams.reports import busy_instance, shop


def stand_in_for_streams(monkeypatch):
    for name, stand_in in {
        "list_applications": _list,
        "describe_application": _describe,
        "plan_reset": _plan_reset,
        "reset": _change,
    }.items():
        monkeypatch.setattr(f"barnabas.cli.streams.command.{name}", stand_in)


async def _list(admin):
    return [await _describe(admin, "shop")]


async def _describe(admin, name):
    description = shop(name)
    instance, deployment = busy_instance(description), Deployment(description=description, guarantee="exactly_once")
    return overview_of(name, deployment, [instance], instance.reported_at + 2)


async def _plan_reset(admin, name):
    return Reset(name, [f"{name}-spent-changelog"], [f"{name}-spent-repartition"], [f"{name}-old-changelog"])


async def _change(admin, what):
    pass
