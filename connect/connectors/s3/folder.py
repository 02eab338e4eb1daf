"""A folder of the worker's machine in the place of a store."""

from __future__ import annotations

import os
from pathlib import Path

from barnabas.storage.bucket.errors import Refused
from barnabas.storage.bucket.folder import FolderBucket


class ClosedFolder(FolderBucket):
    """The worker has allowed only this folder, and records choose the names in it. So no link may lead out."""

    def _path(self, name: str) -> str:
        path = super()._path(name)
        if not Path(os.path.realpath(path)).is_relative_to(os.path.realpath(self._root)):
            raise Refused(self.url, name, "a symbolic link leads out of the folder")
        return path
