"""DescribeMirrorLinks (v0): the links with their topics, never with their credentials.

Each broker knows the states from the metadata. Only a partition's leader knows its lag, and only a link's follower
its problems, so a client asks all brokers.
"""

from __future__ import annotations

from typing import Final

import trio

from barnabas.broker.mirroring.following.wiring import follower_of
from barnabas.broker.parts import BrokerParts
from barnabas.metadata.mirror_records import MirrorLinkRecord, MirrorPartitionRecord, MirrorTopicRecord
from barnabas.metadata.topics import PartitionImage
from barnabas.protocol.messages.describe_mirror_links import DescribeMirrorLinksRequest, DescribeMirrorLinksResponse
from barnabas.server.requests.dispatch import Handler, Request

_LONGEST_PROBLEM: Final = 1000
_Response = DescribeMirrorLinksResponse


def make_handler(parts: BrokerParts) -> Handler:
    def handle(request: Request[DescribeMirrorLinksRequest]) -> None:
        image, wanted = parts.image(), request.body.links
        links = image.mirrors.links
        described = [_link(parts, links[name]) for name in sorted(links) if wanted is None or name in wanted]
        request.reply(_Response(cluster_id=parts.cluster_id, metadata_offset=image.offset, links=described))

    return handle


def _link(parts: BrokerParts, link: MirrorLinkRecord) -> DescribeMirrorLinksResponse.Link:
    image = parts.image()
    described = _Response.Link(
        name=link.name,
        bootstrap_servers=link.bootstrap_servers,
        source_cluster_id=link.source_cluster_id,
        topic_patterns=list(link.topics),
        excluded_topics=list(link.excluded_topics),
        groups=list(link.groups),
        acls=link.acls,
        schemas=link.schemas,
        paused=link.paused,
        throttle=link.throttle,
        replication_factor=link.replication_factor,
        sync_interval_ms=link.sync_interval_ms,
        is_closing=link.is_closing,
        follower_id=follower_of(link, image),
        topics=[_topic(parts, mirrored) for mirrored in image.mirrors.topics_of(link.name)],
    )
    follower = parts.followers.running.get(link.name)
    if follower is not None:
        described.problems = list(follower.problems)
        described.knows_readers, described.left_behind = follower.left_behind is not None, follower.left_behind or []
        if follower.synced_at is not None:
            described.ms_since_sync = _ms(trio.current_time() - follower.synced_at)
    return described


def _topic(parts: BrokerParts, mirrored: MirrorTopicRecord) -> DescribeMirrorLinksResponse.Topic:
    image = parts.image()
    topic = image.topics.by_id[mirrored.topic_id]
    return _Response.Topic(
        name=topic.name,
        topic_id=topic.id,
        source_topic_id=mirrored.source_topic_id,
        state=mirrored.state,
        partitions=[_partition(parts, each, image.mirrors.partition(*each.key)) for each in topic],
    )


def _partition(
    parts: BrokerParts, partition: PartitionImage, state: MirrorPartitionRecord
) -> DescribeMirrorLinksResponse.Partition:
    copied = [epoch for epoch, start in state.source_epochs if state.end_offset < 0 or start < state.end_offset]
    described = _Response.Partition(
        partition_index=state.partition_id,
        leader_id=partition.leader,
        stop_reason=state.stop_reason,
        stop_offset=state.stop_offset,
        stop_detail=state.stop_detail,
        end_offset=state.end_offset,
        last_source_epoch=copied[-1] if copied else -1,
        was_compacted=state.was_compacted or not parts.image().mirrors.topics[state.topic_id].notes_gaps,
    )
    progress = parts.mirroring.progress(state.topic_id, state.partition_id)
    if progress is not None:
        described.has_progress = True
        described.source_end_offset, described.copied_offset = progress.source_end_offset, progress.copied_offset
        described.open_transactions, described.problem = progress.open_transactions, progress.problem[:_LONGEST_PROBLEM]
        if progress.source_end_offset >= 0:
            described.start_offset, described.source_start_offset = progress.start_offset, progress.source_start_offset
            described.lag_records, described.lag_ms = progress.lag_records, _ms(progress.lag_seconds)
            described.ms_since_contact = _ms(progress.seconds_since_contact)
    return described


def _ms(seconds: float) -> int:
    return round(seconds * 1000)
