"""`kafka-leader-election` and `kafka-delete-records`, which read their partitions from a JSON file."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from barnabas.cli.arguments.confirmation import warn
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.kafka_tools.connection import access_of
from barnabas.cli.kafka_tools.options import Options
from barnabas.client.admin import Admin
from barnabas.client.errors import raise_first, successes
from barnabas.operations.losses import election_skips, leaderless
from barnabas.operations.wording import partitions_text
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition


def leader_election(arguments: Sequence[str]) -> None:
    """`kafka-leader-election`."""
    options = Options("kafka-leader-election", "Elect new leaders for partitions.")
    options.connecting(config=["--admin.config"])
    options.add_argument("--election-type", type=str.lower, choices=("preferred", "unclean"), required=True)
    which = options.add_mutually_exclusive_group(required=True)
    which.add_argument("--all-topic-partitions", action="store_true")
    which.add_argument("--path-to-json-file", type=Path, metavar="FILE")
    which.add_argument("--topic", metavar="TOPIC")
    options.numbers("--partition")
    found = options.read(arguments)
    if (found.topic is None) != (found.partition is None):
        options.error("--topic and --partition need each other")
    partitions: list[TopicPartition] | None = None if found.topic is None else [(found.topic, found.partition)]
    if found.path_to_json_file is not None:
        partitions = list(_read(found.path_to_json_file))
    is_unclean = found.election_type == "unclean"
    if is_unclean:
        warn(with_admin(access_of(found), lambda admin: _unclean_losses(admin, partitions)))
    outcomes = with_admin(access_of(found), lambda admin: admin.elect_leaders(partitions, unclean=is_unclean))
    elected = [tp for tp, error in outcomes.items() if error is None]
    kept = [tp for tp, error in outcomes.items() if error and error.code == ErrorCode.ELECTION_NOT_NEEDED]
    if elected:
        print(
            f"Successfully completed leader election ({found.election_type.upper()}) for partitions {_names(elected)}"
        )
    if kept:
        print(f"Valid replica already elected for partitions {_names(kept)}")
    raise_first(error for tp, error in outcomes.items() if tp not in kept)


async def _unclean_losses(admin: Admin, partitions: Sequence[TopicPartition] | None) -> list[str]:
    wanted: dict[str, list[int]] = {each.name: [] for each in await admin.list_topics()} if partitions is None else {}
    for topic, index in partitions or ():
        wanted.setdefault(topic, []).append(index)
    if not (offline := list(await leaderless(admin, wanted))):
        return []
    return [
        f"records that the new leaders lack are lost, in {partitions_text(offline)}",
        *await election_skips(admin, wanted),
    ]


def delete_records(arguments: Sequence[str]) -> None:
    """`kafka-delete-records`. An offset of -1 means all records."""
    options = Options("kafka-delete-records", "Delete the records of partitions up to an offset.")
    options.connecting()
    options.add_argument("--offset-json-file", type=Path, required=True, metavar="FILE")
    found = options.read(arguments)
    offsets = {tp: entry["offset"] for tp, entry in _read(found.offset_json_file, "offset").items()}
    print("Executing records delete operation")
    outcomes = with_admin(access_of(found), lambda admin: admin.delete_records(offsets))
    print("Records delete operation completed:")
    for tp, outcome in outcomes.items():
        print(f"partition: {_names([tp])}\t{'low_watermark' if isinstance(outcome, int) else 'error'}: {outcome}")
    successes(outcomes)


def _names(partitions: Sequence[TopicPartition]) -> str:
    return ", ".join(f"{topic}-{number}" for topic, number in partitions)


def _read(path: Path, *numbers: str) -> dict[TopicPartition, Any]:
    """The entries of `partitions`. Each has a topic, a partition, and these further numbers."""
    try:
        content = json.loads(path.read_text("utf-8-sig"))
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}") from None
    except UnicodeDecodeError:
        raise UsageError(f"{path} is not UTF-8 text; save it as UTF-8") from None
    except ValueError as error:
        raise UsageError(f"{path} is not JSON: {error}") from None
    fields = {"topic": str, **dict.fromkeys(("partition", *numbers), int)}
    entries = content.get("partitions") if isinstance(content, dict) else None
    if not (isinstance(entries, list) and entries) or not all(
        isinstance(entry, dict) and type(entry.get(name)) is kind for entry in entries for name, kind in fields.items()
    ):
        raise UsageError(f'{path} needs a list "partitions" whose entries have {", ".join(fields)}')
    found = {(entry["topic"], entry["partition"]): entry for entry in entries}
    if len(found) < len(entries):
        raise UsageError(f"{path} names a partition twice")
    return found
