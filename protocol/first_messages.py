"""The messages of every start. A process that forks nodes prepares their codecs once, for all of them.

Without the compiled module, that saves each node about 50 ms of CPU.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from barnabas.protocol.message import Message
from barnabas.protocol.messages import (
    allocate_producer_ids,
    api_versions,
    begin_quorum_epoch,
    broker_heartbeat,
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
    (broker_heartbeat.BrokerHeartbeatRequest, 2),
    (broker_heartbeat.BrokerHeartbeatResponse, 2),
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
