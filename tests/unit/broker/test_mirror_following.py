"""What a link's follower copies."""

import pytest

from barnabas.broker.mirroring.following.decisions import (
    Seen,
    acls_to_copy,
    offset_to_commit,
    refusal_of,
    setting_changes,
)
from barnabas.client.admin_types import ConfigValue
from barnabas.client.errors import ConfigurationError
from barnabas.client.properties.portable import from_portable
from barnabas.metadata.topic_configs import topic_configs
from barnabas.protocol.acls import Acl, AclOperation, AclPattern, AclResource
from barnabas.server.mirror_selection import Selection


@pytest.mark.parametrize(
    ("source", "here", "seen", "wanted"),
    [
        pytest.param(5, None, None, 5, id="new"),
        pytest.param(50, 5, None, 10, id="never ahead of the copy"),
        pytest.param(5, 5, None, None, id="the same"),
        pytest.param(3, 5, Seen(5, 5), 3, id="a reset at the source follows"),
        pytest.param(3, 5, None, None, id="the group may have moved here"),
        pytest.param(3, 7, Seen(5, 7), None, id="the group has moved here"),
        pytest.param(9, 7, Seen(5, 6), None, id="a consumer without a membership commits here"),
        pytest.param(9, 7, Seen(5, 7), 9, id="another follower has committed"),
        pytest.param(5, 2, Seen(5, 2), None, id="a reset here stays"),
        pytest.param(3, 20, None, 3, id="the copy was cut"),
    ],
)
def test_offsets_of_a_copy_that_ends_at_10(source, here, seen, wanted):
    assert offset_to_commit(source, here, 10, seen) == wanted


def test_settings_of_the_data_follow_and_those_of_the_cluster_stay():
    source = [
        ConfigValue(name, value, where, False, False)
        for name, value, where in (
            ("retention.ms", "604800000", "default"),
            ("max.message.bytes", "9000000", "static"),
            ("segment.bytes", "5000000", "static"),
            ("min.insync.replicas", "3", "topic"),
            ("message.format.version", "2.8", "topic"),
            ("delete.retention.ms", "5", "topic"),
        )
    ]
    here = {"delete.retention.ms": "5", "segment.ms": "7", "remote.storage.enable": "true"}
    assert setting_changes(source, here) == {
        "retention.ms": "604800000",
        "max.message.bytes": "9000000",
        "segment.ms": None,
    }


def test_a_value_that_only_older_brokers_allow_is_left_out():
    assert "segment.bytes" in refusal_of(ConfigValue("segment.bytes", "1024", "topic", False, False))
    assert refusal_of(ConfigValue("segment.bytes", "1048576", "topic", False, False)) is None


def test_tools_topics_need_a_pattern_of_their_own():
    names = ["a", "ab", "_schemas", "_tool", "__consumer_offsets"]
    assert [*filter(Selection([".*"], ["ab"]).has_topic, names)] == ["a"]
    assert [*filter(Selection(["_.*", "a"]).has_topic, names)] == ["a", "_schemas", "_tool"]
    assert [*filter(Selection([], schemas=True).has_topic, names)] == ["_schemas"]


def test_acls_are_copied_if_they_cover_the_links_names():
    def acl(resource, name, pattern=AclPattern.LITERAL):
        return Acl(resource, name, "User:a", AclOperation.READ, pattern=pattern)

    copied = [
        acl(AclResource.TOPIC, "ord", AclPattern.PREFIXED),
        acl(AclResource.TOPIC, "*"),
        acl(AclResource.GROUP, "g"),
    ]
    others = [acl(AclResource.TOPIC, "ord"), acl(AclResource.GROUP, "h"), acl(AclResource.CLUSTER, "kafka-cluster")]
    assert acls_to_copy(copied + others, {"orders"}, Selection([], groups=["g"])) == copied


@pytest.mark.parametrize(
    "setting",
    [
        ("ssl_certfile", '"broker.pem"'),
        ("sasl_oauthbearer_token_endpoint_url", '"file:token"'),
        ("sasl_password", "5"),
        ("ssl_context", '"x"'),
        ("sasl_username", "["),
    ],
)
def test_a_link_names_no_file_of_a_broker_and_no_nonsense(setting):
    with pytest.raises(ConfigurationError, match=setting[0]):
        from_portable([setting])


@pytest.mark.parametrize(
    ("name", "theirs", "ours"),
    [
        ("delete.retention.ms", "-1", str(2**63 - 1)),
        ("segment.ms", "-1", str(2**63 - 1)),
        ("cleanup.policy", "none", ""),
    ],
)
def test_redpandas_values_get_a_form_that_is_valid_here(name, theirs, ours):
    setting = ConfigValue(name, theirs, "topic", False, False)
    assert (refusal_of(setting), setting_changes([setting], {})) == (None, {name: ours})
    topic_configs()[name].parse(ours)
