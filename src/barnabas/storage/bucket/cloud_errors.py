"""Turns obstore's errors into ours.

No text of the store or the library is passed on. S3's response to a wrong signature quotes the key's id and the session
token, and a URL of Azure can hold a signature. Only the HTTP status, the error's code and known phrases are kept.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from obstore import exceptions

from barnabas.storage.bucket.errors import BucketError, Conflict, Full, Missing, Refused, Unavailable

OF_LIBRARY: Final = (exceptions.BaseError, FileNotFoundError, NotImplementedError)

_STATUS: Final = re.compile(r"(?:status |\()code: ([0-9]{3})\b")
"""The second form is for a deletion in one of Azure's batches."""
_CODE: Final = re.compile(r"<Code>((?:KMS\.)?[A-Za-z]{1,60})</Code>|\(code: ([A-Za-z]{1,60})\)")
_LASTING: Final = (
    ("NoSuchBucket|ContainerNotFound|ContainerBeingDeleted", "the bucket does not exist"),
    ("ContainerDisabled|AccountIsDisabled", "the bucket is disabled"),
    (
        "BlobImmutableDueTo|RetentionPolicyNotMet|ObjectUnderActiveHold",
        "a retention policy or a hold forbids replacing or deleting objects",
    ),
    ("UserProjectMissing", "the bucket has Requester Pays, which must be turned off"),
    ("LeaseIdMissing", "another program has a lease on the object"),
    ("BlobArchived|InvalidObjectState", "the object is in an archive, and must be restored first"),
    (r"KMS\.(?!Throttling)|CloudKms", "the store cannot use the key that encrypts the bucket"),
)
"""Codes whose status would suggest wrong keys, another writer, or a failure that passes."""
_NO_ROOM: Final = ("QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull")
_INSUFFICIENT_STORAGE: Final = 507
_WANTS_CHECKSUM: Final = re.compile("Content-MD5|x-amz-checksum", re.IGNORECASE)
_NO_OBJECT: Final = ("NoSuchKey", "BlobNotFound", "CannotVerifyCopySource")
_WITHOUT_CODE: Final = re.compile("performing HEAD|delete request failed for key")
_PASSING: Final = ("RequestTimeout", "IncompleteBody", "BadDigest", "InvalidPart", "NoSuchUpload")
"""These come with a status of 400 or 404, but another try may work."""
_PHRASES: Final = (
    ("redirect", Refused, "the bucket is in another region"),
    ("certificate", Refused, "the store's certificate is not trusted"),
    ("latest/api/token", Refused, "no keys are set, and the machine has no role"),
    ("token request", Refused, "no token could be had for the account"),
    ("BadScheme", Refused, "an endpoint without TLS must be given as an option"),
    ("timed out", Unavailable, "the store did not answer in time"),
    ("TimedOut", Unavailable, "the store did not answer in time"),
    ("onnection refused", Unavailable, "the store refuses connections"),
    ("dns error", Unavailable, "the store's host name is not known"),
)


class StoreResponse(NamedTuple):
    """What the store said. The status is 0 and the code empty where that is not known."""

    status: int
    code: str

    @classmethod
    def of(cls, error: Exception) -> StoreResponse:
        status, code = _STATUS.search(str(error)), _CODE.search(str(error))
        return cls(int(status[1]) if status else 0, (code[1] or code[2]) if code else "")

    def __str__(self) -> str:
        return f"HTTP {self.status} {self.code}".strip() if self.status else self.code or "an error"


def is_panic(error: BaseException) -> bool:
    """Whether the library's Rust code has panicked. The class cannot be imported, and is no `Exception`."""
    return type(error).__name__ == "PanicException"


def _lasting_reason(error: Exception, response: StoreResponse) -> str | None:
    if response.status == 400 and response.code in ("InvalidRequest", "") and _WANTS_CHECKSUM.search(str(error)):
        return (
            "the store demands checksums, as Object Lock does. Give the bucket the option checksum=sha256: "
            "with --bucket-option, as backup.bucket.checksum, or on brokers as barnabas.remote.storage.checksum"
        )
    return next((reason for codes, reason in _LASTING if re.match(codes, response.code)), None)


def our_error(error: Exception, url: str, name: str, *, reads: bool) -> BucketError:
    """`reads`: the request needs the object to exist."""
    response = StoreResponse.of(error)
    if reason := _lasting_reason(error, response):
        return Refused(url, name, f"{reason} ({response})")
    if response.code in _NO_ROOM or response.status == _INSUFFICIENT_STORAGE:
        return Full(url, name, f"the store has no room ({response})")
    # A proxy that has lost its store answers 404 too, but without a code. Responses to HEAD and in batches have none.
    is_from_store = response.code in _NO_OBJECT or _WITHOUT_CODE.search(str(error))
    if isinstance(error, FileNotFoundError) and reads and is_from_store:
        return Missing(url, name)
    # S3 answers 409 while another conditional write is under way, which may yet fail. Only Azure means a conflict.
    if isinstance(error, exceptions.PreconditionError) or (
        isinstance(error, exceptions.AlreadyExistsError)
        and (response.status != 409 or response.code == "BlobAlreadyExists")
    ):
        return Conflict(url, name)
    if response.status in (401, 403) or response.code in ("AccessDenied", "ExpiredToken"):
        return Refused(url, name, f"the store refuses the keys, or their permissions do not suffice ({response})")
    if response.status in (400, 404, 405, 501) and response.code not in _PASSING:
        return Refused(url, name, f"the store refuses the request ({response})")
    if response.status or response.code:
        return Unavailable(url, name, f"the store answered with {response}")
    text = str(error).replace(url.partition("://")[2], "")
    for phrase, kind, reason in _PHRASES:
        if phrase in text:
            return kind(url, name, reason)
    return Unavailable(url, name, "the connection to the store broke, or its answer made no sense")
