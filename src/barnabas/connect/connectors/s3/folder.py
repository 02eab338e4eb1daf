"""A folder of the worker's machine in the place of a store."""

from __future__ import annotations

import os
from pathlib import Path

from barnabas.storage.bucket.bucket import OWN_FOLDER
from barnabas.storage.bucket.errors import Refused
from barnabas.storage.bucket.folder import FolderBucket


class ClosedFolder(FolderBucket):
    """The worker has allowed only this folder, and records choose the names in it. So no link may lead out."""

    def __init__(self, path: str) -> None:
        super().__init__(os.path.realpath(path))  # as the worker has read it: `link/..` is not the link's own folder

    def _path(self, name: str) -> str:
        return self._inside(super()._path(name), name)

    def _prepare(self) -> None:
        for name in (f"{OWN_FOLDER}/new", f"{OWN_FOLDER}/locks"):
            self._inside(os.path.join(self._root, name), name)
        super()._prepare()

    def _inside(self, path: str, name: str) -> str:
        if not Path(os.path.realpath(path)).is_relative_to(self._root):
            raise Refused(self.url, name, "a symbolic link leads out of the folder")
        return path
