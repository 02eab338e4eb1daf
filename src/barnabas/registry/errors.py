"""The errors of the registry, with the codes and texts that clients of Confluent's registry know."""

from __future__ import annotations

from typing import Final

MAX_VERSION: Final = 2**31 - 1
_OF_REQUESTS: Final = (422, 42201, 42202, 42203, 42204, 42208, 42209)


class RegistryError(Exception):
    """A request that was refused. `code` begins with the digits of `status`, the HTTP status."""

    def __init__(self, code: int, text: str, *, status: int | None = None) -> None:
        super().__init__(text)
        self.code: Final = code
        self.status: Final = status or int(str(code)[:3])
        self.text: Final = text

    @property
    def is_of_request(self) -> bool:
        """Whether the request itself is wrong, regardless of the registry's state."""
        return self.code in _OF_REQUESTS


def no_such_page() -> RegistryError:
    return RegistryError(404, "HTTP 404 Not Found")


def denied(operation: str, what: str) -> RegistryError:
    return RegistryError(40301, f"User is denied operation {operation.capitalize()} on {what}")


def subject_not_found(subject: str) -> RegistryError:
    return RegistryError(40401, f"Subject '{subject}' not found.")


def version_not_found(version: int) -> RegistryError:
    return RegistryError(40402, f"Version {version} not found.")


def schema_not_found(which: int | str | None = None) -> RegistryError:
    return RegistryError(40403, "Schema not found" if which is None else f"Schema {which} not found")


def subject_is_deleted(subject: str) -> RegistryError:
    return RegistryError(40404, f"Subject '{subject}' was soft deleted.Set permanent=true to delete permanently")


def subject_is_not_deleted(subject: str) -> RegistryError:
    return RegistryError(40405, f"Subject '{subject}' was not deleted first before being permanently deleted")


def version_is_deleted(subject: str, version: int) -> RegistryError:
    text = f"Subject '{subject}' Version {version} was soft deleted.Set permanent=true to delete permanently"
    return RegistryError(40406, text)


def version_is_not_deleted(subject: str, version: int) -> RegistryError:
    text = f"Subject '{subject}' Version {version} was not deleted first before being permanently deleted"
    return RegistryError(40407, text)


def no_own_compatibility(subject: str) -> RegistryError:
    return RegistryError(40408, f"Subject '{subject}' does not have subject-level compatibility configured")


def no_own_mode(subject: str) -> RegistryError:
    return RegistryError(40409, f"Subject '{subject}' does not have subject-level mode configured")


def incompatible(subject: str, reasons: list[str]) -> RegistryError:
    text = f'Schema being registered is incompatible with an earlier schema for subject "{subject}", details: '
    return RegistryError(40901, f"{text}[{', '.join(reasons)}]")


def invalid_schema(reason: str) -> RegistryError:
    return RegistryError(42201, reason)


def invalid_version(version: str) -> RegistryError:
    allowed = 'Allowed values are between [1, 2^31-1] and the string "latest"'
    return RegistryError(42202, f"The specified version '{version}' is not a valid version id. {allowed}")


def invalid_compatibility() -> RegistryError:
    levels = "none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive"
    return RegistryError(42203, f"Invalid compatibility level. Valid values are {levels}")


def invalid_mode() -> RegistryError:
    return RegistryError(42204, "Invalid mode. Valid values are READWRITE, READONLY, IMPORT and FORWARD.")


def not_permitted(reason: str) -> RegistryError:
    return RegistryError(42205, reason)


def reference_exists(subject: str, version: int) -> RegistryError:
    key = f"{{magic=1,keytype=SCHEMA,subject={subject},version={version}}}"
    return RegistryError(42206, f"One or more references exist to the schema {key}.")


def invalid_subject(subject: str) -> RegistryError:
    return RegistryError(42208, f"The specified subject '{subject}' is not a valid.")


def too_large(limit: str) -> RegistryError:
    return RegistryError(42209, f"Register operation failed because schema is too large {limit}")


def store_failed(reason: str) -> RegistryError:
    return RegistryError(50001, f"The topic with the schemas cannot be used now: {reason}")


def timed_out(reason: str) -> RegistryError:
    return RegistryError(50002, f"The change was not written in time, and may still take effect: {reason}")
