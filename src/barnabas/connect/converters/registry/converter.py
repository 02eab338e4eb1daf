"""What the three formats share: the settings, the calls to the registry, and the schema's id before the data."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import lru_cache
from http import HTTPStatus
from pathlib import Path
from typing import Any, ClassVar, Final, Literal, NamedTuple, Protocol, TypeVar

from barnabas.client import schemas
from barnabas.client.errors import ClientError, ConfigurationError, SchemaRegistryError
from barnabas.client.schemas.blocking import blocking
from barnabas.client.schemas.formats import written_with
from barnabas.client.schemas.framing import prefix, split
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import WithReferences
from barnabas.client.schemas.serializers import check_rules
from barnabas.connect.api import ConnectError, Converter, RetriableError, SettingError, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.converters.settings import ConverterSettings
from barnabas.connect.data import DataError, Schema
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)

_Strategy = Literal[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
]
_BY_TOPIC: Final = "io.confluent.kafka.serializers.subject.TopicNameStrategy"
_CACHED_SCHEMAS: Final = 1000
_REQUEST_SECONDS: Final = 10.0
_ABOUT_THE_SCHEMA: Final = (404, 409, 422)
"""With these statuses the registry refuses one record's schema. With any other, it would refuse every record."""
_NO_SUCH_ROUTE: Final = 404
"""The code of a 404 that names nothing which the registry lacks, as from a proxy without its backend."""
_NO_SUCH_SUBJECT: Final = 40401
_SINGLE_VALUES: Final[dict[type, Schema]] = {
    str: Schema("string"),
    bytes: Schema("bytes"),
    bool: Schema("boolean"),
    int: Schema("int64"),
    float: Schema("float64"),
}


class RegistrySettings(ConverterSettings):
    schema_registry_url: str = setting("The registry's addresses, separated by commas.")
    basic_auth_credentials_source: Literal["URL", "USER_INFO"] | None = setting(
        "Where the credentials are. By default in basic.auth.user.info if that is set, else in the URL.",
        default=None,
        aliases=("schema.registry.basic.auth.credentials.source",),
    )
    basic_auth_user_info: str | None = setting(
        "user:password", default=None, secret=True, aliases=("schema.registry.basic.auth.user.info",)
    )
    schema_registry_ssl_truststore_location: Path | None = setting("The certificates to trust.", default=None)
    schema_registry_ssl_truststore_password: str | None = setting("Its password.", default=None, secret=True)
    schema_registry_ssl_keystore_location: Path | None = setting(
        "The client's certificate and key.",
        default=None,
        secret=True,  # so a connector that names another registry does not inherit the worker's identity
    )
    schema_registry_ssl_keystore_password: str | None = setting("Its password.", default=None, secret=True)
    auto_register_schemas: bool = setting("Whether to register a schema that the subject lacks.", default=True)
    use_latest_version: bool = setting(
        "Whether to write with the subject's latest schema. It needs auto.register.schemas=false.", default=False
    )
    normalize_schemas: bool = setting("Whether the registry brings schemas into a normal form.", default=False)
    key_subject_name_strategy: _Strategy = setting("How a key's subject is named.", default=_BY_TOPIC)
    value_subject_name_strategy: _Strategy = setting("How a value's subject is named.", default=_BY_TOPIC)

    def check(self) -> None:
        if self.use_latest_version and self.auto_register_schemas:
            raise SettingError("use.latest.version", "use.latest.version needs auto.register.schemas=false")
        if self.basic_auth_credentials_source == "USER_INFO" and not self.basic_auth_user_info:
            raise SettingError("basic.auth.user.info", "USER_INFO needs basic.auth.user.info")
        if not any(self.paths()):  # no file may be opened before the worker has allowed it
            self.registry()

    def registry(self) -> SchemaRegistry:
        given = {
            "basic_auth_user_info": self.basic_auth_credentials_source != "URL" and self.basic_auth_user_info,
            "ssl_cafile": self.schema_registry_ssl_truststore_location,
            "ssl_ca_password": self.schema_registry_ssl_truststore_password,
            "ssl_certfile": self.schema_registry_ssl_keystore_location,
            "ssl_keystore_password": self.schema_registry_ssl_keystore_password,
        }
        options: dict[str, Any] = {name: str(value) for name, value in given.items() if value}
        with as_setting_error("schema.registry.url", ConfigurationError):
            return SchemaRegistry(self.schema_registry_url, request_timeout=_REQUEST_SECONDS, **options)


class Codec(Protocol):
    """Connect's values in one registered schema. Both methods raise DataError."""

    def encode(self, value: Any) -> bytes: ...

    def decode(self, data: bytes) -> tuple[Schema | None, Any]: ...


class _Writer(NamedTuple):
    prefix: bytes
    codec: Codec


RegistrySettingsT = TypeVar("RegistrySettingsT", bound=RegistrySettings)


