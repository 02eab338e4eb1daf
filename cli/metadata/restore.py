"""`barnabas metadata restore`: checks that no controller runs, shows the losses, asks, and restores one controller."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import trio

from barnabas.cli import confirmation
from barnabas.cli.failures import CommandError
from barnabas.cli.metadata.backup import Backup, losses
from barnabas.cli.metadata.files import FOLDER, MetadataFiles
from barnabas.cli.terminal.wrapping import say
from barnabas.metadata.records import MetadataRecordError
from barnabas.net.transport import TcpNetwork
from barnabas.server.failure import NodeFailure
from barnabas.server.quorum.metadata_directory import metadata_home
from barnabas.server.settings.settings import Settings
from barnabas.server.startup.running_quorum import refuse_to_revive_a_voter
from barnabas.storage.disk.disk import StorageError


def restore_controller(file: Path, config: Path, *, ask: bool) -> None:
    """See the module."""
    backup = Backup.read(file)
    settings = Settings.load(config)
    roles = settings.list("process.roles")
    if "controller" not in roles:
        raise CommandError(f"{config} is not a controller's file (process.roles)")
    try:
        trio.run(refuse_to_revive_a_voter, TcpNetwork(), settings, backup.end, partial(say, err=True))
    except NodeFailure as error:
        raise CommandError(f"stop all controllers before you restore the first: {error}") from None
    directory = Path(metadata_home(settings))
    for line in _what_is_lost(backup, directory):
        say(line, err=True)
    confirmation.ask(f"Restore {directory}?", yes=not ask, otherwise="nothing was restored")
    try:
        before = backup.restore(directory, settings.int("node.id"), is_broker="broker" in roles)
    except StorageError as error:
        raise CommandError(f"cannot restore: {error}") from None
    say(f"{directory} has the metadata up to offset {backup.end.offset}")
    if before is not None:
        say(f"the previous metadata is in {before}")


def _what_is_lost(backup: Backup, directory: Path) -> list[str]:
    if not (directory / FOLDER).is_dir():
        return ["Everything that happened to topics, settings, users and ACLs since the backup is lost."]
    try:
        found = [*losses(backup.image, MetadataFiles.find(directory).image())]
    except MetadataRecordError as error:
        return [f"The current metadata cannot be read ({error}), so there is no way to tell what will be lost."]
    return [f"- {line}" for line in found] or ["Nothing has changed since the backup."]
