"""The fields of a Kafka resource that say where its certificates come from."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct


class CertificateAuthority(Struct, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A certificate authority: the operator's own, or one from a Secret."""

    generate_certificate_authority: bool = True
    """If false, you supply the CA in the two Secrets that the operator would otherwise make."""
    secret_name: str | None = None
    """A Secret that has the CA in tls.crt and tls.key, as cert-manager writes it. The operator then makes no CA."""
    generate_secret_owner_reference: bool = False
    """Must be false, because a CA outlives its Kafka resource."""
    validity_days: Annotated[int, Meta(ge=1, le=36500)] = 365
    """How long the certificates that the operator makes are valid."""
    renewal_days: Annotated[int, Meta(ge=1, le=36500)] = 30
    """How long before their end they are renewed."""
    certificate_expiration_policy: Literal["renew-certificate", "replace-key"] = "renew-certificate"
    """Whether the operator's CA keeps its key when it is renewed."""
    overlap_seconds: Annotated[int, Meta(ge=0)] | None = None
    """How long clients have to load their new Secrets when the CA is replaced. The default is renewalDays."""

    def __post_init__(self) -> None:
        if self.renewal_days >= self.validity_days:
            raise ValueError(f"renewalDays ({self.renewal_days}) must be below validityDays ({self.validity_days})")
        if self.generate_secret_owner_reference:
            raise ValueError("generateSecretOwnerReference must be false, because a CA outlives its Kafka resource")


class ListenerCertificate(Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """A listener's own certificate, from any Secret."""

    secret_name: str
    """A Secret in the cluster's namespace."""
    certificate: str = "tls.crt"
    """The entry with the certificate and its chain, as PEM."""
    key: str = "tls.key"
    """The entry with the private key, as PEM."""
