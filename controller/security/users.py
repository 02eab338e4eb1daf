"""AlterUserScramCredentials: sets and removes users' SCRAM credentials (KIP-554).

A user who loses the last credential loses the delegation tokens too: those that the user owns, and those that the user
requested for others and so has the password of.

A restore sends credentials as a backup has them, in a tagged field. They create users, and never change one.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, TypeAlias

from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.records import (
    MetadataRecord,
    RemoveDelegationTokenRecord,
    RemoveUserScramCredentialRecord,
    UserScramCredentialRecord,
)
from barnabas.metadata.users import LEAST_ITERATIONS, MAX_ITERATIONS, SCRAM_MECHANISMS, credential_of, key_bytes
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
)
from barnabas.replicated.runtime import Result

Deletion: TypeAlias = AlterUserScramCredentialsRequest.ScramCredentialDeletion
Upsertion: TypeAlias = AlterUserScramCredentialsRequest.ScramCredentialUpsertion
Restored: TypeAlias = AlterUserScramCredentialsRequest.RestoredCredential
Change: TypeAlias = Deletion | Upsertion | Restored


def handle_alter_user_scram_credentials(
    state: ControllerState, request: AlterUserScramCredentialsRequest, _: RequestContext
) -> Result[MetadataRecord, AlterUserScramCredentialsResponse]:
    """A request may have one change per user. If one change is refused, the others are still made."""
    by_user: dict[str, list[Change]] = {}
    changes: list[Change] = [*request.deletions, *request.upsertions, *request.restored]
    for change in changes:
        by_user.setdefault(change.name, []).append(change)
    outcomes = {user: _outcome(state, own) for user, own in by_user.items()}
    records = [record for outcome in outcomes.values() if not isinstance(outcome, WireError) for record in outcome]
    return Result(
        [*_tokens_of_removed(state, records), *records],
        AlterUserScramCredentialsResponse(
            results=[
                AlterUserScramCredentialsResponse.AlterUserScramCredentialsResult(
                    user=user,
                    error_code=outcome.code if isinstance(outcome, WireError) else ErrorCode.NONE,
                    error_message=outcome.message if isinstance(outcome, WireError) else None,
                )
                for user, outcome in outcomes.items()
            ]
        ),
    )


_TWICE: Final = WireError(ErrorCode.DUPLICATE_RESOURCE, "A user credential cannot be altered twice in the same request")


def _outcome(state: ControllerState, changes: list[Change]) -> list[MetadataRecord] | WireError:
    """Of one user's changes. A restored user gets the credentials for all mechanisms at once."""
    restored = {each.mechanism for each in changes if isinstance(each, Restored)}
    try:
        records = [_decide(state, each) for each in changes[: len(restored) or 1]]
    except WireError as error:
        return without_frames(error)
    return records if len(records) == len(changes) else _TWICE


def _tokens_of_removed(state: ControllerState, records: list[MetadataRecord]) -> Iterator[MetadataRecord]:
    users = state.image.users
    removed = {
        f"User:{record.name}"
        for record in records
        if isinstance(record, RemoveUserScramCredentialRecord) and len(users.of(record.name)) == 1
    }
    for token_id, token in sorted(users.tokens.items()) if removed else ():
        if token.owner in removed or token.requester in removed:
            yield RemoveDelegationTokenRecord(token_id=token_id)


def _decide(state: ControllerState, change: Change) -> MetadataRecord:
    if not change.name:
        raise WireError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Username must not be empty")
    if change.mechanism not in SCRAM_MECHANISMS:
        raise WireError(ErrorCode.UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism")
    if isinstance(change, AlterUserScramCredentialsRequest.ScramCredentialDeletion):
        if (change.mechanism, change.name) not in state.image.users.credentials:
            text = "Attempt to delete a user credential that does not exist"
            raise WireError(ErrorCode.RESOURCE_NOT_FOUND, text)
        return RemoveUserScramCredentialRecord(name=change.name, mechanism=change.mechanism)
    if change.iterations < LEAST_ITERATIONS:
        raise WireError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too few iterations")
    if change.iterations > MAX_ITERATIONS:
        raise WireError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too many iterations")
    if isinstance(change, Restored):
        return _restored(state, change)
    return credential_of(
        change.name, change.mechanism, bytes(change.salt), bytes(change.salted_password), change.iterations
    )


def _restored(state: ControllerState, saved: Restored) -> UserScramCredentialRecord:
    if {len(saved.stored_key), len(saved.server_key)} != {key_bytes(saved.mechanism)}:
        raise WireError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "A key does not have the size of the mechanism's hash")
    record = UserScramCredentialRecord(
        name=saved.name,
        mechanism=saved.mechanism,
        salt=bytes(saved.salt),
        stored_key=bytes(saved.stored_key),
        server_key=bytes(saved.server_key),
        iterations=saved.iterations,
    )
    present = state.image.users.of(saved.name)
    if present and present.get(saved.mechanism) != record:  # the same record is a retry
        raise WireError(ErrorCode.DUPLICATE_RESOURCE, "The user exists, and keeps the present password")
    return record
