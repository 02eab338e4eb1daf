"""DescribeCluster, API key 60. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeClusterRequest(RequestMessage, kw_only=True):
    """DescribeClusterRequest: versions 0 to 2, flexible from 0."""

    include_cluster_authorized_operations: bool = False
    endpoint_type: int = 1
    include_fenced_brokers: bool = False
    include_host_ids: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("include_cluster_authorized_operations", "bool", (0, 32767), None, None, -1, False, False, True),
        ("endpoint_type", "int8", (1, 32767), None, None, -1, 1, False, True),
        ("include_fenced_brokers", "bool", (2, 32767), None, None, -1, False, False, True),
        ("include_host_ids", "bool", (0, 32767), None, (0, 32767), 10000, False, True, True),
    )
    NAME: ClassVar[str] = "DescribeClusterRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_CLUSTER


class DescribeClusterResponse(ResponseMessage, kw_only=True):
    """DescribeClusterResponse: versions 0 to 2, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    endpoint_type: int = 1
    cluster_id: str = ""
    controller_id: int = -1
    brokers: list[DescribeClusterResponse.DescribeClusterBroker] = []
    cluster_authorized_operations: int = -2147483648

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("endpoint_type", "int8", (1, 32767), None, None, -1, 1, False, True),
        ("cluster_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("controller_id", "int32", (0, 32767), None, None, -1, -1, False, True),
        ("brokers", "[]DescribeClusterBroker", (0, 32767), None, None, -1, (), False, True),
        ("cluster_authorized_operations", "int32", (0, 32767), None, None, -1, -2147483648, False, True),
    )
    NAME: ClassVar[str] = "DescribeClusterResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_CLUSTER

    class DescribeClusterBroker(Struct, kw_only=True):
        """A struct of DescribeClusterResponse."""

        broker_id: int = 0
        host: str = ""
        port: int = 0
        rack: str | None = None
        is_fenced: bool = False
        host_id: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("broker_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("rack", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("is_fenced", "bool", (2, 32767), None, None, -1, False, False, True),
            ("host_id", "string", (0, 32767), None, (0, 32767), 10000, "", True, True),
        )
