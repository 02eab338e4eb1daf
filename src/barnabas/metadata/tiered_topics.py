"""The rules for the settings of tiered topics (KIP-405, KIP-950), with the error texts of Apache Kafka.

A broker that has a bucket says so when it registers (`HAS_BUCKET`), so controllers need no setting of their own. A
topic can be tiered only while every registered broker has a bucket, and a broker without one cannot register while a
topic is tiered. Such a broker would serve only the local tail, and delete records that are not uploaded yet.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from barnabas.metadata.image import MetadataImage
from barnabas.metadata.restored_topics import check_restore_settings
from barnabas.metadata.topic_configs import BrokerConfigs, effective_value, topic_configs
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.protocol.errors import ErrorCode, WireError

HAS_BUCKET: Final = "barnabas.tiered.storage"
"""A name among the features of a broker's registration. The cluster never gives it a level."""
REMOTE_STORAGE_ENABLE: Final = "remote.storage.enable"

_UNITS: Final = ("bytes", "ms")
_UNLIMITED: Final = -1
_AS_TOTAL: Final = -2
_DISABLED: Final = (
    "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
)
_COMPACTED: Final = (
    "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list."
)
_KEEPS_DATA: Final = (
    "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and "
    "turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable "
    "remote storage and delete all remote data, please set "
    "`remote.storage.enable=false,remote.log.delete.on.disable=true`."
)


def is_tiered(values: Mapping[str, str]) -> bool:
    """Whether a topic with these settings of its own is tiered."""
    text = values.get(REMOTE_STORAGE_ENABLE)
    return text is not None and topic_configs()[REMOTE_STORAGE_ENABLE].parse(text) is True


def tiered_topics(image: MetadataImage) -> Iterator[str]:
    """The names of the tiered topics."""
    return (topic.name for topic in image.topics if is_tiered(image.configs.of_topic(topic.name)))


def check_tiering(image: MetadataImage, topic: str, values: Mapping[str, str], brokers: BrokerConfigs) -> None:
    """Raises `WireError` INVALID_CONFIG if the topic may not get these settings, each of which is legal by itself."""
    if is_tiered(values):
        _check_buckets(image)
        check_tiered_values(values, brokers)
        if topic in INTERNAL_TOPICS:
            raise _invalid(f"The internal topic {topic} cannot be configured with remote log storage.")
    elif is_tiered(image.configs.of_topic(topic)) and not effective_value(
        "remote.log.delete.on.disable", values, brokers
    ):
        raise _invalid(_KEEPS_DATA)
    check_restore_settings(values, is_tiered=is_tiered(values))


def check_tiered_values(values: Mapping[str, str], brokers: BrokerConfigs) -> None:
    """Raises `WireError` INVALID_CONFIG if a tiered topic's settings and the brokers' defaults do not fit together."""
    if effective_value("cleanup.policy", values, brokers) not in ([], ["delete"]):
        raise _invalid(_COMPACTED)
    check_local_retention(values, brokers)
    for unit in _UNITS:
        total, local = _retention(unit, values, brokers)
        kept, lag = total if local == _AS_TOTAL else local, _number(f"remote.copy.lag.{unit}", values, brokers)
        if 0 <= kept < lag:
            reason = f"Value must not exceed local.retention.{unit} (effective value: {kept})"
            raise _invalid(f"Invalid value {lag} for configuration remote.copy.lag.{unit}: {reason}")
    for unit in _UNITS if effective_value("remote.log.copy.disable", values, brokers) else ():
        total, local = _retention(unit, values, brokers)
        if local not in (_AS_TOTAL, total):
            raise _invalid(
                f"When `remote.log.copy.disable` is set to true, the `local.retention.{unit}` and `retention.{unit}` "
                "must be set to the identical value because there will be no more logs copied to the remote storage."
            )


def check_local_retention(values: Mapping[str, str], brokers: BrokerConfigs) -> None:
    """Raises `WireError` INVALID_CONFIG if the disks are to keep more than both tiers together."""
    for unit in _UNITS:
        total, local = _retention(unit, values, brokers)
        if total < 0 or local == _AS_TOTAL:
            continue
        if local == _UNLIMITED:
            reason = f"Value must not be -1 as retention.{unit} value is set as {total}."
        elif local > total:
            reason = f"Value must not be more than retention.{unit} property value: {total}"
        else:
            continue
        raise _invalid(f"Invalid value {local} for configuration local.retention.{unit}: {reason}")


def _check_buckets(image: MetadataImage) -> None:
    brokers = image.cluster.brokers
    without = sorted(broker.id for broker in brokers.values() if HAS_BUCKET not in broker.features)
    if len(without) == len(brokers):
        raise _invalid(_DISABLED)
    if without:
        raise _invalid(f"{_DISABLED} Broker {without[0]} has registered without barnabas.remote.storage.url.")


def _retention(unit: str, values: Mapping[str, str], brokers: BrokerConfigs) -> tuple[int, int]:
    return _number(f"retention.{unit}", values, brokers), _number(f"local.retention.{unit}", values, brokers)


def _number(name: str, values: Mapping[str, str], brokers: BrokerConfigs) -> int:
    value = effective_value(name, values, brokers)
    assert isinstance(value, int)
    return value


def _invalid(text: str) -> WireError:
    return WireError(ErrorCode.INVALID_CONFIG, text)
