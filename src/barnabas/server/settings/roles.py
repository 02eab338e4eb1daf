"""Splits the settings of a node with both roles (`process.roles=broker,controller`) into a broker's and a controller's.

Both run in one process with one id and the same directories. Each gets its own listeners (`controller.listener.names`),
and the process serves HTTP for both. All other settings apply to both.
"""

from __future__ import annotations

from typing import Literal

from barnabas.metadata.topic_configs import MIN_INSYNC_REPLICAS
from barnabas.runtime.settings.endpoints import controller_listener_names
from barnabas.runtime.settings.settings import Settings

Role = Literal["broker", "controller"]


def parts_of(settings: Settings) -> dict[Role, Settings]:
    """The settings of each of the two nodes, the controller's first. Empty if the settings are for one role."""
    if {*settings.list("process.roles")} != {"broker", "controller"}:
        return {}
    return {"controller": _controller(settings), "broker": _broker(settings)}


def _controller(settings: Settings) -> Settings:
    return settings.changed(
        {
            "process.roles": "controller",
            "listeners": _listeners(settings, "listeners", of_controller=True),
            "advertised.listeners": _listeners(settings, "advertised.listeners", of_controller=True) or None,
            "http.listener": "none",
        }
    )


def _broker(settings: Settings) -> Settings:
    changes: dict[str, str | None] = {
        "process.roles": "broker",
        "listeners": _listeners(settings, "listeners", of_controller=False),
        "http.listener": "none",
        MIN_INSYNC_REPLICAS: None,  # It applies to the controller.
    }
    if settings.is_set("advertised.listeners"):
        changes["advertised.listeners"] = _listeners(settings, "advertised.listeners", of_controller=False)
    voters = settings.list("controller.quorum.voters")
    if voters and all("@" in voter for voter in voters):
        changes["controller.quorum.voters"] = None  # This node is a voter, but not in its broker role.
        if not settings.list("controller.quorum.bootstrap.servers"):
            changes["controller.quorum.bootstrap.servers"] = ",".join(voter.partition("@")[2] for voter in voters)
    return settings.changed(changes)


def _listeners(settings: Settings, name: str, *, of_controller: bool) -> str:
    controllers = controller_listener_names(settings)
    return ",".join(
        text
        for text in settings.list(name)
        if (text.partition("://")[0].strip().upper() in controllers) == of_controller
    )
