"""CreateDelegationToken, RenewDelegationToken and ExpireDelegationToken (KIP-48).

With a token, a program can log in as its owner without the owner's password. Its secret is an HMAC of its id, so the
metadata holds no secret: every node that knows `delegation.token.secret.key` can calculate it.
"""

from __future__ import annotations

import hmac as hmacs
from collections.abc import Iterator
from typing import Final, TypeAlias

from msgspec.structs import replace

from barnabas.controller.config import TokenConfig
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.records import DelegationTokenRecord, MetadataRecord, RemoveDelegationTokenRecord
from barnabas.metadata.users import token_hmac
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)
from barnabas.protocol.messages.expire_delegation_token import (
    ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse,
)
from barnabas.protocol.messages.renew_delegation_token import RenewDelegationTokenRequest, RenewDelegationTokenResponse
from barnabas.protocol.types import uuid_text
from barnabas.replicated.runtime import Result
from barnabas.runtime.principal import ANONYMOUS, BROKER, Principal

Decision: TypeAlias = Result[MetadataRecord, CreateDelegationTokenResponse]

MAX_AT_ONCE: Final = 1000
_USER: Final = "User"
_LAST_MS: Final = 2**63 - 1
_FIRST_VERSION_WITH_REQUESTER: Final = 3


def handle_create_delegation_token(
    state: ControllerState, request: CreateDelegationTokenRequest, context: RequestContext
) -> Decision:
    """v3 added the owner, who may differ from the sender."""
    owner = context.principal
    if request.owner_principal_name:
        owner = Principal(request.owner_principal_name, request.owner_principal_type or _USER)
    response = CreateDelegationTokenResponse(
        principal_type=owner.type,
        principal_name=owner.name,
        issue_timestamp_ms=-1,
        expiry_timestamp_ms=-1,
        max_timestamp_ms=-1,
    )
    if context.version >= _FIRST_VERSION_WITH_REQUESTER:
        response.token_requester_principal_type = context.principal.type
        response.token_requester_principal_name = context.principal.name
    try:
        config = _check(state, context)
        is_reserved = owner.type.partition(":")[0] == BROKER
        if is_reserved or any(renewer.principal_type != _USER for renewer in request.renewers):
            raise WireError(ErrorCode.INVALID_PRINCIPAL_TYPE)
    except WireError as error:
        response.error_code = error.code
        return Result([], response)
    now = context.clock_ms
    lifetime = min(config.max_lifetime_ms, _LAST_MS - now)
    if request.max_lifetime_ms > 0:
        lifetime = min(lifetime, request.max_lifetime_ms)
    token = DelegationTokenRecord(
        token_id=uuid_text(state.new_uuid()),
        owner=str(owner),
        requester=str(context.principal),
        renewers=tuple(f"{renewer.principal_type}:{renewer.principal_name}" for renewer in request.renewers),
        issue_timestamp_ms=now,
        max_timestamp_ms=now + lifetime,
        expiry_timestamp_ms=now + min(lifetime, config.expiry_time_ms),
    )
    response.issue_timestamp_ms, response.max_timestamp_ms = token.issue_timestamp_ms, token.max_timestamp_ms
    response.expiry_timestamp_ms = token.expiry_timestamp_ms
    response.token_id, response.hmac = token.token_id, token_hmac(config.secret, token.token_id)
    return Result([token], response)


def handle_renew_delegation_token(
    state: ControllerState, request: RenewDelegationTokenRequest, context: RequestContext
) -> Result[MetadataRecord, RenewDelegationTokenResponse]:
    """The owner and the renewers may renew a token, up to its maximum lifetime."""
    config = _check(state, context)
    token = _find(state, config, request.hmac)
    _check_not_expired(token, context.clock_ms)
    _check_renewer(token, context.principal)
    period = config.expiry_time_ms
    if request.renew_period_ms > 0:
        period = min(period, request.renew_period_ms)
    end = min(token.max_timestamp_ms, context.clock_ms + period)
    renewed = replace(token, expiry_timestamp_ms=end)
    return Result([renewed], RenewDelegationTokenResponse(expiry_timestamp_ms=end))


def handle_expire_delegation_token(
    state: ControllerState, request: ExpireDelegationTokenRequest, context: RequestContext
) -> Result[MetadataRecord, ExpireDelegationTokenResponse]:
    """A negative period expires the token at once."""
    config, now = _check(state, context), context.clock_ms
    token = _find(state, config, request.hmac)
    _check_renewer(token, context.principal)
    if request.expiry_time_period_ms < 0:
        removed = RemoveDelegationTokenRecord(token_id=token.token_id)
        return Result([removed], ExpireDelegationTokenResponse(expiry_timestamp_ms=now))
    _check_not_expired(token, now)
    end = min(token.max_timestamp_ms, now + request.expiry_time_period_ms)
    return Result([replace(token, expiry_timestamp_ms=end)], ExpireDelegationTokenResponse(expiry_timestamp_ms=end))


def expired_tokens(state: ControllerState, clock_ms: int) -> Iterator[MetadataRecord]:
    """Records that remove expired tokens."""
    ended = [token for token in state.image.users.tokens.values() if token.expiry_timestamp_ms < clock_ms]
    for token in ended[:MAX_AT_ONCE]:
        yield RemoveDelegationTokenRecord(token_id=token.token_id)


def _check(state: ControllerState, context: RequestContext) -> TokenConfig:
    """The client must be authenticated, and not by a token."""
    if context.principal == ANONYMOUS or context.principal.token_authenticated:
        raise WireError(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
    if state.config.tokens is None:
        raise WireError(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED)
    return state.config.tokens


def _find(state: ControllerState, config: TokenConfig, hmac: bytes) -> DelegationTokenRecord:
    for token in state.image.users.tokens.values():
        if hmacs.compare_digest(token_hmac(config.secret, token.token_id), bytes(hmac)):
            return token
    raise WireError(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)


def _check_not_expired(token: DelegationTokenRecord, clock_ms: int) -> None:
    if token.expiry_timestamp_ms < clock_ms:
        raise WireError(ErrorCode.DELEGATION_TOKEN_EXPIRED)


def _check_renewer(token: DelegationTokenRecord, principal: Principal) -> None:
    if str(principal) not in (token.owner, *token.renewers):
        raise WireError(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
