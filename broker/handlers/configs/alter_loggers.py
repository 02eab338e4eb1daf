"""IncrementalAlterConfigs for BROKER_LOGGER resources: the levels of this broker's loggers, until it stops."""

from __future__ import annotations

from barnabas.metadata.configs import AlterOperation
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.runtime.log_levels import LEVELS, ROOT
from barnabas.runtime.logging import can_change_levels, get_logger, levels
from barnabas.server.configs.node_configs import parse_broker_id

log = get_logger(__name__)

_Change = IncrementalAlterConfigsRequest.AlterableConfig


def alter_loggers(
    broker_id: int, resource: IncrementalAlterConfigsRequest.AlterConfigsResource, *, validate_only: bool
) -> None:
    """Make all changes, or raise WireError and make none."""
    _check_name(resource.resource_name, broker_id)
    if not can_change_levels():
        raise WireError(
            ErrorCode.INVALID_REQUEST, "This broker runs inside another program, which decides what is logged"
        )
    for change in resource.configs:
        _check(change)
    if not validate_only:
        for change in resource.configs:
            level = change.value if change.config_operation == AlterOperation.SET else None
            levels.set(change.name, level)
            log.warning("log level changed", logger=change.name, new_level=levels.level_of(change.name))


def _check_name(name: str, broker_id: int) -> None:
    named = parse_broker_id(name)
    if named is None:
        raise WireError(ErrorCode.INVALID_REQUEST, f"Node id must be an integer, but it is: {name}")
    if named != broker_id:
        raise WireError(ErrorCode.INVALID_REQUEST, f"Unexpected node id. Expected {broker_id}, but received {named}")


def _check(change: _Change) -> None:
    operation = AlterOperation(change.config_operation)
    if operation not in (AlterOperation.SET, AlterOperation.DELETE):
        raise WireError(
            ErrorCode.INVALID_REQUEST, f"{operation.name} operation is not allowed for the BROKER_LOGGER resource"
        )
    if change.name not in levels.names:
        raise WireError(ErrorCode.INVALID_CONFIG, f"Logger {change.name} does not exist!")
    if operation == AlterOperation.SET and change.value not in LEVELS:
        raise WireError(
            ErrorCode.INVALID_CONFIG,
            f"Cannot set the log level of {change.name} to {change.value} as it is not a supported log level. Valid log"
            f" levels are {', '.join(sorted(LEVELS))}",
        )
    if operation == AlterOperation.DELETE and change.name == ROOT:
        raise WireError(ErrorCode.INVALID_REQUEST, f"Removing the log level of the {ROOT} logger is not allowed")
