"""Tells the controller which log directories hold this broker's replicas: the shell of `assignments`."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Final

import trio

from barnabas.broker.channels.controller_channel import ControllerChannel, ControllerUnavailable
from barnabas.broker.log_dirs.assignments import (
    Assignments,
    DirectoryAssignments,
    assignment_request,
    errors_by_partition,
)
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import DIRECTORY_LOST
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.assign_replicas_to_dirs import AssignReplicasToDirsResponse
from barnabas.protocol.types import TopicIdPartition
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_VERSION: Final = 0


class AssignmentSender:
    def __init__(
        self,
        controller: ControllerChannel,
        broker_id: int,
        broker_epoch: Callable[[], int],
        image: Callable[[], MetadataImage],
    ) -> None:
        self.core: Final = DirectoryAssignments(broker_id)
        self._controller = controller
        self._broker_id = broker_id
        self._broker_epoch = broker_epoch
        self._image = image
        self._wake = trio.Event()
        self._all_told = trio.Event()
        """Set, and replaced, each time that the controller has accepted all assignments."""

    def assign(self, partition: TopicIdPartition, directory_id: bytes) -> None:
        """This broker's replica is in this directory, and the metadata names another one."""
        self.core.assign(partition, directory_id)
        self._wake.set()

    async def report(self, partitions: Collection[TopicIdPartition], directory_id: bytes = DIRECTORY_LOST) -> None:
        """Report that the logs of these replicas are gone, or cannot be used. Returns when the controller no longer
        counts on them, however long that takes. New logs may only be created after that.
        """
        for partition in partitions:
            self.assign(partition, directory_id)
        while partitions and self.core:
            await self._all_told.wait()

    async def run(self) -> None:
        """Send the assignments, for ever."""
        while True:
            await self._wake.wait()
            await trio.sleep(self.core.pause)
            if assignments := self.core.take(self._image()):
                await self._send(assignments)
            if not self.core:
                self._wake = trio.Event()
                self._all_told.set()
                self._all_told = trio.Event()

    async def _send(self, assignments: Assignments) -> None:
        core = self.core
        request = assignment_request(self._broker_id, self._broker_epoch(), assignments)
        try:
            response = await self._controller.send(request, _VERSION)
        except ControllerUnavailable as error:
            log.warning(
                "cannot tell the controller which log directories hold replicas; trying again",
                replicas=len(assignments),
                reason=str(error),
            )
            core.handle_failure()
            return
        assert isinstance(response, AssignReplicasToDirsResponse)
        if response.error_code:
            error_name = ErrorCode.of(response.error_code).name
            log.warning("log directories of replicas were refused", replicas=len(assignments), error=error_name)
            core.handle_failure()
            return
        errors = errors_by_partition(response)
        for (topic_id, index), _ in core.handle_response(errors).items():
            error_code = errors.get((topic_id, index), ErrorCode.UNKNOWN_SERVER_ERROR)
            log.info("log directory of a replica refused", topic=topic_id.hex(), partition=index, error=error_code.name)