class RegistryConverter(Converter[RegistrySettingsT]):
    """The first record with a schema asks the registry. Later ones need no network."""

    format: ClassVar[str]
    older_effect: ClassVar[str] = ""

    def __init__(self, settings: RegistrySettingsT, *, is_key: bool = False) -> None:
        super().__init__(settings, is_key=is_key)
        self._registry = settings.registry().blocking
        self._part = "key" if is_key else "value"
        self._writer = lru_cache(_CACHED_SCHEMAS)(self._make_writer)
        self._codec = lru_cache(_CACHED_SCHEMAS)(self._make_codec)

    def describe(self, schema: Schema) -> str:
        """The schema in the format's language."""
        raise NotImplementedError

    def older_form(self, schema: Schema) -> str | None:
        """What earlier releases registered. A subject that has it keeps it, since a new id would move its keys."""
        return None

    def successor(self, schema: Schema, latest: WithReferences) -> str:
        """The form to try if the registry finds that of `describe` incompatible."""
        return self.describe(schema)

    def codec(self, written: WithReferences) -> Codec:
        raise NotImplementedError

    def encode(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None:
            return None
        writer = self._writer(topic, schema or _SINGLE_VALUES.get(type(value)))
        return writer.prefix + writer.codec.encode(value)

    def decode(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is None:
            return None, None
        try:
            id, content = split(data, (), is_key=self.is_key)
        except ValueError as error:
            raise DataError(f"the {self._part} was not written with a registry: {error}") from None
        return self._codec(id, f"{topic}-{self._part}").decode(content)

    def _make_writer(self, topic: str, schema: Schema | None) -> _Writer:
        subject = self._subject(topic, schema)
        with _asking(is_for_whole_topic=subject == f"{topic}-{self._part}"):
            if self.settings.use_latest_version:
                id = self._registry.version(subject).id
            elif schema is None:
                raise DataError(f"the {self._part} has no schema, and {type(self).__name__} needs one")
            else:
                id = self._id_of(subject, schema)
            check_rules(subject, self._registry.schema(id, subject=subject))
        return _Writer(prefix(id), self._codec(id, subject))

    def _id_of(self, subject: str, schema: Schema) -> int:
        text, older = self.describe(schema), self.older_form(schema)
        if older is not None and older != text:
            try:
                id = self._ask(subject, older, registers=False)
            except SchemaRegistryError as error:
                if error.status != HTTPStatus.NOT_FOUND:
                    raise
            else:
                _log.warning("the subject keeps an older form of its schema", subject=subject, effect=self.older_effect)
                return id
        try:
            return self._ask(subject, text, registers=self.settings.auto_register_schemas)
        except SchemaRegistryError as error:
            if error.status != HTTPStatus.CONFLICT:
                raise
        latest = blocking(written_with)(self._registry, self._registry.version(subject).id, subject)
        text = self.successor(schema, latest) if latest.schema.type == self.format else text
        return self._ask(subject, text, registers=True)

    def _ask(self, subject: str, text: str, *, registers: bool) -> int:
        schema, normalize = schemas.Schema(text, self.format), self.settings.normalize_schemas
        if registers:
            return self._registry.register(subject, schema, normalize=normalize)
        return self._registry.look_up(subject, schema, normalize=normalize).id

    def _subject(self, topic: str, schema: Schema | None) -> str:
        strategy = self.settings.key_subject_name_strategy if self.is_key else self.settings.value_subject_name_strategy
        if strategy == _BY_TOPIC:
            return f"{topic}-{self._part}"
        if schema is None or schema.name is None:
            raise DataError(f"{strategy.rpartition('.')[2]} needs a schema with a name")
        return schema.name if strategy.endswith(".RecordNameStrategy") else f"{topic}-{schema.name}"

    def _make_codec(self, id: int | str, subject: str) -> Codec:
        if id == 0:
            raise DataError(f"the {self._part} was not written with a registry: no schema can have the id {id}")
        with _asking():
            written = blocking(written_with)(self._registry, id, subject)
        if written.schema.type != self.format:
            raise DataError(f"schema {id} is {written.schema.type}, but this converter is for {self.format}")
        try:
            return self.codec(written)
        except (ValueError, RecursionError) as error:
            raise DataError(f"schema {id} cannot be used: {error}") from None


@contextmanager
def _asking(*, is_for_whole_topic: bool = False) -> Iterator[None]:
    """Only a fault of the record may become a DataError, or an outage would send good records to the dead letters."""
    try:
        yield
    except ClientError as error:
        code = error.code if isinstance(error, SchemaRegistryError) else None
        if error.retriable or code == _NO_SUCH_ROUTE or (code == _NO_SUCH_SUBJECT and is_for_whole_topic):
            raise RetriableError(str(error)) from None
        if isinstance(error, SchemaRegistryError) and error.status in _ABOUT_THE_SCHEMA:
            cure = "the schema has changed. To go on, set its subject's compatibility to NONE until it is registered: "
            raise DataError(f"{cure if error.status == HTTPStatus.CONFLICT else ''}{error}") from None
        raise ConnectError(str(error)) from None
