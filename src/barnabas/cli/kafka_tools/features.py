"""`kafka-features`: shows and changes the levels of features."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.kafka_tools.connection import access_of
from barnabas.cli.kafka_tools.options import Options
from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.operations.features import RELEASES
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse

_METADATA: Final = "metadata.version"


def features(arguments: Sequence[str]) -> None:
    """The program."""
    options = Options("kafka-features", "Show and change the levels of features.")
    options.connecting(controllers=["--bootstrap-controller"])
    options.add_argument("action", choices=("describe", "upgrade", "downgrade", "disable"))
    options.numbers("--node-id")
    options.lists("--feature")
    options.flags("--dry-run")
    options.refuse("use --feature NAME=LEVEL, or `barnabas features upgrade`", "--metadata", "--release-version")
    options.refuse("Barnabas never downgrades a feature if that loses metadata", "--unsafe")
    options.only_for("describe", "--node-id")
    options.only_for("upgrade downgrade disable", "--feature", "--dry-run")
    found = options.read(arguments)
    options.at_most_one("--node-id", "--bootstrap-controller")
    if found.action == "describe":
        with_admin(access_of(found, active=False), partial(_describe, found.node_id))
    else:
        levels = _levels(found)
        with_admin(access_of(found), partial(_update, found, levels))


async def _describe(broker: int | None, admin: Admin) -> None:
    request = ApiVersionsRequest(client_software_name="barnabas", client_software_version="1")
    response = await admin.cluster.ask(request, ApiVersionsResponse, broker=broker)
    if response.error_code:
        raise BrokerError(ErrorCode(response.error_code), "the features")
    finalized = {each.name: each.max_version_level for each in response.finalized_features}
    for each in sorted(response.supported_features, key=lambda each: each.name):
        names = RELEASES if each.name == _METADATA else {}
        least, most, level = (
            names.get(number, str(number))
            for number in (each.min_version, each.max_version, finalized.get(each.name, 0))
        )
        print(
            f"Feature: {each.name:<40}  SupportedMinVersion: {least:<15}  SupportedMaxVersion: {most:<15}  "
            f"FinalizedVersionLevel: {level:<15}  Epoch: {response.finalized_features_epoch}"
        )


def _levels(found: Namespace) -> dict[str, int]:
    if not found.feature:
        raise UsageError(f"{found.action} needs --feature")
    if found.action == "disable":
        return dict.fromkeys(found.feature, 0)
    levels = {name.strip(): level.strip() for name, _, level in (text.partition("=") for text in found.feature)}
    if len(levels) < len(found.feature) or not all(level.isdecimal() for level in levels.values()):
        raise UsageError("give each --feature once, with a level, as in group.version=1")
    return {name: int(level) for name, level in levels.items()}


async def _update(found: Namespace, levels: Mapping[str, int], admin: Admin) -> None:
    await admin.update_features(levels, downgrade=found.action != "upgrade", validate_only=found.dry_run)
    for name, level in sorted(levels.items()):
        to = "" if found.action == "disable" else f" to {level}"
        print(f"{name} {'can be' if found.dry_run else 'was'} {found.action}d{to}.")
