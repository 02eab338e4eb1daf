"""The reference says that a setting takes effect exactly if nodes read it."""

from __future__ import annotations

import re

import pytest
from docgen import ROOT, without_effect
from msgspec.structs import fields

from barnabas.metadata.group_configs import group_configs
from barnabas.metadata.share_settings import ShareSettings
from barnabas.metadata.topic_configs import topic_configs
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.settings import Settings
from barnabas.server.settings.remote_storage import PREFIX
from barnabas.storage.bucket.location import OPTION_NAMES
from barnabas.storage.config import LogConfig
from barnabas.testing import embedded

pytestmark = pytest.mark.cluster

IGNORED = {name for name in node_definitions() if without_effect.of_node(name)}


@pytest.fixture(scope="module")
def read_at_start():
    names, value = set(), Settings.value

    def recording(self, name):
        names.add(name)
        return value(self, name)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Settings, "value", recording)
        with embedded(tiered=True):
            return names


def test_nodes_do_not_read_settings_without_effect(read_at_start):
    assert IGNORED & read_at_start == set()


def test_nodes_read_all_other_settings(read_at_start):
    """Some are read only for a login, for TLS or with the first request. The source must then name them."""
    files = [
        path
        for folder in ("broker", "controller", "src/barnabas/server", "src/barnabas/runtime", "client/tls")
        for path in (ROOT / folder).rglob("*.py")
    ]
    files.append(ROOT / "src/barnabas/local/cores/plan.py")
    named = {name for path in files for name in re.findall(r'"([a-z0-9.]+)"', path.read_text(encoding="utf-8"))}
    put_together = {f"sasl.oauthbearer.allow.unverified.{what}" for what in ("audience", "issuer")}
    put_together |= {PREFIX + name for name in OPTION_NAMES}
    assert node_definitions().keys() - IGNORED - read_at_start - named - _read_for_share_groups() == put_together


def _read_for_share_groups():
    """The defaults for a group that sets nothing, and the bounds for one that sets all numbers."""
    names = set()
    lookup = ShareSettings(lambda name: names.add(name) or 1, 1)
    for own in ({}, {name: "1" for name in group_configs() if name.endswith((".ms", ".limit", ".locks"))}):
        lookup._resolve(own, {})
    return names


def test_the_topic_settings_that_take_effect():
    of_logs = {field.name.replace("_", ".") for field in fields(LogConfig)}
    others = {f"{side}.replication.throttled.replicas" for side in ("leader", "follower")}
    others |= {"unclean.leader.election.enable", "errors.deadletterqueue.group.enable", "barnabas.restore.leader.epoch"}
    assert {name for name in topic_configs() if not without_effect.of_topic(name)} == of_logs | others
