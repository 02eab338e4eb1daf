"""A node with both roles says which role lacks a listener."""

from __future__ import annotations

import pytest

from barnabas.server.node_checks import check_listeners
from barnabas.server.role_settings import parts_of
from barnabas.server.settings import Settings, SettingsError


@pytest.mark.parametrize(("listener", "role"), [("PLAINTEXT", "controller"), ("CONTROLLER", "broker")])
def test_the_role_without_a_listener_is_named(listener: str, role: str) -> None:
    given = ["process.roles=broker,controller", "controller.listener.names=CONTROLLER", f"listeners={listener}://:9092"]
    with pytest.raises(SettingsError, match=f"the {role} role needs one"):
        check_listeners(parts_of(Settings.load(None, overrides=given, environment={}))[role], role)
