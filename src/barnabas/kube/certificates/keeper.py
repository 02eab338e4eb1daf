"""Reads and writes a cluster's Secrets as `plan` decides, and asks the nodes which certificates they show."""

from __future__ import annotations

import ssl
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Final, TypeAlias

import trio

from barnabas.client.admin.concurrency import gather
from barnabas.client.tls.contexts import client_context
from barnabas.kube.api.client import Client
from barnabas.kube.api.objects import SECRET
from barnabas.kube.certificates import names
from barnabas.kube.certificates.entries import entries
from barnabas.kube.certificates.plan import Progress, Wanted, Write, next_step
from barnabas.net.certificates import Unusable
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_HANDSHAKE_SECONDS: Final = 5.0
Ask: TypeAlias = Callable[[str, int, ssl.SSLContext], Awaitable[str | None]]


async def ask_certificate(host: str, port: int, context: ssl.SSLContext) -> str | None:
    """The certificate at this address, or None if there is no response."""
    found = None
    with trio.move_on_after(_HANDSHAKE_SECONDS), suppress(trio.BrokenResourceError, OSError):
        async with await trio.open_ssl_over_tcp_stream(
            host, port, ssl_context=context, https_compatible=True
        ) as stream:
            await stream.do_handshake()
            found = stream.getpeercert(binary_form=True)
    return None if found is None else ssl.DER_cert_to_PEM_cert(found)


async def keep(
    api: Client, wanted: Wanted, running: Mapping[str, tuple[str, int]], now: float, ask: Ask = ask_certificate
) -> Progress:
    """Take all steps that are possible now. `running` has an internal listener of each pod that has started.

    Raises Unusable if a certificate is needed and there is nothing to make it from.
    """
    secrets = {
        name: found for name in wanted.secret_names() if (found := await api.get(SECRET, wanted.namespace, name))
    }
    served: dict[str, str | None] = dict.fromkeys(running)

    async def write_all() -> Progress:
        while isinstance(step := next_step(wanted, secrets, served, now), Write):
            name = step.secret["metadata"]["name"]
            written = await (api.replace if name in secrets else api.create)(step.secret)
            if written == secrets.get(name):
                raise Unusable(f"the API server undoes each change to the Secret {name}; look for an admission webhook")
            secrets[name] = written
            log.info("certificates written", namespace=wanted.namespace, secret=name)
        return step

    await write_all()
    own = entries(secrets[names.operator_secret(wanted.cluster)])
    context = client_context({"ssl_certfile": own[names.KEYSTORE], "ssl_cafile": own[names.CLUSTER_TRUST]})
    # The response counts only if it is the very certificate of the pod's Secret, and the handshake proves the key.
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    served.update(await gather(running, lambda pod: ask(*running[pod], context)))
    return await write_all()
