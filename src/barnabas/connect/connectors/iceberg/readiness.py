"""What the catalog lacks for a copy. It only reads, so the store's permissions show with the first commit."""

from __future__ import annotations

import os
from pathlib import Path

from barnabas.connect.api import ConnectError
from barnabas.connect.connectors.iceberg.catalogs import asking_the_catalog, open_catalog
from barnabas.connect.connectors.iceberg.settings import IcebergSettings


def lacks_for_copy(settings: IcebergSettings) -> list[str]:
    if settings.is_rest:
        try:
            with asking_the_catalog(), open_catalog(settings, _no_file) as catalog:
                catalog.list_namespaces()
        except ConnectError as error:
            return [str(error)]
    elif settings.uri.startswith("jdbc:sqlite:"):  # to open such a catalog would create it
        folder = Path(settings.uri.removeprefix("jdbc:sqlite:")).parent
        if not os.access(folder, os.W_OK):
            return [f"the worker needs the folder {folder}, and to write in it"]
    return []


def _no_file(path: Path) -> Path:
    raise PermissionError(f"a check opens no file, such as {path}")
