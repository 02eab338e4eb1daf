"""Where a table's data files lie. Iceberg names folders after partition values, but never reads those names."""

from __future__ import annotations

import re
from typing import Final

from pyiceberg.partitioning import PartitionKey
from pyiceberg.table import TableProperties
from pyiceberg.table.locations import LocationProvider, load_location_provider
from pyiceberg.table.metadata import TableMetadata
from pyiceberg.typedef import Properties

_PROVIDER: Final = TableProperties.WRITE_PY_LOCATION_PROVIDER_IMPL
_LONGEST_NAME, _LONGEST_FOLDERS = 255, 600
"""In bytes. S3 allows 1,024 for the whole path."""
_CUT_ESCAPES: Final = re.compile(r"(%[0-9A-F]{0,2})+$")


def with_short_folders(metadata: TableMetadata) -> TableMetadata:
    """A copy for one writer. The catalog never sees its added property."""
    provider = f"{__name__}.{ShortFolders.__name__}"
    return metadata.model_copy(update={"properties": {**metadata.properties, _PROVIDER: provider}})


class ShortFolders(LocationProvider):
    """A store refuses a name that is too long, so one record's value would block every commit."""

    def __init__(self, table_location: str, table_properties: Properties) -> None:
        super().__init__(table_location, table_properties)
        others = {name: value for name, value in table_properties.items() if name != _PROVIDER}
        self._usual: Final = load_location_provider(table_location, others)

    def new_data_location(self, data_file_name: str, partition_key: PartitionKey | None = None) -> str:
        location = self._usual.new_data_location(data_file_name, partition_key)
        if partition_key is None:
            return location
        names = partition_key.to_path().split("/")
        most = min(_LONGEST_NAME, _LONGEST_FOLDERS // len(names))
        short = (name if len(name) <= most else _CUT_ESCAPES.sub("", name[:most]) or "_" for name in names)
        return location.replace("/".join(names), "/".join(short))
