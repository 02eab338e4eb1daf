"""Delegation tokens (KIP-48), which let a program log in as the token's owner without the owner's password."""

from __future__ import annotations

import base64
from collections.abc import Iterable
from dataclasses import dataclass, field

from barnabas.client.cluster import Cluster
from barnabas.client.errors import check
from barnabas.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)
from barnabas.protocol.messages.describe_delegation_token import (
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
)
from barnabas.protocol.messages.expire_delegation_token import (
    ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse,
)
from barnabas.protocol.messages.renew_delegation_token import RenewDelegationTokenRequest, RenewDelegationTokenResponse

_USER = "User"
_ENDS_NOW = -1


@dataclass(frozen=True, slots=True)
class DelegationToken:
    """A token. Log in with SCRAM, `id` as the name and `password`, and `sasl_tokenauth=True`. Times are in seconds
    since 1970.
    """

    id: str
    password: str = field(repr=False)
    owner: str
    renewers: tuple[str, ...]
    expires: float
    """It must be renewed before this time."""
    latest: float
    """It cannot be renewed beyond this time."""


async def create_delegation_token(
    cluster: Cluster, renewers: Iterable[str], owner: str | None, lifetime: float | None
) -> DelegationToken:
    """Raises BrokerError if the cluster refuses it."""
    new, names = CreateDelegationTokenRequest, tuple(renewers)
    request = new(
        owner_principal_type=None if owner is None else _USER,
        owner_principal_name=owner,
        renewers=[new.CreatableRenewers(principal_type=_USER, principal_name=name) for name in names],
        max_lifetime_ms=-1 if lifetime is None else round(1000 * lifetime),
    )
    made = await cluster.ask(request, CreateDelegationTokenResponse)
    check(made.error_code, "the new token")
    return DelegationToken(
        made.token_id,
        base64.b64encode(made.hmac).decode(),
        made.principal_name,
        names,
        made.expiry_timestamp_ms / 1000,
        made.max_timestamp_ms / 1000,
    )


async def describe_delegation_tokens(cluster: Cluster, owners: Iterable[str] | None) -> list[DelegationToken]:
    """Raises BrokerError if the cluster has no tokens at all."""
    new = DescribeDelegationTokenRequest
    asked = (
        None
        if owners is None
        else [new.DescribeDelegationTokenOwner(principal_type=_USER, principal_name=name) for name in owners]
    )
    response = await cluster.ask(new(owners=asked), DescribeDelegationTokenResponse)
    check(response.error_code, "the tokens")
    return [
        DelegationToken(
            token.token_id,
            base64.b64encode(token.hmac).decode(),
            token.principal_name,
            tuple(renewer.principal_name for renewer in token.renewers),
            token.expiry_timestamp / 1000,
            token.max_timestamp / 1000,
        )
        for token in response.tokens
    ]


async def renew_delegation_token(cluster: Cluster, password: str, seconds: float | None) -> float:
    """The new expiry time. Raises BrokerError if the cluster refuses it."""
    period = -1 if seconds is None else round(1000 * seconds)
    request = RenewDelegationTokenRequest(hmac=base64.b64decode(password), renew_period_ms=period)
    response = await cluster.ask(request, RenewDelegationTokenResponse)
    check(response.error_code, "the token")
    return response.expiry_timestamp_ms / 1000


async def end_delegation_token(cluster: Cluster, password: str) -> None:
    """Raises BrokerError if the cluster refuses it."""
    request = ExpireDelegationTokenRequest(hmac=base64.b64decode(password), expiry_time_period_ms=_ENDS_NOW)
    response = await cluster.ask(request, ExpireDelegationTokenResponse)
    check(response.error_code, "the token")
