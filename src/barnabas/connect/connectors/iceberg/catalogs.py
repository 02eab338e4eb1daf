"""pyiceberg's catalogs, confined to what the worker allows.

A catalog's responses and a table's properties are not trusted either: whoever creates the connector chooses the
catalog. They can name neither a class to import, nor a file outside the allowed folders, nor the worker's own cloud
role.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from pyiceberg import exceptions
from pyiceberg.catalog import Catalog
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.io import PY_IO_IMPL, FileIO
from pyiceberg.table import Table, TableProperties
from pyiceberg.typedef import EMPTY_DICT, Identifier, Properties
from requests import PreparedRequest, Session
from requests.adapters import HTTPAdapter
from sqlalchemy.exc import OperationalError

from barnabas.connect.api import ConnectError, FatalError, RetriableError
from barnabas.connect.connectors.iceberg.logins import REQUEST_SECONDS, AwsSigner
from barnabas.connect.connectors.iceberg.settings import IcebergSettings
from barnabas.connect.connectors.iceberg.stores import ACCESS, GuardedFiles

_REFUSED_BY_STORE: Final = re.compile(
    r"AWS Error (ACCESS_DENIED|INVALID_ACCESS_KEY_ID|SIGNATURE_DOES_NOT_MATCH|NO_SUCH_BUCKET)|HTTP status 40[13]"
    r"|Azure Error: \[(Auth|InvalidAuth|ContainerNotFound|\] 40[13])|Status\((UNAUTHENTICATED|PERMISSION_DENIED)"
)
"""Arrow raises a plain OSError for each response of a store."""
_SIGNATURE: Final = re.compile(r"(?<=[?&]sig=)[^&\s']+")
"""Arrow quotes Azure's URLs whole, with their shared access signature."""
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
        PY_IO_IMPL: f"{GuardedFiles.__module__}.{GuardedFiles.__name__}",
        ACCESS: settings.access(allowed_path),
    }
    catalog = _RestCatalog if settings.is_rest else _SqlCatalog
    return catalog(settings, settings.properties() | own)


@contextmanager
def asking_the_catalog() -> Iterator[None]:
    try:
        yield
    except (PermissionError, FileNotFoundError) as error:
        raise ConnectError(f"a file of the table cannot be used: {_shown(error)}") from None
    except _PASSING as error:
        if isinstance(error, OSError) and _REFUSED_BY_STORE.search(str(error)):
            raise ConnectError(
                f"the store refuses: check the bucket, the keys and their permissions: {_shown(error)}"
            ) from None
        raise RetriableError(f"the catalog or its store has failed: {_shown(error)}") from None
    except exceptions.RESTError as error:
        raise ConnectError(f"the catalog refuses: {error}") from None


def _shown(error: Exception) -> str:
    return _SIGNATURE.sub("...", str(error))


def _files(own: Properties, of_table: Properties) -> FileIO:
    """pyiceberg asks for this whenever it has read a table, and before it uses that table's properties."""
    if of_table.get(TableProperties.WRITE_PY_LOCATION_PROVIDER_IMPL):
        raise FatalError(f"the table has {TableProperties.WRITE_PY_LOCATION_PROVIDER_IMPL}, which would run its code")
    return GuardedFiles({**own, **of_table})


class _SqlCatalog(SqlCatalog):
    def __init__(self, settings: IcebergSettings, properties: Properties) -> None:
        try:
            super().__init__(settings.catalog, **properties)
        except OperationalError as error:
            raise RetriableError(f"the catalog has failed: {settings.explained(error)}") from None

    def _load_file_io(self, properties: Properties = EMPTY_DICT, location: str | None = None) -> FileIO:
        return _files(self.properties, {name: value for name, value in properties.items() if name.startswith("write.")})


class _RestCatalog(RestCatalog):
    """Its server may add properties, and may give keys for a table's files."""

    def __init__(self, settings: IcebergSettings, properties: Properties) -> None:
        self._guard: Final = {ACCESS: properties[ACCESS]}
        self._settings: Final = settings
        self._signer: Final = settings.signer()
        super().__init__(settings.catalog, **properties)

    def _create_session(self) -> Session:
        for name in ("auth", "ssl", "rest.sigv4-enabled"):  # a class, files, and the worker's role
            self.properties.pop(name, None)
        return super()._create_session()

    def _config_headers(self, session: Session) -> None:
        """This is the last chance to prepare a session before it asks for a token."""
        super()._config_headers(session)
        session.trust_env = False  # or it would send the logins in the worker's .netrc
        session.verify = str(self._settings.ca_bundle or "") or True
        for scheme in ("http://", "https://"):
            session.mount(scheme, _Impatient(None))
        if self._signer is not None:  # not for an address that the server names
            own = urlsplit(self._settings.uri)
            session.mount(f"{own.scheme}://{own.netloc}/", _Impatient(self._signer))

    def create_table(
        self, identifier: str | Identifier, schema: Any, location: str | None = None, *others: Any, **options: Any
    ) -> Table:
        if base := self._settings.base_location:
            location = "/".join((base.rstrip("/"), *self.identifier_to_tuple(identifier)))
        table: Table = super().create_table(identifier, schema, location, *others, **options)
        return table

    def _load_file_io(self, properties: Properties = EMPTY_DICT, location: str | None = None) -> FileIO:
        return _files(self.properties, {**properties, **self._guard})

    def close(self) -> None:
        self._session.close()


class _Impatient(HTTPAdapter):
    def __init__(self, signer: AwsSigner | None) -> None:
        super().__init__()
        self._signer: Final = signer

    def send(self, request: PreparedRequest, *arguments: Any, **options: Any) -> Any:
        if self._signer is not None:
            request = request.copy()  # a redirect would take the session token along
            self._signer.sign(request)
        options["timeout"] = REQUEST_SECONDS
        return super().send(request, *arguments, **options)
