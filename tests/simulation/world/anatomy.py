"""What a running node is made of. Tests alone look so deep, and here alone."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from barnabas.broker.process import BrokerHandle

if TYPE_CHECKING:
    from barnabas.controller.process import ControllerHandle
    from tests.simulation.world.cluster import Node


def _status_of(node: Node) -> Any:
    """A controller's `ControllerStatus`."""
    handle: ControllerHandle | BrokerHandle = node.handle
    if isinstance(handle, BrokerHandle):
        handle = handle.missing.__closure__[1].cell_contents  # type: ignore[attr-defined]
    return handle.status.__self__  # type: ignore[attr-defined]


def quorum_of(node: Node) -> Any:
    """A controller's `Quorum`."""
    return _status_of(node)._quorum


def committed_image_of(node: Node) -> Any:
    """A controller's `MetadataImage` of what is committed."""
    return node.release.image(_status_of(node).image)


def newest_image_of(node: Node) -> Any:
    """The newest `MetadataImage` that any part of the node knows to be committed."""
    images = [committed_image_of(node)] if node.is_controller else []
    if node.is_broker:
        images.append(image_of(node))
    return max(images, key=lambda image: image.offset)


def deciding_image_of(node: Node) -> Any:
    """A controller's newest `MetadataImage`, with what it has decided and is not committed yet."""
    return node.release.image(_status_of(node)._driver.controller.image)


def counts_of(node: Node) -> Any:
    """A controller's `Counts`, since its start."""
    return _status_of(node)._driver.controller.counts


def replicas_of(node: Node) -> Any:
    """A broker's `ReplicaManager`."""
    return parts_of(node).replicas


def copies_of(node: Node) -> list[Any]:
    """The `PartitionLog` that a broker is filling in another log directory, if any."""
    current = parts_of(node).log_dirs.moves.current
    return [current[1]._copy] if current and current[1]._copy is not None else []


def metadata_log_of(node: Node) -> Any:
    """The `PartitionLog` of the metadata."""
    quorum = quorum_of(node) if node.is_controller else parts_of(node).quorum
    return quorum.metadata_log._log


def local_start_of(log: Any) -> int:
    """Where the records on a log's own disk begin. The logs of earlier releases have no others."""
    start: int = getattr(log, "local_start_offset", log.log_start_offset)
    return start


def image_of(node: Node) -> Any:
    """A broker's `MetadataImage`."""
    return node.release.image(parts_of(node).cache.image)


def groups_of(node: Node) -> Any:
    """A broker's `Coordinators` of groups."""
    return parts_of(node).groups


def transactions_of(node: Node) -> Any:
    """A broker's `Coordinators` of transactions."""
    return parts_of(node).transactions.coordinators


def share_coordinators_of(node: Node) -> Any:
    """A broker's `Coordinators` of share partitions."""
    return parts_of(node).share_state.local.coordinators


def parts_of(node: Node) -> Any:
    """A broker's `BrokerParts`."""
    return node.handle.ready.__self__._parts


def balancer_of(node: Node) -> Any:
    """A controller's `Balancer`."""
    return _status_of(node)._driver.controller.balancer


def mirroring_of(node: Node) -> Any:
    """A broker's `Mirroring`."""
    return parts_of(node).mirroring


def _place_of(log, offset):
    """The number of the segment with this offset, and the batch's position. New batches need no index."""
    tail = log.active.tail
    if tail is not None and offset >= tail.offsets[0]:
        return len(log.segments) - 1, tail.end_before(offset)
    place = log._segments.locate(offset)
    return place and (place.number, place.position)


def stored_batches(log: Any, offset: int, end: int | None = None) -> Iterator[Any]:
    """Like `read_batches`, but unchecked, so that the node does not learn of damage from an invariant."""
    if not hasattr(log, "checked_batches"):  # an earlier release
        yield from log.read_batches(offset, end)
    elif log.segments and (place := _place_of(log, offset)) is not None:
        end, (number, position) = log.log_end_offset if end is None else end, place
        for segment in log.segments[number:]:
            for batch in segment.batches(position):
                if batch.base_offset >= end:
                    return
                yield batch
            position = 0
