"""pyiceberg's catalogs, confined to what the worker allows.

A catalog's answers and a table's properties are not trusted either: whoever creates the connector chooses the catalog.
They can name neither a class to import, nor a file outside the allowed folders, nor the worker's own cloud role.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from pyiceberg import exceptions
from pyiceberg.catalog import Catalog
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.io import PY_IO_IMPL, FileIO, InputFile, OutputFile
from pyiceberg.io.pyarrow import PyArrowFile, PyArrowFileIO
from pyiceberg.table import TableProperties
from pyiceberg.typedef import EMPTY_DICT, Properties
from requests import Session
from requests.adapters import HTTPAdapter
from sqlalchemy.exc import OperationalError

from barnabas.connect.api import ConnectError, FatalError, RetriableError
from barnabas.connect.connectors.iceberg.settings import IcebergSettings

_ALLOWED_PATH: Final = "barnabas.allowed-path"
_FOR_FILES: Final = (
    *("s3.endpoint", "s3.region", "client.region", "s3.force-virtual-addressing"),
    *("s3.access-key-id", "s3.secret-access-key", "s3.session-token"),
)
_REQUEST_SECONDS: Final = 60.0
_REFUSED_BY_S3: Final = re.compile(
    r"AWS Error (ACCESS_DENIED|INVALID_ACCESS_KEY_ID|SIGNATURE_DOES_NOT_MATCH|NO_SUCH_BUCKET)|HTTP status 40[13]"
)
"""Arrow raises a plain OSError for each answer of S3."""
_PASSING: Final = (
    OSError,
    OperationalError,
    exceptions.CommitFailedException,
    exceptions.CommitStateUnknownException,
    exceptions.ServerError,
    exceptions.ServiceUnavailableError,
    exceptions.TooManyRequestsError,
)


def open_catalog(settings: IcebergSettings, allowed_path: Callable[[Path], Path]) -> Catalog:
    own = {
        PY_IO_IMPL: f"{__name__}.{GuardedFiles.__name__}",
        _ALLOWED_PATH: allowed_path if settings.io_impl is None else _no_path,
    }
    catalog = _RestCatalog if settings.is_rest else _SqlCatalog
    return catalog(settings, settings.properties() | own)


@contextmanager
def asking_the_catalog() -> Iterator[None]:
    try:
        yield
    except (PermissionError, FileNotFoundError) as error:
        raise ConnectError(f"a file of the table cannot be used: {error}") from None
    except _PASSING as error:
        if isinstance(error, OSError) and _REFUSED_BY_S3.search(str(error)):
            raise ConnectError(f"S3 refuses: check the bucket, the keys and their rights: {error}") from None
        raise RetriableError(f"the catalog or its store has failed: {error}") from None
    except exceptions.RESTError as error:
        raise ConnectError(f"the catalog refuses: {error}") from None


def _no_path(path: Path) -> Path:
    raise FatalError(f"{path} is a local file, but iceberg.catalog.io-impl allows only S3")


class GuardedFiles(PyArrowFileIO):
    """Files in S3, with keys that were given, or in the folders that the worker allows."""

    def __init__(self, properties: Properties) -> None:
        self._allowed_path: Final[Callable[[Path], Path]] = properties[_ALLOWED_PATH]
        given = {name: properties[name] for name in _FOR_FILES if properties.get(name)}
        if "s3.endpoint" in given and "client.region" not in given:
            given.setdefault("s3.region", "us-east-1")  # what stores without regions expect
        super().__init__(given)

    def new_input(self, location: str) -> PyArrowFile:
        return super().new_input(self._checked(location))

    def new_output(self, location: str) -> PyArrowFile:
        return super().new_output(self._checked(location))

    def delete(self, location: str | InputFile | OutputFile) -> None:
        super().delete(self._checked(location if isinstance(location, str) else location.location))

    def _checked(self, location: str) -> str:
        scheme, _, path = self.parse_location(location)
        if scheme == "file":
            self._allowed_path(Path(path))
        elif scheme not in ("s3", "s3a", "s3n"):
            raise FatalError(f"a table can lie in S3 or in a folder, but not in {scheme}://")
        elif not {"s3.access-key-id", "s3.secret-access-key"} <= self.properties.keys():
            raise FatalError("the catalog gives no keys for S3: set iceberg.catalog.s3.access-key-id and its secret")
        elif not {"s3.region", "client.region"} & self.properties.keys():
            raise FatalError("the catalog names no region for S3: set iceberg.catalog.client.region")
        return location


def _files(own: Properties, of_table: Properties) -> FileIO:
    """pyiceberg asks for this whenever it has read a table, and before it uses that table's properties."""
    if of_table.get(TableProperties.WRITE_PY_LOCATION_PROVIDER_IMPL):
        raise FatalError(f"the table has {TableProperties.WRITE_PY_LOCATION_PROVIDER_IMPL}, which would run its code")
    return GuardedFiles({**own, **of_table})


class _SqlCatalog(SqlCatalog):
    def __init__(self, settings: IcebergSettings, properties: Properties) -> None:
        super().__init__(settings.catalog, **properties)

    def _load_file_io(self, properties: Properties = EMPTY_DICT, location: str | None = None) -> FileIO:
        return _files(self.properties, {name: value for name, value in properties.items() if name.startswith("write.")})


class _RestCatalog(RestCatalog):
    """Its server may add properties, and may give keys for a table's files."""

    def __init__(self, settings: IcebergSettings, properties: Properties) -> None:
        self._guard: Final = {_ALLOWED_PATH: properties[_ALLOWED_PATH]}
        self._ca_bundle: Final = settings.ca_bundle
        super().__init__(settings.catalog, **properties)

    def _create_session(self) -> Session:
        for name in ("auth", "ssl", "rest.sigv4-enabled"):  # a class, files, and the worker's role
            self.properties.pop(name, None)
        return super()._create_session()

    def _config_headers(self, session: Session) -> None:
        """This is the last chance to prepare a session before it asks for a token."""
        super()._config_headers(session)
        session.trust_env = False  # or it would send the logins in the worker's .netrc
        session.verify = True if self._ca_bundle is None else str(self._ca_bundle)
        for scheme in ("http://", "https://"):
            session.mount(scheme, _Impatient())

    def _load_file_io(self, properties: Properties = EMPTY_DICT, location: str | None = None) -> FileIO:
        return _files(self.properties, {**properties, **self._guard})

    def close(self) -> None:
        self._session.close()


class _Impatient(HTTPAdapter):
    def send(self, *arguments: Any, **options: Any) -> Any:
        options["timeout"] = _REQUEST_SECONDS
        return super().send(*arguments, **options)
