"""Writes `messages/first_codecs.py`: `python -m barnabas.protocol.precompile`.

Python compiles that module when it is installed. A starting process then need not compile the codecs of its first
messages. That would take a tenth of the time until a node has its first record.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from barnabas.protocol import broker_load
from barnabas.protocol.decoder import write_decoder
from barnabas.protocol.encoder import write_encoder
from barnabas.protocol.message import Message, Struct
from barnabas.protocol.messages import (
    allocate_producer_ids,
    api_versions,
    begin_quorum_epoch,
    broker_registration,
    create_topics,
    default_principal_data,
    envelope,
    fetch,
    init_producer_id,
    kraft_version_record,
    leader_change_message,
    metadata,
    produce,
    snapshot_footer_record,
    snapshot_header_record,
    vote,
    voters_record,
)

FIRST_MESSAGES: Final[Sequence[tuple[type[Message], int]]] = (
    (allocate_producer_ids.AllocateProducerIdsRequest, 0),
    (allocate_producer_ids.AllocateProducerIdsResponse, 0),
    (api_versions.ApiVersionsRequest, 3),
    (api_versions.ApiVersionsResponse, 3),
    (api_versions.ApiVersionsRequest, 5),
    (api_versions.ApiVersionsResponse, 5),
    (begin_quorum_epoch.BeginQuorumEpochRequest, 1),
    (begin_quorum_epoch.BeginQuorumEpochResponse, 1),
    (broker_load.Heartbeat, 2),
    (broker_load.HeartbeatAnswer, 2),
    (broker_registration.BrokerRegistrationRequest, 4),
    (broker_registration.BrokerRegistrationResponse, 4),
    (create_topics.CreateTopicsRequest, 7),
    (create_topics.CreateTopicsResponse, 7),
    (default_principal_data.DefaultPrincipalData, 0),
    (envelope.EnvelopeRequest, 0),
    (envelope.EnvelopeResponse, 0),
    (fetch.FetchRequest, 18),
    (fetch.FetchResponse, 18),
    (init_producer_id.InitProducerIdRequest, 5),
    (init_producer_id.InitProducerIdResponse, 5),
    (kraft_version_record.KRaftVersionRecord, 0),
    (leader_change_message.LeaderChangeMessage, 0),
    (metadata.MetadataRequest, 13),
    (metadata.MetadataResponse, 13),
    (produce.ProduceRequest, 10),
    (produce.ProduceResponse, 10),
    (produce.ProduceRequest, 13),
    (produce.ProduceResponse, 13),
    (snapshot_footer_record.SnapshotFooterRecord, 0),
    (snapshot_header_record.SnapshotHeaderRecord, 0),
    (vote.VoteRequest, 2),
    (vote.VoteResponse, 2),
    (voters_record.VotersRecord, 0),
)
"""The messages that nodes and clients exchange until the first record is acknowledged.

The versions are the ones that our own client and librdkafka negotiate.
"""
HEAD: Final = '''"""The codecs that every start needs. Written by barnabas.protocol.precompile: do not edit."""

# mypy: ignore-errors

FIRST_CODECS = {}
"""By title: the code, and the names of the structs that it makes; the message itself has none."""
'''


def module_text() -> str:
    """The text of `first_codecs.py`."""
    return "\n\n".join([HEAD, *_functions()]) + "\n"


def _functions() -> Iterator[str]:
    for message, version in FIRST_MESSAGES:
        for write in (write_decoder, write_encoder):
            source = write(message, version)
            structs = {
                name: "" if value is message else value.__name__
                for name, value in source.names.items()
                if isinstance(value, type) and issubclass(value, Struct)
            }
            yield f"{source.text}\n\n\nFIRST_CODECS[{source.title!r}] = run.__code__, {structs}"


def main() -> None:
    """Rewrite the module."""
    (Path(__file__).parent / "messages" / "first_codecs.py").write_text(module_text(), "utf-8")


if __name__ == "__main__":
    main()
