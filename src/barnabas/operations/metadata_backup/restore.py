"""Restores one controller, in two steps, so that the caller can show what will be lost before anything changes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from barnabas.metadata.records import MetadataRecordError
from barnabas.net.transport import TcpNetwork
from barnabas.operations.errors import InvalidInput, OperationError
from barnabas.operations.events import Notice, Report, ignore
from barnabas.operations.metadata_backup.archive import Backup, losses
from barnabas.operations.metadata_backup.files import FOLDER, MetadataFiles
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.quorum.metadata_directory import metadata_home
from barnabas.server.startup.running_quorum import refuse_to_revive_a_voter
from barnabas.storage.disk.disk import StorageError


@dataclass(frozen=True, slots=True)
class Restore:
    """A restore that is ready to run. `losses` says, in lines for people, what it would undo in `directory`."""

    backup: Backup
    directory: Path
    node_id: int
    is_broker: bool
    losses: Sequence[str]

    def run(self) -> Path | None:
        """Replace the controller's metadata. Returns the folder with its previous metadata, if it had any."""
        try:
            return self.backup.restore(self.directory, self.node_id, is_broker=self.is_broker)
        except StorageError as error:
            raise OperationError(f"cannot restore: {error}") from None


async def prepare_restore(backup: Backup, config: Path | str, *, report: Report = ignore) -> Restore:
    """Check that the controller with this properties file can be restored, and that no controller runs."""
    try:
        settings = Settings.load(Path(config))
    except SettingsError as error:
        raise InvalidInput(str(error)) from None
    roles = settings.list("process.roles")
    if "controller" not in roles:
        raise OperationError(f"{config} is not a controller's file (process.roles)")
    try:
        await refuse_to_revive_a_voter(
            TcpNetwork(), settings, backup.end, lambda text: report(Notice(text, is_warning=False)), is_restore=True
        )
    except NodeFailure as error:
        raise OperationError(f"stop all controllers before you restore the first: {error}") from None
    directory = Path(metadata_home(settings))
    return Restore(backup, directory, settings.int("node.id"), "broker" in roles, _what_is_lost(backup, directory))


def _what_is_lost(backup: Backup, directory: Path) -> list[str]:
    if not (directory / FOLDER).is_dir():
        return ["Everything that happened to topics, settings, users and ACLs since the backup is lost."]
    try:
        found = [*losses(backup.image, MetadataFiles.find(directory).image())]
    except MetadataRecordError as error:
        return [f"The current metadata cannot be read ({error}), so there is no way to tell what will be lost."]
    return [f"- {line}" for line in found] or ["Topics, settings, users and ACLs are as in the backup."]
