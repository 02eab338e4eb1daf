"""A bucket in S3, Google Cloud Storage or Azure Blob Storage, through obstore.

- obstore repeats a conditional write after a server's error. If the first try was carried out, the second fails its
  condition, and the writer would take its own write for another's. So swaps use a client that never repeats.
- Some servers that speak S3 ignore conditions. The first swap of a process tests them on an object of its own.
- Google's conditions need an object's generation, and the others need its ETag. A version holds both.
- obstore mixes the options with the cloud's environment variables. Keys that are given as options must stand alone.
- obstore aborts a multipart upload that fails. Parts stay if the process dies, if the store is down, or if they arrive
  after the abort. No listing of objects shows them, so a lifecycle rule of the bucket must remove them.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import timedelta
from functools import cached_property, partial
from typing import Any, Final, TypeAlias, TypeVar

from obstore.store import AzureStore, GCSStore, S3Store

from barnabas.storage.bucket.bucket import (
    OWN_FOLDER,
    PAGE,
    PIECE,
    Listed,
    Sink,
    Source,
    Stored,
    check_name,
    pieces_of,
)
from barnabas.storage.bucket.cloud_errors import OF_LIBRARY, StoreResponse, is_panic, our_error
from barnabas.storage.bucket.errors import BucketError, Conflict, Missing, Refused, Unavailable
from barnabas.storage.bucket.location import BucketLocation

T = TypeVar("T")
_Store: TypeAlias = S3Store | GCSStore | AzureStore

_STORES: Final[dict[str, Callable[..., _Store]]] = {"s3": S3Store, "gs": GCSStore, "az": AzureStore}
_PART: Final = 5 << 20
"""The smallest part that S3 and Google take."""
_PARTS_AT_ONCE: Final = 2
_RETRIES: Final = 3
_SILENCE: Final = 30.0
_COPY_SECONDS: Final = 600.0
_BUSY_PAUSES: Final = (0.5, 1.0, 2.0)
"""Google allows one write a second to each name."""
_TOO_MANY_REQUESTS: Final = 429
_BUSY_WITH_THE_NAME: Final = 409
_NOT_IMPLEMENTED: Final = 501
_BEYOND_THE_END: Final = 416
_GOOGLE_KEY_FILES: Final = ("GOOGLE_SERVICE_ACCOUNT", "GOOGLE_SERVICE_ACCOUNT_PATH")
_NO_CERTIFICATES: Final = (
    "this machine has no CA certificates: install the package ca-certificates, or set SSL_CERT_FILE"
)
_PANIC: Final = "obstore cannot make the request: look for a line break or a quote in the keys, region and endpoint"


class CloudBucket:
    """A `Bucket` for `s3://`, `gs://` and `az://` URLs."""

    def __init__(self, location: BucketLocation, config: Mapping[str, str] | None = None, proxy: str = "") -> None:
        """`config` has further options, under obstore's names."""
        self._config = dict(config or {})
        self._proxy = proxy
        self._location = location
        self._keeps_conditions = False
        self._testing = threading.Lock()
        self._test_name = f"{OWN_FOLDER}/test-{os.urandom(8).hex()}"
        """The same for each attempt, because a store that fails the test may not delete either."""
        self.url = location.url.rstrip("/")

    def put(self, name: str, data: bytes) -> None:
        self._write(name, lambda: self._store.put(check_name(name), data, use_multipart=False))

    def put_file(self, name: str, source: Source, size: int) -> None:
        check_name(name)
        parts: dict[str, Any] = {"use_multipart": size > _PART, "chunk_size": _PART, "max_concurrency": _PARTS_AT_ONCE}
        self._write(name, lambda: self._store.put(name, pieces_of(source, size, self.url, name), **parts))

    def swap(self, name: str, data: bytes, version: str | None) -> str:
        check_name(name)
        self.check_writes()
        return self._swap(name, data, version)

    def check_writes(self) -> None:
        with self._testing:
            if not self._keeps_conditions:
                self._test_conditions()
                self._keeps_conditions = True

    def get(self, name: str) -> Stored:
        def get() -> Stored:
            result = self._store.get(check_name(name))
            version = _version(result.meta["e_tag"], result.meta["version"])
            return Stored(bytes(result.bytes()), version)

        return self._ask(name, get, reads=True)

    def get_range(self, name: str, start: int, size: int) -> bytes:
        return self._ask(name, lambda: b"".join(self._pieces(name, start, size)), reads=True)

    def get_into(self, name: str, start: int, size: int, sink: Sink, position: int) -> int:
        def get() -> int:
            written = 0
            for piece in self._pieces(name, start, size):
                sink.pwritev([piece], position + written)
                written += len(piece)
            return written

        return self._ask(name, get, reads=True)

    def objects(self, folder: str, after: str = "", limit: int = PAGE) -> list[Listed]:
        def listed() -> Iterator[Listed]:
            previous = after
            for page in self._store.list(_prefix(folder), offset=after or None, chunk_size=min(limit, PAGE)):
                for each in page:
                    if self._location.scheme == "az" and previous == after and not _follows(each["path"], after):
                        continue  # `startFrom` is a late addition to Azure's listing, and Azurite ignores it
                    if not _follows(each["path"], previous):
                        if not each["size"] and previous.startswith(each["path"]):
                            continue  # a console or a FUSE mount has made `folder/`, and obstore drops the slash
                        raise Refused(self.url, folder, "the store does not list objects in the order of their names")
                    previous = each["path"]
                    if not _is_hidden(previous):
                        yield Listed(previous, each["size"], int(each["last_modified"].timestamp() * 1000))

        return self._ask(folder, lambda: list(itertools.islice(listed(), limit)))

    def folders(self, folder: str, after: str = "", limit: int = PAGE) -> list[str]:
        found = self._ask(folder, lambda: self._store.list_with_delimiter(_prefix(folder)))["common_prefixes"]
        return sorted(name for name in found if name > after and not _is_hidden(name))[:limit]

    def copy(self, name: str, new_name: str) -> None:
        # Stores differ in their response to a copy of nothing. Azure may respond before the copy is whole.
        size = self._size(name)
        self._ask(name, lambda: self._long_timeout_store.copy(name, check_name(new_name)), reads=True)
        deadline = time.monotonic() + _COPY_SECONDS
        while self._location.scheme == "az" and self._size(new_name) != size:
            if time.monotonic() > deadline:
                raise Unavailable(self.url, new_name, "the store has not finished the copy")
            time.sleep(1)

    def delete(self, names: Sequence[str]) -> None:
        for name in names:
            check_name(name)
        # Only S3 deletes many objects at once and goes on past those that do not exist.
        step = PAGE if self._location.scheme == "s3" else 1
        for first in range(0, len(names), step):
            self._delete(names[first : first + step])

    @cached_property
    def _store(self) -> _Store:
        return self._open(_RETRIES, _SILENCE)

    @cached_property
    def _store_without_retries(self) -> _Store:
        return self._open(0, _SILENCE)

    @cached_property
    def _long_timeout_store(self) -> _Store:
        return self._open(_RETRIES, _COPY_SECONDS)

    def _open(self, retries: int, silence: float) -> _Store:
        scheme, options = self._location.scheme, self._location.options
        config = self._location.library_options() | self._config
        if scheme == "s3" and "endpoint" in config:
            config["aws_endpoint_url_s3"] = config["endpoint"]  # or a variable of that name would win
        keys: dict[str, Any] = {}
        if "access.key.id" in options:
            given = {name: config.pop(name) for name in ("access_key_id", "secret_access_key")}
            token = config.pop("session_token", None)
            keys["credential_provider"] = lambda: {**given, "token": token, "expires_at": None}
        if "account.key" in options or "sas.token" in options:
            config["credential_type"] = "access_key" if "account.key" in options else "sas_token"
        if "service.account.key" in options and (rivals := [each for each in _GOOGLE_KEY_FILES if each in os.environ]):
            raise Refused(self.url, "", f"the option service.account.key cannot be used while {rivals[0]} is set")
        client: dict[str, Any] = {"read_timeout": timedelta(seconds=silence), "timeout": timedelta(hours=1)}
        if options.get("endpoint", "").startswith("http://"):
            client["allow_http"] = True
        if self._proxy:
            client["proxy_url"] = self._proxy
        backoff = {"init_backoff": timedelta(seconds=0.1), "max_backoff": timedelta(seconds=2), "base": 3}
        retry = {"max_retries": retries, "retry_timeout": timedelta(seconds=_SILENCE), "backoff": backoff}
        bucket, _, prefix = self._location.path.partition("/")
        try:
            return _STORES[scheme](
                bucket, prefix=prefix or None, config=config, client_options=client, retry_config=retry, **keys
            )
        except (*OF_LIBRARY, ValueError) as error:
            lacks_certificates = "No CA certificates" in str(error)
        reason = _NO_CERTIFICATES if lacks_certificates else "the store's options are incomplete, or a key is malformed"
        raise Refused(self.url, "", reason)  # out here, because the library's text may quote a key

    def _write(self, name: str, request: Callable[[], object]) -> None:
        """S3 asks for another try after its 409, and obstore makes none. Azure's 409 is final."""
        self._ask(
            name, partial(_again_after, _BUSY_WITH_THE_NAME, request) if self._location.scheme == "s3" else request
        )

    def _ask(self, name: str, request: Callable[[], T], *, reads: bool = False) -> T:
        try:
            return request()
        except OF_LIBRARY as error:
            errors = [our_error(error, self.url, name, reads=reads)]
        except BaseException as error:
            if not is_panic(error):
                raise
            errors = [Refused(self.url, name, _PANIC)]
        raise errors.pop()  # out here, so that it has no link to the library's error and the secrets in that

    def _size(self, name: str) -> int:
        return self._ask(name, lambda: self._store.head(check_name(name)), reads=True)["size"]

    def _delete(self, names: Sequence[str]) -> None:
        with contextlib.suppress(Missing):
            self._ask(names[0], lambda: self._store.delete(list(names)), reads=len(names) == 1)

    def _pieces(self, name: str, start: int, size: int) -> Iterator[memoryview]:
        if size <= 0:
            self._size(name)
            return
        try:
            result = self._store.get(check_name(name), options={"range": (start, start + size)})
        except OF_LIBRARY as error:
            if StoreResponse.of(error).status == _BEYOND_THE_END:
                return
            raise
        for piece in result.stream(PIECE):
            yield memoryview(piece)

    def _swap(self, name: str, data: bytes, version: str | None) -> str:
        mode: Any = "create"
        if version is not None:
            generation, _, tag = version.partition(" ")
            mode = {"e_tag": tag} | ({"version": generation} if generation else {})
        # Google may serve a public object from a cache for an hour after it was replaced.
        attributes = {"Cache-Control": "no-store"} if self._location.scheme == "gs" else None

        def put_once() -> str:
            result = self._store_without_retries.put(name, data, mode=mode, attributes=attributes)
            return _version(result["e_tag"], result["version"])

        def put() -> str:
            try:
                return _again_after(_TOO_MANY_REQUESTS, put_once)
            except OF_LIBRARY as error:
                if (response := StoreResponse.of(error)).status != _NOT_IMPLEMENTED:
                    raise
            reason = "the store has no conditional writes, which keep two writers apart: use another store, or a folder"
            raise Refused(self.url, "", f"{reason} ({response})")

        return self._ask(name, put)

    def _test_conditions(self) -> None:
        name = self._test_name
        written = self._ask(name, lambda: self._store_without_retries.put(name, b"first", use_multipart=False))
        first = _version(written["e_tag"], written["version"])
        try:
            try:
                self._swap(name, b"second", first)
            except Conflict:
                raise Refused(self.url, "", "the store refuses a conditional write whose condition holds") from None
            for stale in (None, first):
                with contextlib.suppress(Conflict):
                    self._swap(name, b"third", stale)
                    reason = "the store ignores the conditions of writes, so an old leader could overwrite a new one"
                    raise Refused(self.url, "", reason)
        finally:
            with contextlib.suppress(BucketError):  # uploads must go on if only deletions fail
                self._delete([name])


def _again_after(status: int, request: Callable[[], T]) -> T:
    """For a status which says that the store is busy, and has not carried out the request."""
    for pause in _BUSY_PAUSES:
        try:
            return request()
        except OF_LIBRARY as error:
            if StoreResponse.of(error).status != status:
                raise
        time.sleep(pause)
    return request()


def _prefix(folder: str) -> str | None:
    return check_name(folder) if folder else None


def _follows(name: str, previous: str) -> bool:
    """SeaweedFS sorts folder by folder, so it lists `a/1` before `a-1`. S3's directory buckets keep no order at all."""
    return name > previous or name.split("/") > previous.split("/")


def _is_hidden(name: str) -> bool:
    return name.startswith(".") or "/." in name


def _version(tag: str | None, generation: str | None) -> str:
    return f"{generation or ''} {tag or ''}"
