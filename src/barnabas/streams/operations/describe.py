"""Finds streams applications by their status topics, and describes them."""

from __future__ import annotations

import time
from collections.abc import Iterable

from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.operations.errors import OperationError
from barnabas.protocol.errors import ErrorCode
from barnabas.streams.errors import StreamsError
from barnabas.streams.operations.overview import Overview, overview_of
from barnabas.streams.status import Deployment, InstanceStatus, possible_applications, read_status


class NoSuchApplication(OperationError):
    """No streams application of this name has started on the cluster since its last reset."""


async def list_applications(admin: Admin) -> list[Overview]:
    """All applications whose status the user may read, by name."""
    return await applications_among(admin, await possible_applications(admin))


async def applications_among(admin: Admin, names: Iterable[str]) -> list[Overview]:
    found = []
    for name in names:
        try:
            found.append(await describe_application(admin, name))
        except NoSuchApplication:
            continue  # a topic such as order-status
        except BrokerError as error:
            if error.code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
    return found


async def describe_application(admin: Admin, name: str) -> Overview:
    """Raises NoSuchApplication and ClientError."""
    return overview_of(name, *await status_of(admin, name), time.time())


async def status_of(admin: Admin, name: str) -> tuple[Deployment, list[InstanceStatus]]:
    """The application's last start, and its instances. Raises NoSuchApplication and ClientError."""
    try:
        status = await read_status(admin.cluster, name)
    except StreamsError as error:
        raise NoSuchApplication(str(error)) from None
    if status is None or status.deployment is None:
        raise NoSuchApplication(f"there is no streams application {name}: it has never started, or it was reset")
    return status.deployment, list(status.instances.values())
