"""The active controller brings a cluster that never ran `features upgrade` to the previous release's levels."""

import pytest

from barnabas.metadata.features import NEW_CLUSTER_LEVELS, supported_features
from barnabas.metadata.records import FeatureLevelRecord, FeatureRange, RegisterBrokerRecord, encode_record
from barnabas.metadata.tiered_topics import HAS_BUCKET
from barnabas.metadata.uploads import UNKNOWN_UPLOADS
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.broker_registration import BrokerRegistrationRequest
from barnabas.protocol.messages.controller_registration import ControllerRegistrationRequest
from barnabas.protocol.messages.unregister_broker import UnregisterBrokerRequest
from barnabas.protocol.messages.unregister_controller import UnregisterControllerRequest
from tests.support.nodes.controller_harness import ControllerHarness
from tests.unit.controller.test_tiered_topics import TIERED, create

OF_THE_FIRST = {"metadata.version": 30, "share.version": 0, "streams.version": 0, "barnabas.version": 0}
OF_THE_FIFTH = {"barnabas.version": 1}
TODAY = supported_features() | {HAS_BUCKET: (0, 1)}
FIFTH = TODAY | {"barnabas.version": (0, 1)}


def offered(ranges, kind=BrokerRegistrationRequest.Feature):
    return [
        kind(name=name, min_supported_version=low, max_supported_version=top) for name, (low, top) in ranges.items()
    ]


@pytest.fixture
def cluster():
    harness = ControllerHarness()
    harness.start(1, 2, features=offered(TODAY))
    return harness


def inherit(cluster, levels, *records):
    """A controller takes over a log that ends with these levels and records."""
    records = [*(FeatureLevelRecord(name=name, feature_level=level) for name, level in levels.items()), *records]
    cluster.log.records += map(encode_record, records)
    cluster.fail_over()


def levels_of(cluster):
    cluster.advance(0)
    return dict(cluster.image.features.levels)


@pytest.mark.parametrize("levels", [OF_THE_FIRST, OF_THE_FIFTH])
def test_the_levels_rise_when_the_controller_becomes_active(cluster, levels):
    inherit(cluster, levels)
    assert levels_of(cluster) == NEW_CLUSTER_LEVELS


@pytest.mark.parametrize("is_upgraded", [True, False])
def test_they_wait_until_an_older_broker_is_upgraded_or_unregistered(cluster, is_upgraded):
    features = tuple(
        FeatureRange(name=name, min_supported=low, max_supported=top) for name, (low, top) in FIFTH.items()
    )
    older = RegisterBrokerRecord(broker_id=3, broker_epoch=9, incarnation_id=bytes(16), features=features, fenced=True)
    inherit(cluster, OF_THE_FIFTH, older)
    assert levels_of(cluster)["barnabas.version"] == 1
    with pytest.raises(WireError, match="does not support finalized version 2 of barnabas"):
        cluster.register(3, features=offered(FIFTH))
    if is_upgraded:
        cluster.register(3, features=offered(TODAY))
    else:
        cluster.request(UnregisterBrokerRequest(broker_id=3))
    assert levels_of(cluster) == NEW_CLUSTER_LEVELS


@pytest.mark.parametrize("is_upgraded", [True, False])
def test_they_wait_for_an_older_controller_too(cluster, is_upgraded):
    new = ControllerRegistrationRequest
    cluster.request(new(controller_id=7, features=offered(FIFTH, new.Feature)))
    inherit(cluster, OF_THE_FIFTH)
    assert levels_of(cluster)["barnabas.version"] == 1
    upgraded = new(controller_id=7, features=offered(TODAY, new.Feature))
    cluster.request(upgraded if is_upgraded else UnregisterControllerRequest(controller_id=7))
    assert levels_of(cluster) == NEW_CLUSTER_LEVELS


@pytest.mark.parametrize(("levels", "is_unknown"), [(OF_THE_FIRST, True), (OF_THE_FIFTH, False)])
def test_uploads_that_nobody_has_recorded_are_marked_as_unknown(cluster, levels, is_unknown):
    assert create(cluster, TIERED) is None
    cluster.produce("t")
    inherit(cluster, levels)
    assert levels_of(cluster) == NEW_CLUSTER_LEVELS
    [topic] = cluster.image.topics
    assert (topic.partitions[0].uploaded == UNKNOWN_UPLOADS) == is_unknown
