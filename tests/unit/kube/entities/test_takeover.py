"""Which first steps of a KafkaTopic would delete records."""

import re

import pytest

from barnabas.kube.topics.takeover import reason_refused
from barnabas.metadata.topic_configs import BrokerConfigs

COMPACT = "cleanup.policy=compact"
TIERED = "remote.storage.enable=true"


def settings(text):
    return dict(pair.split("=") for pair in text.split())


@pytest.mark.parametrize(
    ("before", "after", "in_file", "causes"),
    [
        ("retention.ms=-1", "", "", "retention.ms"),
        ("retention.ms=-1", "", "log.retention.hours=-1", ""),
        ("retention.ms=1000", "", "", ""),
        ("", "retention.ms=1000", "", "retention.ms"),
        ("", "retention.ms=604800000", "", ""),
        ("", "retention.ms=604800000", "log.retention.hours=720", "retention.ms"),
        ("", "retention.bytes=1000000", "", "retention.bytes"),
        ("retention.bytes=-1", "", "log.retention.bytes=1000000", "retention.bytes"),
        ("retention.bytes=1000000", "", "", ""),
        ("retention.ms=-1", "retention.bytes=5", "", "retention.ms retention.bytes"),
        (COMPACT, "", "", "cleanup.policy"),
        (COMPACT, "retention.ms=-1", "", ""),
        (COMPACT, "cleanup.policy=compact,delete", "", "cleanup.policy"),
        (f"{COMPACT} retention.ms=1000", "retention.ms=2000", "", "cleanup.policy"),
        (f"{COMPACT} retention.ms=-1", COMPACT, "", ""),
        ("", COMPACT, "", "cleanup.policy"),
        ("cleanup.policy=compact,delete", "", "", ""),
        ("cleanup.policy=", "", "", "cleanup.policy"),
        (f"{COMPACT} min.compaction.lag.ms=9000", COMPACT, "", "min.compaction.lag.ms"),
        (COMPACT, f"{COMPACT} delete.retention.ms=1", "", "delete.retention.ms"),
        ("min.compaction.lag.ms=9000", "", "", ""),
        (TIERED, "remote.log.delete.on.disable=true", "", "remote.storage.enable"),
        (TIERED, f"{TIERED} local.retention.ms=1000", "", ""),
        ("", f"{TIERED} local.retention.bytes=1000", "", ""),
        ("max.message.bytes=5", "segment.ms=1000", "", ""),
    ],
)
def test_a_takeover_is_refused_if_the_topic_would_keep_less(before, after, in_file, causes):
    reason = reason_refused(settings(before), settings(after), BrokerConfigs({}, {}, settings(in_file)))
    assert re.findall(r"(\S+) goes from", reason or "") == causes.split()
    assert (reason is None) == (not causes)


def test_a_value_that_cannot_be_compared_is_refused():
    assert "retention.ms" in reason_refused({}, {"retention.ms": "long"}, BrokerConfigs({}, {}, {}))
