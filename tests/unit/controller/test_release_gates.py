"""What an earlier release cannot read waits until a finalised level keeps that release out."""

import pytest

from barnabas.metadata import features
from barnabas.metadata.features import FeaturesImage, supported_features
from barnabas.metadata.mirrors import KNOWS_LINKS
from barnabas.metadata.tiered_topics import HAS_BUCKET
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.alter_mirror_link import AlterMirrorLinkRequest
from barnabas.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest
from barnabas.protocol.messages.broker_registration import BrokerRegistrationRequest
from barnabas.protocol.messages.update_features import UpdateFeaturesRequest
from tests.support.nodes.controller_harness import ControllerHarness
from tests.unit.controller.test_tiered_topics import TIERED, alter, create

LATER = ("share.version", "streams.version", "barnabas.version")
ADVICE = "run barnabas features upgrade"


@pytest.fixture
def cluster(monkeypatch):
    for name in LATER:
        monkeypatch.delitem(features.NEW_CLUSTER_LEVELS, name)
    known = [
        BrokerRegistrationRequest.Feature(name=name, min_supported_version=low, max_supported_version=high)
        for name, (low, high) in {**supported_features(), HAS_BUCKET: (0, 1), KNOWS_LINKS: (0, 1)}.items()
    ]
    harness = ControllerHarness()
    harness.start(1, features=known)
    return harness


def link(cluster, name):
    cluster.request(AlterMirrorLinkRequest(link=name, bootstrap_servers="kafka:9092"))


@pytest.mark.parametrize("name", LATER)
def test_tiers_restores_and_links_wait_for_the_upgrade(cluster, name):
    assert ADVICE in create(cluster, TIERED)
    assert ADVICE in create(cluster, TIERED | {"barnabas.restore.source": "a/b"})
    assert create(cluster, {}) is None
    assert ADVICE in alter(cluster, TIERED)
    with pytest.raises(WireError, match=ADVICE):
        link(cluster, "first")
    update = UpdateFeaturesRequest.FeatureUpdateKey(feature=name, max_version_level=1)
    cluster.request(UpdateFeaturesRequest(feature_updates=[update]))
    assert alter(cluster, TIERED) is None
    link(cluster, "first")
    assert cluster.image.features.has_release(features.Release.FOURTH) == (name == "barnabas.version")


def test_full_directories_count_only_after_the_upgrade(cluster):
    def reported():
        broker = cluster.image.cluster.broker(1)
        beat = BrokerHeartbeatRequest(broker_id=1, broker_epoch=broker.epoch, full_log_dirs=list(broker.directories))
        cluster.request(beat)
        return bool(cluster.image.cluster.broker(1).full_directories)

    for level in (1, 2):
        assert not reported()
        update = UpdateFeaturesRequest.FeatureUpdateKey(feature="barnabas.version", max_version_level=level)
        cluster.request(UpdateFeaturesRequest(feature_updates=[update]))
    assert reported()


def test_a_cluster_that_already_has_them_keeps_working(cluster, monkeypatch):
    with monkeypatch.context() as ungated:
        ungated.setattr(FeaturesImage, "has_release", lambda *_: True)
        create(cluster, TIERED)
        link(cluster, "first")
    assert alter(cluster, {"retention.ms": "5"}) is None
    assert create(cluster, TIERED, "second") is None
    link(cluster, "second")
    assert len(cluster.image.mirrors.links) == 2
