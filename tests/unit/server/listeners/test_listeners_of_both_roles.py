"""A node with both roles says which role lacks a listener."""

from __future__ import annotations

import pytest

from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.settings.roles import parts_of
from barnabas.server.startup.node_checks import check_listeners


@pytest.mark.parametrize(("listener", "role"), [("PLAINTEXT", "controller"), ("CONTROLLER", "broker")])
def test_the_role_without_a_listener_is_named(listener: str, role: str) -> None:
    given = ["process.roles=broker,controller", "controller.listener.names=CONTROLLER", f"listeners={listener}://:9092"]
    with pytest.raises(SettingsError, match=f"the {role} role needs one"):
        check_listeners(parts_of(Settings.load(None, overrides=given, environment={}))[role], role)
